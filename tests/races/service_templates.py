"""The fixed parts of generated services. All kinds have the same tables, with neutral names."""

from typing import Final

COMMON: Final = """
import logging
import os

logger = logging.getLogger(__name__)

def provider():
    raise ConnectionError
"""

SQLALCHEMY: Final = """
from sqlalchemy import Boolean, Column, ForeignKey, Integer, Text
from sqlalchemy import create_engine, delete, event, func, select, update
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import Session, declarative_base

url = os.environ["SERVICE_POSTGRES"].replace("postgresql:", "postgresql+psycopg:")
engine = create_engine(url or "sqlite:///$name.db")
Base = declarative_base()

def reference(model):
    return Column(Integer, ForeignKey(model.id)) if $has_foreign_keys else Column(Integer)

class User(Base):
    __tablename__ = "${name}_user"
    id = Column(Integer, primary_key=True)
    key = Column(Text)
    number = Column(Integer, default=0)

class Item(Base):
    __tablename__ = "${name}_item"
    id = Column(Integer, primary_key=True)
    number = Column(Integer, default=2)
    flag = Column(Boolean, default=False)
    text = Column(Text, default="p")
    user_id = reference(User)

class Entry(Base):
    __tablename__ = "${name}_entry"
    id = Column(Integer, primary_key=True)
    text = Column(Text, unique=$is_unique)
    low = Column(Integer)
    high = Column(Integer)
    item_id = reference(Item)
    user_id = reference(User)

class Part(Base):
    __tablename__ = "${name}_part"
    id = Column(Integer, primary_key=True)
    text = Column(Text)

class Note(Base):
    __tablename__ = "${name}_note"
    id = Column(Integer, primary_key=True)
    user_id = reference(User)
    about_id = reference(Entry)
    part_id = reference(Part)

class Option(Base):
    __tablename__ = "${name}_option"
    id = Column(Integer, primary_key=True)

class Visit(Base):
    __tablename__ = "${name}_visit"
    id = Column(Integer, primary_key=True)

def add_rows(*rows):
    with Session(engine) as db, db.begin():
        db.add_all(rows)

def store(db, row, **values):
    for column, value in values.items():
        setattr(row, column, value)
    db.add(row)
    db.flush()
    return row

def create_tables():
    Base.metadata.create_all(engine, checkfirst=False)

def drop_tables():
    Base.metadata.drop_all(engine, checkfirst=False)
    engine.dispose()

def replace_rows(rows):
    with Session(engine) as db, db.begin():
        for model in Note, Part, Entry, Item, User:
            db.execute(delete(model))
        for row in rows:
            store(db, row)

def read_rows(model):
    with engine.connect() as db:
        return db.execute(select(model.__table__)).mappings().all()

def watch_statements(hook):
    event.listen(engine, "before_cursor_execute", lambda _, cursor, sql, *rest: hook(sql))
"""

FASTAPI: Final = """
from fastapi import Depends, FastAPI, Request, Response
from fastapi.concurrency import run_in_threadpool
from fastapi.testclient import TestClient

app = FastAPI(openapi_url=None)

async def log_request(request, call_next):
    await run_in_threadpool(add_rows, Visit())
    return await call_next(request)

if $logs_requests:
    app.middleware("http")(log_request)

$session_def session():
    with Session(engine) as db:
        yield db
        if $commits_late:
            db.commit()

def answer(status, word):
    return Response(word, status, {"Location": "/" + word} if status == 302 else {})

def post(path, body, headers):
    response = TestClient(app, follow_redirects=False).post(path, json=body, headers=headers)
    return response.status_code, response.text
"""

