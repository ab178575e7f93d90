"""No output of Django's client or workers shows text from an argument, a result or a signal."""

import threading
import traceback
from collections.abc import Callable, Generator
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from typing import Any

import pytest
from django.db import transaction
from durable.marked_secrets import MARK, Shown, watching
from shop.models import Entry
from shop.workflows import STEPS, echo, of_test, top_up

from effactor import Program, fail, free_call, free_thread, free_wait_for_signal, pure
from effactor.django import atomic, durable, worker

pytestmark = pytest.mark.django_db(transaction=True, databases=["default", "other"])
SECRET: Any = MARK
WAIT = 60  # seconds


def crash(_value: object) -> None:
    raise ConnectionError("the gateway is down")


def unstorable(value: object) -> Any:
    return [value, threading.Lock()]


@atomic
def write_and_crash(text: str) -> None:
    Entry.objects.create(lane=text, text=text)
    crash(text)


@atomic
def return_row(text: str) -> Entry:
    return Entry.objects.create(lane=text, text=text)  # its `str` is that text


@atomic
def return_rows(text: str) -> Any:
    Entry.objects.create(lane=text, text=text)
    return Entry.objects.filter(text=text)


async def query_on_loop(text: str) -> None:
    Entry.objects.filter(text=text).count()


PROGRAMS: dict[str, Callable[[], Program[Any, Any, Any]]] = {
    "thread": partial(free_thread, crash, SECRET),
    "failure": partial(fail, SECRET),
    "atomic": partial(write_and_crash, SECRET),
    "row as result": partial(return_row, SECRET),
    "rows as result": partial(return_rows, SECRET),
    "row as argument": lambda: free_thread(crash, Entry(text=SECRET)),
    "query on the loop": partial(free_call, query_on_loop, SECRET),
    "returned": lambda: pure(unstorable(SECRET)),
}


@contextmanager
def raised(shown: Shown) -> Generator[None]:
    with pytest.raises(Exception) as caught:  # noqa: PT011 - any error
        yield
    shown.add("error", caught.value, "".join(traceback.format_exception(caught.value)))


@pytest.mark.parametrize("eager", [False, True])
@pytest.mark.parametrize("kind", PROGRAMS)
def test_no_failure_of_a_run_shows_text(kind: str, *, eager: bool) -> None:
    STEPS[:] = [PROGRAMS[kind]]
    with watching() as shown, raised(shown), worker(eager=eager):
        durable.run(of_test(), id="r", timeout=WAIT)
    assert not shown.has("error", "TimeoutError")
    assert shown.leaks() == {}


@pytest.mark.parametrize("eager", [False, True])
@pytest.mark.parametrize("is_in_transaction", [False, True])
def test_no_refused_call_shows_text(*, eager: bool, is_in_transaction: bool) -> None:
    calls: list[Callable[[], object]] = [
        lambda: durable.start(echo([SECRET, 1]), id="r"),
        lambda: durable.start(echo(unstorable(SECRET)), id="new"),
        lambda: durable.start(echo([Entry(text=SECRET)]), id="new"),
        lambda: durable.start(free_call(crash, SECRET), id="new"),
        lambda: durable.start(SECRET, id="new"),
        lambda: durable.signal("r", "value", unstorable(SECRET)),
        lambda: durable.signal("r", "value", SECRET, start=echo([SECRET, 1])),
        lambda: durable.signal("nobody", "value", SECRET),
    ]
    with watching() as shown, worker(eager=eager):
        durable.start(echo([SECRET]), id="r")
        for call in calls:
            with raised(shown), transaction.atomic() if is_in_transaction else nullcontext():
                call()
    assert shown.leaks() == {}


@pytest.mark.parametrize("eager", [False, True])
def test_no_clash_within_a_transaction_shows_text(*, eager: bool) -> None:
    with watching() as shown, worker(eager=eager), raised(shown), transaction.atomic():
        durable.start(echo([SECRET]), id="r")
        durable.start(echo([SECRET, 1]), id="r")
    assert shown.leaks() == {}


def test_no_wait_of_an_eager_worker_shows_text() -> None:
    STEPS[:] = [lambda: free_thread(len, SECRET).then(free_wait_for_signal("never"))]
    with watching() as shown, worker(eager=True):
        durable.start(of_test(), id="r")
        durable.signal("r", "unread", SECRET)
        durable.start(top_up(1), id="typed")
        with suppress(Exception):
            durable.signal("typed", "cents", SECRET)
        for run in "r", "typed":
            with raised(shown):
                durable.result(run)
    assert shown.leaks() == {}
