"""What scenarios may demand: each oracle fails what it must, and spares what it may not."""

# What a wrong call takes has no type, and neither has the lambda that makes it.
# pyright: reportUnknownLambdaType=false, reportUnknownMemberType=false

import pickle
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

from effactor import (
    Actor,
    ActorRef,
    Do,
    Message,
    free_ask,
    free_join,
    free_sleep,
    free_spawn,
    free_stop,
    free_tell,
    handler,
    program,
)
from effactor.errors import Violation
from effactor.interpreters import Simulation, explore, replay, simulate
from effactor.testing import worlds


@dataclass(frozen=True)
class Read(Message[int]):
    """Answer the value."""


@dataclass(frozen=True)
class Write(Message[None]):
    """Replace the value."""

    value: int


@dataclass(frozen=True)
class Break(Message[None]):
    """Raise."""


class Register(Actor[Read | Write | Break]):
    """One value."""

    def __init__(self) -> None:
        super().__init__()
        self.value: int = 0

    @handler
    def read(self, message: Read) -> int:
        return self.value

    @handler
    def write(self, message: Write) -> None:
        self.value = message.value

    @handler
    def fail(self, message: Break) -> None:
        raise ValueError(message)


Ref = ActorRef[Read | Write | Break]


def violation(scenario: Callable[[Simulation], Any], **options: Any) -> Violation:
    """Run a scenario that must break a property in some schedule."""
    verdict = explore(scenario, 300, **options)
    assert verdict.failure is not None, verdict
    error = verdict.failure.error
    assert isinstance(error, Violation), error
    return error


def written(sim: Simulation) -> Ref:
    return sim.spawn(Register, "register")


# ------------------------------------------------------------ eventually


def test_eventually_holds_if_it_was_true_for_one_moment() -> None:
    def scenario(sim: Simulation) -> None:
        ref = written(sim)
        sim.eventually(lambda: sim.actor(ref).value == 1, name="one")
        sim.run(free_ask(ref, Write(1)).then(free_ask(ref, Write(2))))

    assert explore(scenario, 100).ok


def test_eventually_fails_at_the_end() -> None:
    def scenario(sim: Simulation) -> None:
        ref = written(sim)
        sim.eventually(lambda: sim.actor(ref).value == 3, name="three")
        sim.run(free_ask(ref, Write(1)))

    assert (
        str(violation(scenario))
        == "'three' must become true, but was false until the end of the run"
    )


@pytest.mark.parametrize(("within", "ok"), [(4.0, False), (6.0, True)])
def test_eventually_may_have_a_deadline(within: float, ok: bool) -> None:
    def scenario(sim: Simulation) -> None:
        ref = written(sim)
        sim.eventually(lambda: sim.actor(ref).value == 1, within=within)
        sim.run(free_sleep(5.0).then(free_ask(ref, Write(1))))

    assert explore(scenario, 50, max_delay=0).ok is ok


def test_what_becomes_true_after_its_deadline_is_too_late() -> None:
    def scenario(sim: Simulation) -> None:
        ref = written(sim)
        sim.advance(1.0)
        sim.eventually(lambda: sim.actor(ref).value == 1, within=5, name="one")
        sim.run(free_sleep(60.0).then(free_ask(ref, Write(1))))

    error = violation(scenario, max_delay=0)
    assert error.within == 5
    assert str(error) == "'one' must become true within 5 s, but did not"
    assert pickle.loads(pickle.dumps(error)).within == 5


def test_what_the_scenario_itself_makes_true_in_time_is_in_time() -> None:
    def scenario(sim: Simulation, before: float) -> None:
        said: list[int] = []
        sim.eventually(lambda: said, within=5, name="said")
        sim.advance(before)
        said.append(1)
        sim.advance(60.0)
        sim.run(free_sleep(1.0))

    assert simulate(lambda sim: scenario(sim, 5.0)).error is None
    assert isinstance(simulate(lambda sim: scenario(sim, 5.1)).error, Violation)


# ------------------------------------------------------------ sometimes


@pytest.mark.search
def test_what_is_to_happen_sometimes_must_happen_in_some_run() -> None:
    def scenario(sim: Simulation, values: tuple[int, ...]) -> None:
        ref = written(sim)
        sim.run_all([free_ask(ref, Write(value)) for value in values])
        sim.sometimes(sim.actor(ref).value == 1, "the second write came first")

    verdict = explore(lambda sim: scenario(sim, (1, 2)), 100)
    assert verdict.ok
    assert 0 < verdict.hits["the second write came first"] < 100
    error = violation(lambda sim: scenario(sim, (2, 2)))
    assert (error.kind, error.name) == ("sometimes", "the second write came first")