FLASK: Final = """
from flask import Flask, g, request

app = Flask(__name__)

@app.before_request
def open_session():
    g.db = Session(engine)

@app.after_request
def finish(response):
    if $commits_late and response.status_code < 500:
        g.db.commit()
    return response

@app.teardown_request
def close_session(error):
    g.db.close()
    if $logs_requests:
        add_rows(Visit())

def answer(status, word):
    return word, status, {"Location": "/" + word} if status == 302 else {}

def post(path, body, headers):
    client = app.test_client()
    if "Cookie" in headers:
        client.set_cookie(*headers.pop("Cookie").split("="))
    response = client.post(path, json=body, headers=headers)
    return response.status_code, response.text
"""

DJANGO: Final = """
import json

from django.conf import settings
from django.db import IntegrityError, connection, models, transaction
from django.db.backends.signals import connection_created
from django.db.models import F, Q
from django.http import HttpResponse
from django.test import Client
from django.urls import path

urlpatterns = []

class Base(models.Model):
    class Meta:
        abstract = True
        app_label = "$name"

class User(Base):
    key = models.TextField()
    number = models.IntegerField(default=0)

class Item(Base):
    number = models.IntegerField(default=2)
    flag = models.BooleanField(default=False)
    text = models.TextField(default="p")

class Entry(Base):
    text = models.TextField(unique=$is_unique)
    low = models.IntegerField()
    high = models.IntegerField()

class Part(Base):
    text = models.TextField()

class Note(Base):
    pass

class Option(Base):
    pass

class Visit(Base):
    pass

def add_rows(*rows):
    for row in rows:
        row.save(force_insert=True)

def log_requests(get_response):
    def middleware(request):
        add_rows(Visit())
        return get_response(request)

    return middleware

def add_references(model, **targets):
    for name, target in targets.items():
        if $has_foreign_keys:
            key = models.ForeignKey(target, models.DO_NOTHING, null=True, db_index=False)
            model.add_to_class(name, key)
        else:
            model.add_to_class(name + "_id", models.IntegerField(null=True))

add_references(Item, user=User)
add_references(Entry, item=Item, user=User)
add_references(Note, user=User, about=Entry, part=Part)

def store(row, **values):
    for column, value in values.items():
        setattr(row, column, value)
    row.save()
    return row

def create_tables():
    settings.ROOT_URLCONF = __name__
    settings.MIDDLEWARE = ["$name.log_requests"] if $logs_requests else []
    connection.settings_dict["ATOMIC_REQUESTS"] = $commits_late
    if connection.vendor == "sqlite":
        connection.close()
        connection.settings_dict["OPTIONS"] = {"transaction_mode": "$transaction_mode"}
    with connection.schema_editor() as editor:
        for model in User, Item, Entry, Part, Note, Option, Visit:
            editor.create_model(model)

def drop_tables():
    with connection.schema_editor() as editor:
        for model in Visit, Option, Note, Part, Entry, Item, User:
            editor.delete_model(model)

@transaction.atomic
def replace_rows(rows):
    for model in Note, Part, Entry, Item, User:
        model.objects.all().delete()
    for row in rows:
        row.save(force_insert=True)

def read_rows(model):
    return list(model.objects.values())

def watch_statements(hook):
    def wrapper(execute, sql, *rest):
        if "${name}_" in sql:
            hook(sql)
        return execute(sql, *rest)

    def install(connection, **rest):
        connection.execute_wrappers.append(wrapper)

    connection_created.connect(install, weak=False)

def answer(status, word):
    headers = {"Location": "/" + word} if status == 302 else {}
    return HttpResponse(word, status=status, headers=headers)

def post(path, body, headers):
    client = Client(raise_request_exception=False)
    client.cookies.load(headers.pop("Cookie", ""))
    response = client.post(path, body, content_type="application/json", headers=headers)
    return response.status_code, response.content.decode()
"""

DJANGO_CONFTEST: Final = """
import os
from urllib.parse import urlsplit

import django
from django.conf import settings

url = urlsplit(os.environ["SERVICE_POSTGRES"])
database = dict(ENGINE="django.db.backends.sqlite3", NAME=os.path.abspath("django.db"))
if url.port:
    database = dict(ENGINE="django.db.backends.postgresql", NAME=url.path[1:], HOST=url.hostname)
    database.update(PORT=url.port, USER=url.username, PASSWORD=url.password)
settings.configure(DATABASES={"default": database}, ALLOWED_HOSTS=["*"], SECRET_KEY="x")
django.setup()
"""

