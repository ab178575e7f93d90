"""A dry run invents no event: a signal without an answer, and the answer `never()`."""

import asyncio
import math
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import Any

import pytest

from effactor import (
    Actor,
    ActorRef,
    Do,
    Effect,
    FailedWith,
    Message,
    Program,
    Succeeded,
    free_ask,
    free_call,
    free_inbox,
    free_now,
    free_sleep,
    free_spawn,
    free_stop,
    free_thread,
    free_wait_for_signal,
    handle,
    handler,
    perform,
    program,
    pure,
    race,
    zip_,
)
from effactor.actors import free_ask_stream
from effactor.errors import MissingAnswer
from effactor.interpreters import dry_run, simulate
from effactor.programs import never
from effactor.traces import Trace


@dataclass(frozen=True)
class Offer(Message[str]):
    pass


@dataclass(frozen=True)
class Track(Message[list[str]]):
    pass


@dataclass(frozen=True)
class Locate(Effect[str]):
    pass


async def hang() -> str:
    await asyncio.Event().wait()
    return "never returned"


class Driver(Actor[Offer | Track]):
    @handler
    async def offer(self, _message: Offer) -> str:
        return await hang()

    @handler
    async def track(self, _message: Track) -> AsyncIterator[str]:
        yield await hang()


DRIVER = ActorRef[Any].at("/driver")


@program
def receive() -> Do[str]:
    inbox = yield from free_inbox(str)
    return (yield from inbox.receive())


def first_item(timeout: float | None) -> Program[Any, Any]:
    return free_ask_stream(DRIVER, Track(), timeout=timeout).bind(lambda replies: replies.next())


# Each step with the key of its answer, and with its name in an error.
STEPS: dict[str, tuple[Program[Any, Any, Any], object, str]] = {
    "ask": (free_ask(DRIVER, Offer()), Offer, "ask /driver Offer()"),
    "ephemeral": (free_ask(Driver, Offer()), Offer, "ask a new Driver Offer()"),
    "endless ask": (free_ask(DRIVER, Offer(), timeout=math.inf), Offer, "ask /driver Offer()"),
    "stream": (first_item(None), Track, "/driver"),
    "call": (free_call(hang), hang, "call hang()"),
    "effect": (perform(Locate()), Locate, "perform Locate()"),
    "signal": (free_wait_for_signal("go", str), "go", "signal 'go'"),
    "inbox": (receive(), str, "message in the inbox of str"),
}


@program
def failure_and_duration(step: Program[Any, Any, Any]) -> Do[tuple[str, float], Any, Any]:
    driver = yield from free_spawn(Driver, "driver")
    start = yield from free_now()
    failure = (yield from step.attempt()).failure()
    seconds = ((yield from free_now()) - start).total_seconds()
    yield from free_stop(driver, "now")
    # Live, the path of an actor begins with the name of its system.
    return f"{type(failure).__name__}: {str(failure).rpartition('/')[2]}", seconds


def assert_fails_as_in_the_runtime(step: Program[Any, Any, Any], key: object) -> None:
    workflow = failure_and_duration(step)
    real: Any = handle(Locate)(lambda _: free_call(hang))(workflow)
    expected = simulate(real, jitter=0).value
    assert dry_run(workflow, answers={key: never()}).outcome == Succeeded(expected)


@pytest.mark.parametrize("name", STEPS)
def test_a_timeout_around_an_unanswered_step_expires_as_in_the_runtime(name: str) -> None:
    step, key, _ = STEPS[name]
    assert_fails_as_in_the_runtime(step.timeout(15), key)


@pytest.mark.parametrize(
    ("step", "key"),
    [
        (free_ask(DRIVER, Offer(), timeout=15), Offer),
        (free_ask(DRIVER, Offer(), timeout=0), Offer),
        (free_ask(DRIVER, Offer(), timeout=15).timeout(20), Offer),
        (free_ask(DRIVER, Offer(), timeout=15).timeout(10), Offer),
        (free_ask(DRIVER, Offer(), timeout=15).retry(2), Offer),
        (free_ask(Driver, Offer(), timeout=15), Offer),
        (free_sleep(3).then(first_item(15)), Track),
    ],
)
def test_the_timeout_of_an_ask_expires_as_in_the_runtime(step: Any, key: object) -> None:
    assert_fails_as_in_the_runtime(step, key)


