"""Races of signals, for the tests of all interpreters."""

from typing import Any, Final

from effactor import (
    Do,
    Program,
    bracket,
    fail,
    free_call,
    free_now,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
)
from effactor.programs import at_least, first_success, never

type Job = Program[Any, Any] | None


def named(name: str) -> Program[str]:
    """Wait for a signal, and return its name."""
    return free_wait_for_signal(name).map(lambda _: name)


@program
def _in_block(name: str) -> Do[str]:
    yield from free_now()
    return (yield from named(name))


def _nested(name: str) -> Program[str, Any]:
    """Like `named`, but take several turns to reach the wait, and to end after it."""
    return gather([race(never(), named(name).timeout(500))]).map("".join).timeout(500)


RACES: Final[dict[str, Program[str, Any]]] = {
    "plain": race(named("a"), named("b")),
    "first is nested": race(_nested("a"), named("b")),
    "second is nested": race(named("a"), _nested("b")),
    "both are nested": race(_nested("a"), _nested("b")),
    "do-blocks": race(_in_block("a"), _in_block("b")),
    "timeouts of zero": race(named("a").timeout(0), named("b").timeout(0)),
    "one name twice": race(named("a"), named("a"), named("b")),
    "a nested loser": race(named("a"), race(named("b"), named("absent"))),
    "a loser that ends": race(named("a"), first_success(named("b"), fail("lost"))),
    "first_success": first_success(named("a"), named("b")),
    "at_least": at_least(1, named("a"), named("b")).map(lambda quorum: quorum.succeeded[0]),
}
"""Each races the signals "a" and "b", and returns the name of the winner."""


ACTIONS: Final[list[str]] = []


async def act(text: str) -> str:
    ACTIONS.append(text)
    return text


@program
def _acts_in_block() -> Do[str]:
    yield from free_now()
    return (yield from free_call(act, "acted"))


RIVALS: Final[dict[str, Program[str, Any]]] = {
    "call": free_call(act, "acted"),
    "do-block": _acts_in_block(),
    "pure": pure("acted"),
    "failure": fail("acted").attempt().map(lambda result: result.failure()),
    "nested": race(named("absent"), gather([_acts_in_block().timeout(500)]).map("".join)),
    "bracket": bracket(free_call(act, "acted"), pure, lambda _: free_call(act, "released")),
}
"""Each returns "acted" without a signal, and must not act if a signal has decided its race."""


@program
def jobs_until_stop(work: Job = None) -> Do[list[object], Any]:
    """Return the values of the signals "job" that win against "stop". Do *work* after each."""
    jobs: list[object] = []
    while (job := (yield from race(named("stop"), free_wait_for_signal("job")))) != "stop":
        jobs.append(job)
        if work is not None:
            yield from work
    return jobs