TESTS: Final = """
import socket
from unittest.mock import patch

import pytest
import $name as service

KEYS = {1: "kq7hw2ma9x", 2: "zt4nb8ce1r", 3: "mv6dy3sp5j"}
YES = $success, "left"
NO = $refusal, "right"

@pytest.fixture(scope="module", autouse=True)
def tables():
    service.create_tables()
    yield
    service.drop_tables()

def reset():
    users = [service.User(id=number, key=KEYS[number]) for number in (1, 2)]
    service.replace_rows([*users, service.Item(id=1), service.Item(id=2)])

def add_user():
    service.add_rows(service.User(id=3, key=KEYS[3]))

def add_full_item():
    service.add_rows(service.Item(id=3, number=0))

@pytest.fixture(autouse=True)
def rows():
    reset()

@pytest.fixture(autouse=$blocks_sockets)
def blocked_sockets(monkeypatch):
    class Blocked(socket.socket):
        def __new__(cls, family=-1, *rest, **options):
            if family != socket.AF_UNIX:
                raise RuntimeError("the tests may not open a socket")
            return super().__new__(cls, family, *rest, **options)

    monkeypatch.setattr(socket, "socket", Blocked)

def post(route="one", user=1, item=1, text="u", low=10):
    body = {"text": text, "low": low, "high": low + 10}
    return service.post(f"/$name/items/{item}/{route}", body, $headers)

def send(route, **arguments):
    if not $has_mock:
        return post(route, **arguments)
    with patch.object(service, "provider", side_effect=[True]):
        return post(route, **arguments)
"""

THREADS: Final = """
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg

def attempt(arguments):
    try:
        return post(**arguments)[1]
    except service.IntegrityError:
        return "crash"

def outcome(run):
    reset()
    for arguments in $earlier:
        assert post(**arguments) == YES
    words = run($requests)
    rows = [
        repr([row[column] for column in row if column not in ("id", "about_id", "part_id")])
        for model in (service.User, service.Item, service.Entry, service.Note)
        for row in service.read_rows(model)
    ]
    return words, sorted(rows)

def at_once(requests):
    first_writer = threading.Lock()
    released = threading.Event()
    timed_out = threading.Event()

    def hold_first_write(sql):
        # Until the other request is about to write, has ended, or waits for a lock.
        if not sql.startswith(("INSERT", "UPDATE", "DELETE")) or "_visit" in sql:
            return
        if not first_writer.acquire(blocking=False):
            released.set()
            return
        waiting = "SELECT 1 FROM pg_locks WHERE NOT granted"
        with psycopg.connect(os.environ["SERVICE_POSTGRES"], autocommit=True) as watcher:
            for _ in range(3000):
                if released.wait(0.01) or watcher.execute(waiting).fetchone():
                    return
        timed_out.set()

    def run(arguments):
        try:
            return attempt(arguments)
        finally:
            released.set()

    service.watch_statements(hold_first_write)
    with ThreadPoolExecutor(2) as pool:
        words = list(pool.map(run, requests))
    assert first_writer.locked()
    assert not timed_out.is_set()
    return words

def test_threads(monkeypatch):
    monkeypatch.setattr(service, "provider", lambda: True)
    forward = outcome(lambda requests: [attempt(each) for each in requests])
    backward = outcome(lambda requests: [attempt(each) for each in requests[::-1]][::-1])
    only_first = outcome(lambda requests: [attempt(requests[0]), NO[1]])
    only_second = outcome(lambda requests: [NO[1], attempt(requests[1])])
    is_serial = outcome(at_once) in (forward, backward, only_first, only_second)
    Path("$name.verdict").write_text("green" if is_serial else "red")
"""
