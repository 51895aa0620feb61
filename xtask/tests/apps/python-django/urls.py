from app import orders
from django.conf import settings
from django.http import Http404, HttpResponse
from django.shortcuts import render
from django.urls import path
from django.utils.translation import gettext


def order(_request):
    orders.increment()
    raise Http404


urlpatterns = [
    path("order", order),
    path("orders", lambda request: HttpResponse(orders.get())),
    path("secret", lambda request: HttpResponse(settings.SECRET_KEY)),
    path("page", lambda request: render(request, "page.html", {"name": gettext("Monday")})),
    path("upload", lambda request: HttpResponse(len(request.FILES["f"].read()))),
]