@pytest.mark.parametrize("name", STEPS)
@pytest.mark.parametrize(
    "around",
    [lambda step: step, lambda step: zip_(free_sleep(5), step), lambda step: step.attempt()],
    ids=["alone", "in a branch", "caught"],
)
def test_without_a_timeout_the_error_names_the_step(
    name: str, around: Callable[[Any], Any]
) -> None:
    step, key, text = STEPS[name]
    with pytest.raises(MissingAnswer, match=r"its answer is never\(\)") as caught:
        dry_run(around(step), answers={key: never()})
    assert text in caught.value.operation


def test_the_error_names_no_step_whose_wait_has_ended() -> None:
    workflow = free_call(hang).timeout(1).attempt().then(free_wait_for_signal("go"))
    with pytest.raises(MissingAnswer) as caught:
        dry_run(workflow, answers={hang: never()})
    assert caught.value.operation == "signal 'go'"


def test_a_function_may_leave_only_the_first_attempt_unanswered() -> None:
    def quote() -> int:
        raise AssertionError

    answers = iter([never(), 95])
    trace = dry_run(free_thread(quote).timeout(5).retry(1), answers={quote: lambda: next(answers)})
    assert trace.outcome == Succeeded(95)


def test_an_ask_that_has_lost_a_race_stops_its_actor_and_never_expires() -> None:
    workflow = race(free_ask(Driver, Offer(), timeout=15), free_sleep(1)).then(free_sleep(60))
    trace = dry_run(workflow, answers={Offer: never()})
    assert [(record.kind, record.time, record.within) for record in trace] == [
        ("spawn", 0, ("race", "1 of 2")),
        ("ask", 0, ("race", "1 of 2")),
        ("sleep", 0, ("race", "2 of 2")),
        ("stop", 1, ("race", "1 of 2")),
        ("sleep", 1, ()),
        ("end", 61, ()),
    ]


@pytest.mark.parametrize("declared", [(), (str,), (int | None,)])
def test_a_signal_without_an_answer_never_comes(declared: tuple[Any, ...]) -> None:
    cancelled: Program[Any] = free_wait_for_signal("cancel", *declared)
    ride = race(free_sleep(60).then(pure("completed")), cancelled)
    assert dry_run(ride).outcome == Succeeded("completed")
    assert isinstance(dry_run(cancelled.timeout(5)).outcome, FailedWith)
    with pytest.raises(MissingAnswer, match=r"answers=\{'cancel': \.\.\.\}"):
        dry_run(cancelled)


@pytest.mark.parametrize("answers", [{}, {str: 7}], ids=["no answer", "an answer of another type"])
def test_a_message_for_an_inbox_never_comes_without_an_answer(answers) -> None:
    either = race(receive(), free_sleep(1).then(pure("no message")))
    assert dry_run(either, answers=answers).outcome == Succeeded("no message")
    with pytest.raises(MissingAnswer, match=r"inbox of str.*answers=\{str: \.\.\.\}"):
        dry_run(receive(), answers=answers)


@pytest.mark.parametrize("draw", [str, Trace.to_mermaid, Trace.to_html])
@pytest.mark.parametrize(
    "ask", [free_ask(DRIVER, Offer(), timeout=15), free_ask(Driver, Offer(), timeout=15)]
)
def test_each_picture_has_the_timeout_of_an_ask(ask: Any, draw: Callable[[Trace], str]) -> None:
    assert "timeout 15 s" in draw(dry_run(ask))
    assert "expired" not in draw(dry_run(ask))
    assert "timeout 15 s (expired)" in draw(dry_run(ask, answers={Offer: never()}))
    assert "timeout 15 s" in draw(dry_run(pure(None).on_error(ask)))


@pytest.mark.parametrize("answer", ["yes", KeyError("no"), never()])
def test_the_section_of_an_ask_ends_with_the_ask(answer: object) -> None:
    workflow = free_ask(DRIVER, Offer(), timeout=15).attempt().then(free_sleep(1))
    lines = str(dry_run(workflow, answers={Offer: answer})).splitlines()
    assert lines[1].startswith("├─ timeout 15 s")
    assert lines[4] == "├─ sleep 1 s"
