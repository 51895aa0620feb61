"""Reads settings and draws random bytes at its top level, so each instance runs it."""

import os

import numax
from flask import Flask

app = Flask(__name__)
app.secret_key = os.environ.get("SECRET_KEY", "dev")
app.config.from_prefixed_env()
REGION = os.environ["REGION"]
TOKEN = os.urandom(8).hex()


@app.post("/settings")
def settings():
    return f"{app.secret_key} {app.config['TEA']} {REGION}"


@app.post("/token")
def token():
    return TOKEN


http = numax.wsgi(app)
