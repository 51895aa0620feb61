from django.http import HttpResponse
from django.shortcuts import render
from django.urls import path
from django.utils.translation import gettext

urlpatterns = [
    path("page", lambda request: render(request, "page.html", {"name": gettext("Monday")})),
    path("upload", lambda request: HttpResponse(len(request.FILES["f"].read()))),
]
