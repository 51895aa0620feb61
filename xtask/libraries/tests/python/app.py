"""Each path is a case. `mock` in the query is the origin of the server to call."""

import asyncio
import io
import os
import smtplib
from email.message import EmailMessage
from email.utils import make_msgid
from urllib.request import urlopen

import boto3
import requests
import stripe

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def customers(mock):
    return stripe.StripeClient("sk_test_dummy", base_addresses={"api": mock}).v1.customers


def s3(mock):
    client = boto3.client("s3", endpoint_url=mock, region_name="here", aws_access_key_id="a", aws_secret_access_key="b")
    client.put_object(Bucket="shelf", Key="small jar", Body=b"sencha")
    client.put_object(Bucket="shelf", Key="empty", Body=b"")
    client.upload_fileobj(io.BytesIO(b"x" * 300_000), "shelf", "large")
    large = io.BytesIO()
    client.download_fileobj("shelf", "large", large)
    small = client.get_object(Bucket="shelf", Key="small jar")["Body"].read()
    client.delete_object(Bucket="shelf", Key="empty")
    return f"{small.decode()} {len(large.getvalue())}"


def mail(mock):
    message = EmailMessage()
    message["From"] = "shop@app.test"
    message["To"] = "kim@app.test"
    message["Message-ID"] = make_msgid()
    message.set_content("The tea is ready.")
    with smtplib.SMTP(mock, timeout=60) as relay:
        relay.login("shop", "dummy")
        relay.send_message(message)
    return "sent"


CASES = {
    "stripe": lambda mock: customers(mock).create({"name": "Kim"}).name,
    "stripe-async": lambda mock: asyncio.run(customers(mock).create_async({"name": "Ada"})).name,
    "s3": s3,
    "mail": mail,
    "no-timeout": lambda mock: urlopen(f"{mock}/slow").read(),
    "slow-body": lambda mock: requests.get(f"{mock}/slow-body").text,
}


def http(request):
    return CASES[request.path[1:]](request.query("mock"))
