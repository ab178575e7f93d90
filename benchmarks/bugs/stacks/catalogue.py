"""The stacks, and what a search must show for each."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from functools import partial
from typing import Final

from benchmarks.bugs.stacks import django_service as django
from benchmarks.bugs.stacks import services
from benchmarks.bugs.stacks.two_payments import Test, executor, threads, to_thread
from benchmarks.bugs.stacks.wallet import Database, Wallet


class Outcome(Enum):
    """What the searches of the bug and of its fix have shown."""

    FOUND = "found, and the fix passes"
    NO_OVERLAP = "the verdict says that the requests never overlapped"
    REFUSED = "refused with the way out"
    WRONG = "WRONG"


@dataclass(frozen=True)
class Stack:
    """A framework, a driver, and a way to send two requests at once."""

    name: str
    make_test: Callable[[Wallet], Test]
    database: Database = "Postgres"
    expected: Outcome = Outcome.FOUND


STACKS: Final = (
    Stack("FastAPI, SQLAlchemy, psycopg", partial(services.fastapi, "psycopg")),
    Stack("FastAPI, SQLAlchemy, psycopg2", partial(services.fastapi, "psycopg2")),
    Stack("FastAPI, SQLAlchemy, sqlite3", partial(services.fastapi, "sqlite3"), "SQLite"),
    Stack("FastAPI, redis-py", services.fastapi_with_redis, "Redis"),
    Stack("FastAPI, psycopg-pool", services.fastapi_with_psycopg_pool),
    Stack("FastAPI, peewee, psycopg", partial(services.fastapi_with_peewee, "psycopg")),
    Stack("FastAPI, peewee, psycopg2", partial(services.fastapi_with_peewee, "psycopg2")),
    Stack(
        "FastAPI, a blocking session in async def",
        services.fastapi_that_blocks_its_loop,
        expected=Outcome.NO_OVERLAP,
    ),
    Stack("FastAPI, a blocking session in the test", services.fastapi_checked_with_a_session),
    Stack("FastAPI, TestClient", services.fastapi_with_its_test_client, expected=Outcome.REFUSED),
    Stack("Flask, psycopg, to_thread", partial(services.flask, "psycopg", to_thread)),
    Stack("Flask, psycopg, executor", partial(services.flask, "psycopg", executor)),
    Stack("Flask, psycopg, threads", partial(services.flask, "psycopg", threads)),
    Stack("Flask, psycopg2, to_thread", partial(services.flask, "psycopg2", to_thread)),
    Stack("Django, psycopg, to_thread", partial(django.with_client, "psycopg", to_thread)),
    Stack("Django, psycopg, executor", partial(django.with_client, "psycopg", executor)),
    Stack("Django, psycopg, threads", partial(django.with_client, "psycopg", threads)),
    Stack("Django, psycopg, ASGI", partial(django.with_asgi, "psycopg")),
    Stack(
        "Django, psycopg, AsyncClient",
        partial(django.with_async_client, "psycopg"),
        expected=Outcome.NO_OVERLAP,
    ),
    Stack("Django, psycopg2, to_thread", partial(django.with_client, "psycopg2", to_thread)),
    Stack("Django, psycopg2, threads", partial(django.with_client, "psycopg2", threads)),
    Stack("Django, psycopg2, ASGI", partial(django.with_asgi, "psycopg2")),
    Stack(
        "Django, sqlite3, to_thread", partial(django.with_client, "sqlite3", to_thread), "SQLite"
    ),
    Stack("Tortoise, asyncpg", services.tortoise),
)
