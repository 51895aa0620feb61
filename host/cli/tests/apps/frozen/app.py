"""Reads settings and makes random generators at its top level, which runs during the build."""

import os
import random

from flask import Flask

app = Flask(__name__)
app.config.from_prefixed_env()
REGION = os.getenv("REGION", "default")
TOKEN = os.urandom(8)
unseeded = random.Random()
seeded = random.Random(7)


def http(request):
    return str((seeded if request.path == "/seeded" else unseeded).random())