# ------------------------------------------------------------ what is left


@pytest.mark.search
def test_no_dead_letters_names_them() -> None:
    def scenario(sim: Simulation) -> None:
        ref = written(sim)
        sim.no_dead_letters()
        sim.run_all([free_stop(ref), free_tell(ref, Write(7))])

    error = violation(scenario)
    assert "Write(value=7)" in error.detail
    assert "/sim/register" in error.detail


@pytest.mark.search
def test_no_leaks_names_the_actors_that_programs_left() -> None:
    @program
    def work(stops: bool) -> Do[None, Any]:
        ref = yield from free_spawn(Register, "helper")
        yield from free_ask(ref, Write(1))
        if stops:
            yield from free_stop(ref)
            yield from free_join(ref)

    def scenario(sim: Simulation, stops: bool) -> None:
        written(sim)  # its own
        sim.no_leaks()
        sim.run(work(stops))

    assert explore(lambda sim: scenario(sim, stops=True), 20).ok
    error = violation(lambda sim: scenario(sim, stops=False))
    assert error.detail == "/sim/helper"

    def allowed(sim: Simulation) -> None:
        sim.no_leaks(besides=(ActorRef.at("/helper"),))
        sim.run(work(stops=False))

    assert explore(allowed, 20).ok


@pytest.mark.search
def test_no_failures_finds_what_nobody_was_told_of() -> None:
    def scenario(sim: Simulation, tell: bool) -> None:
        ref = written(sim)
        sim.allow(ValueError)
        sim.no_failures()
        sim.run((free_tell(ref, Break()) if tell else free_ask(ref, Break())).exit())

    assert "ValueError" in violation(lambda sim: scenario(sim, tell=True)).detail
    assert explore(lambda sim: scenario(sim, tell=False), 20).ok


# ------------------------------------------------------------ wrong arguments


WRONG: list[tuple[Any, str]] = [
    (lambda sim: sim.eventually(3), "sim.eventually: predicate must be a function"),
    (lambda sim: sim.eventually(bool, within=-1), "within must be a finite number"),
    (lambda sim: sim.no_leaks(besides=("/a",)), "besides must be refs of actors"),
    (lambda sim: sim.no_leaks(besides=("/a",)), "besides must be refs of actors"),
    (lambda sim: sim.sometimes(True, 3), "sim.sometimes: name must be a string, such as"),
    (lambda sim: sim.sometimes("late", True), "'the retry came first', got True"),
    (lambda sim: sim.crash("x"), "sim.crash: ref must be an ActorRef, got 'x'; write ActorRef.at("),
    (lambda sim: sim.restart(Register), "sim.restart: ref must be an ActorRef, got"),
    (lambda sim: sim.pause("x"), "sim.pause: ref must be an ActorRef, got 'x'"),
    (lambda sim: sim.resume(None), "sim.resume: ref must be an ActorRef, got None"),
    (lambda sim: sim.actor(4), "sim.actor: ref must be an ActorRef, got 4"),
    (lambda sim: sim.skew(4, 3), "sim.skew: ref must be an ActorRef, got 4"),
    (lambda sim: sim.answer(3, 4), "sim.answer: function must be the function that programs call"),
    (lambda sim: sim.always(lambda n: n), "sim.always: predicate must be a function without arg"),
    (lambda sim: sim.no_leaks(besides=3), "sim.no_leaks: besides must be refs of actors, as in"),
    (
        lambda sim: sim.advance(None),
        "sim.advance: duration must be a number of seconds or a timedelta, got None",
    ),
]


@pytest.mark.parametrize(("wrong", "text"), WRONG)
def test_wrong_arguments_are_refused_at_once(wrong: Any, text: str) -> None:
    error = simulate(wrong).error
    assert isinstance(error, TypeError | ValueError)
    assert text in str(error)


@pytest.mark.parametrize("steps", [0, -1, "a", 2.5, True])
def test_a_limit_of_steps_is_a_number_from_one(steps: Any) -> None:
    scenario = written
    for where, call in (
        ("simulate", lambda: simulate(scenario, max_steps=steps)),
        ("explore", lambda: explore(scenario, max_steps=steps)),
        ("replay", lambda: replay(scenario, simulate(scenario).token, max_steps=steps)),
        ("worlds", lambda: worlds(max_steps=steps)),
    ):
        with pytest.raises(ValueError, match=f"{where}: max_steps must be an integer >= 1, got"):
            call()
