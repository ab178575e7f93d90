"""Four races of two threads with psycopg2, in a form that effactor and frontrun can both search."""

import threading
from collections.abc import Callable, Generator
from contextlib import closing, contextmanager, nullcontext
from dataclasses import dataclass, field
from importlib import import_module
from typing import Any, Final

psycopg2: Any = import_module("psycopg2")
"""The module, which has no types."""

_FILL: Final = """
    CREATE TABLE IF NOT EXISTS account (id int PRIMARY KEY, balance int);
    DELETE FROM account;
    INSERT INTO account VALUES (1, 100), (2, 100);
"""


@dataclass
class Bank:
    """The state of one run.

    Attributes:
        served: The numbers of the threads whose transactions have had their effect.
        requests: A counter in memory.
    """

    url: str
    is_fixed: bool
    served: list[int] = field(default_factory=list[int])
    requests: int = 0
    # frontrun replaces `threading.Lock` during its search, so it is looked up late.
    lock: threading.Lock = field(default_factory=lambda: threading.Lock())  # noqa: PLW0108

    @contextmanager
    def transaction(self) -> Generator[Any]:
        with closing(psycopg2.connect(self.url)) as connection:
            yield connection.cursor()
            connection.commit()

    def reset(self) -> None:
        with self.transaction() as cursor:
            cursor.execute(_FILL)


def pay(number: int, bank: Bank) -> None:
    with bank.transaction() as cursor:
        read = "SELECT balance FROM account WHERE id = 1"
        cursor.execute(f"{read} FOR UPDATE" if bank.is_fixed else read)
        if cursor.fetchone()[0] < 100:
            return
        cursor.execute("UPDATE account SET balance = balance - 100 WHERE id = 1")
    bank.served.append(number)


def overdraw(number: int, bank: Bank) -> None:
    """The sum of all accounts must not be negative."""
    with bank.transaction() as cursor:
        if bank.is_fixed:
            cursor.execute("SELECT id FROM account WHERE id = 1 FOR UPDATE")
        cursor.execute("SELECT sum(balance) FROM account")
        if cursor.fetchone()[0] < 150:
            return
        cursor.execute("UPDATE account SET balance = balance - 150 WHERE id = %s", [number])
    bank.served.append(number)


def transfer(number: int, bank: Bank) -> None:
    """Each thread locks its own account first. The fix locks them in the order of their keys."""
    try:
        with bank.transaction() as cursor:
            for account in (1, 2) if bank.is_fixed else (number, 3 - number):
                cursor.execute("SELECT id FROM account WHERE id = %s FOR UPDATE", [account])
    except psycopg2.errors.DeadlockDetected:
        return
    bank.served.append(number)


def count_request(_number: int, bank: Bank) -> None:
    """The race is between two lines of Python, with no call that may wait between them."""
    with bank.transaction() as cursor:
        cursor.execute("SELECT balance FROM account WHERE id = 1")
    with bank.lock if bank.is_fixed else nullcontext():
        before = bank.requests
        bank.requests = before + 1


@dataclass(frozen=True)
class ThreadRace:
    """What the threads 1 and 2 call, and what must hold after them."""

    name: str
    work: Callable[[int, Bank], None]
    holds: Callable[[Bank], bool]


RACES: Final = (
    ThreadRace("double spend", pay, lambda bank: len(bank.served) == 1),
    ThreadRace("write skew", overdraw, lambda bank: len(bank.served) == 1),
    ThreadRace("deadlock", transfer, lambda bank: len(bank.served) == 2),
    ThreadRace("counter in memory", count_request, lambda bank: bank.requests == 2),
)


@dataclass(frozen=True)
class Search:
    """The result of one search.

    Attributes:
        holds: Whether no run has failed; None if the tool could not decide.
        seconds: Processor time.
    """

    holds: bool | None
    runs: int
    seconds: float
