"""A Django project with `ATOMIC_REQUESTS`, whose one view does what a test tells it, line by line.

    python tests/support/run_module.py durable.own_database.atomic_requests URL

It prints its port. Each connection to that port is one request: see `user_transactions`.
"""

import json
import sys
from socketserver import StreamRequestHandler, ThreadingTCPServer
from typing import Any, Final, override
from urllib.parse import urlsplit

import django
from django import db
from django.conf import settings
from django.http import HttpRequest, HttpResponse
from django.test import RequestFactory
from django.test.client import ClientHandler
from django.urls import path
from durable.own_database.user_transactions import OK, Command, answer_for

_CONVERSATION: Final = "conversation"


class UndoError(Exception):
    """Makes Django roll the request back."""


class Conversation(StreamRequestHandler):
    def receive(self) -> Any:
        return json.loads(self.rfile.readline() or '"ROLLBACK"')

    def answer(self, text: str) -> None:
        self.wfile.write(json.dumps(text).encode() + b"\n")

    @override
    def handle(self) -> None:
        environ = {**RequestFactory().get("/").environ, _CONVERSATION: self}
        try:
            ClientHandler()(environ)
        except UndoError:
            self.answer(OK)
        except Exception as error:
            self.answer(answer_for(error))
        else:
            self.answer(OK)
        finally:
            db.connections.close_all()


def view(request: HttpRequest) -> HttpResponse:
    from effactor.django import durable

    conversation: Conversation = request.META[_CONVERSATION]
    with db.connection.cursor() as cursor:
        cursor.execute(f"SET TRANSACTION ISOLATION LEVEL {conversation.receive()}")
        cursor.execute("SELECT")
    conversation.answer(OK)
    while (message := conversation.receive()) != "COMMIT":
        if message == "ROLLBACK":
            raise UndoError
        try:
            Command(*message).send(durable)
        except Exception as error:
            conversation.answer(answer_for(error))
        else:
            conversation.answer(OK)
    return HttpResponse()


urlpatterns: Final = [path("", view)]


def main() -> None:
    url = urlsplit(sys.argv[1])
    database = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": url.path[1:],
        "USER": url.username,
        "PASSWORD": url.password,
        "HOST": url.hostname,
        "PORT": url.port,
        "ATOMIC_REQUESTS": True,
    }
    settings.configure(
        DATABASES={"default": database},
        INSTALLED_APPS=["effactor.django"],
        EFFACTOR_WORKFLOWS=["office_programs"],
        ROOT_URLCONF=__name__,
        DEBUG_PROPAGATE_EXCEPTIONS=True,
    )
    django.setup()
    with ThreadingTCPServer(("127.0.0.1", 0), Conversation) as server:
        print(server.server_address[1], flush=True)  # noqa: T201
        server.serve_forever()


if __name__ == "__main__":
    main()
