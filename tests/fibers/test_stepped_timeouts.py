"""`step` offers the timeout of an ask as a sleep."""

import math
from typing import Any

import pytest
from returns.maybe import Nothing, Some

from effactor import Actor, ActorRef, FailedWith, Interrupted, Succeeded, free_ask
from effactor.actors import Replies, free_ask_stream
from effactor.errors import AskTimeout
from effactor.interpreters import Stepping, step

SHOP: ActorRef[Any] = ActorRef.at("/shop")


class Clerk(Actor[Any]):
    pass


def asked(stepping: Stepping[Any, Any]) -> list[str]:
    return [request.describe() for request in stepping.requests]


def timeout_of(stepping: Stepping[Any, Any]) -> tuple[object, ...]:
    assert isinstance(stepping.outcome, FailedWith)
    error = stepping.outcome.error
    assert isinstance(error, AskTimeout)
    return error.target, error.message, error.timeout


@pytest.mark.parametrize(("target", "path"), [(SHOP, "/shop"), (Clerk, "/Clerk")])
def test_the_end_of_the_sleep_cancels_the_ask_and_fails_it(target: Any, path: str) -> None:
    stepping = step(free_ask(target, "tea", timeout=3))
    ask, sleep = stepping.requests
    cancelled: list[bool] = []
    ask.on_cancel = lambda: cancelled.append(True)
    assert sleep.describe() == "sleep 3 s"
    sleep.answer()
    assert timeout_of(stepping) == (path, "tea", 3)
    assert cancelled == [True]
    assert stepping.requests == ()


def test_a_reply_cancels_the_sleep() -> None:
    stepping = step(free_ask(SHOP, "tea", timeout=3))
    ask, sleep = stepping.requests
    ask.answer(1)
    assert stepping.outcome == Succeeded(1)
    assert not sleep.is_open


def test_an_interrupt_cancels_both() -> None:
    stepping = step(free_ask(SHOP, "tea", timeout=3))
    assert len(stepping.requests) == 2
    stepping.interrupt()
    assert stepping.outcome == Interrupted()
    assert asked(stepping) == []


def test_an_uninterruptible_ask_times_out_too() -> None:
    stepping = step(free_ask(SHOP, "tea", timeout=3).uninterruptible())
    stepping.requests[1].answer()
    assert timeout_of(stepping) == ("/shop", "tea", 3)


@pytest.mark.parametrize("timeout", [None, math.inf])
def test_an_ask_without_a_limit_has_no_sleep(timeout: float | None) -> None:
    assert asked(step(free_ask(SHOP, "tea", timeout=timeout))) == ["ask /shop 'tea'"]


def streaming() -> Stepping[Any, Any]:
    stepping = step(free_ask_stream(SHOP, "rows", timeout=3).bind(lambda rows: rows.to_list()))
    (ask,) = stepping.requests
    ask.answer(Replies[Any, Any](SHOP, "rows", []))
    return stepping


def test_each_item_of_a_streamed_reply_has_its_own_sleep() -> None:
    stepping = streaming()
    item, first_sleep = stepping.requests
    item.answer(Some("a"))
    assert not first_sleep.is_open
    stepping.requests[1].answer()
    assert timeout_of(stepping) == ("/shop", "rows", 3)


def test_the_end_of_a_streamed_reply_leaves_no_sleep() -> None:
    stepping = streaming()
    stepping.requests[0].answer(Nothing)
    assert stepping.outcome == Succeeded([])
    assert stepping.requests == ()
