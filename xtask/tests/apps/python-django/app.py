"""Django without a database. It finds its views, templates and translations by name. Each instance reads its secret."""

import os

import numax
from django.conf import settings
from django.core.wsgi import get_wsgi_application

orders = numax.Counter("orders")

settings.configure(
    ALLOWED_HOSTS=["*"],
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    MIDDLEWARE=["django.middleware.locale.LocaleMiddleware", "django.middleware.common.CommonMiddleware"],
    ROOT_URLCONF="urls",
    SECRET_KEY=os.environ["SECRET_KEY"],
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates", "DIRS": ["templates"]}],
)
http = numax.wsgi(get_wsgi_application())
