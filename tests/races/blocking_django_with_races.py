"""Django's `async def` views with a blocking driver. `test_two_workers.py` races them."""

import sqlite3
from contextlib import closing
from typing import Any

import django
import pytest
from asgiref.sync import sync_to_async
from django.conf import settings
from django.http import HttpRequest, HttpResponse
from django.test import Client
from django.urls import path

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"])
django.setup()


def sqlite(statement: str, *values: object) -> Any:
    with closing(sqlite3.connect("views.db")) as db, db:
        return db.execute(statement, values).fetchone()


async def faulty(_request: HttpRequest) -> HttpResponse:
    await sync_to_async(sqlite)("SELECT 1 FROM views")
    sqlite("UPDATE views SET number = ?", sqlite("SELECT number FROM views")[0] + 1)
    return HttpResponse()


async def correct(_request: HttpRequest) -> HttpResponse:
    await sync_to_async(sqlite)("SELECT 1 FROM views")
    sqlite("UPDATE views SET number = number + 1")
    return HttpResponse()


urlpatterns = [path("django/faulty", faulty), path("django/correct", correct)]


@pytest.mark.parametrize("name", ["faulty", "correct"])
def test_view(name: str) -> None:
    sqlite("CREATE TABLE IF NOT EXISTS views AS SELECT 0 AS number")
    assert Client().post(f"/django/{name}").status_code == 200
