"""`crash_sweep` passes what is correct, finds the planted faults, and explains them."""

import asyncio
import random
import subprocess
import sys
import time
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any, override
from uuid import uuid4

import pytest
from effort import seeds
from workload import HANDLERS, KNOCKS, Ledger, Note, Read, everything

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    Succeeded,
    Timeout,
    free_ask,
    free_call,
    free_sleep,
    free_tell,
    free_wait_for_signal,
    gather,
    handler,
    program,
    pure,
    virtual,
)
from effactor.actors._ask_tell_stop import Tell
from effactor.errors import BadToken, Deadlock, Livelock, RunStuck
from effactor.interpreters import SimulationFailure, Verdict
from effactor.programs import Again, FailedWith, checkpoint, step_key
from effactor.schedules import recurs
from effactor.testing import crash_sweep
from effactor_interpreters.durable.performing.performer import Performer
from effactor_interpreters.durable.records.steps import DurableStep
from effactor_interpreters.testing.crash_sweep.execution import Execution
from effactor_interpreters.testing.crash_sweep.points import PassedPoint
from effactor_interpreters.testing.crash_sweep.trials import RunMoment

LEDGER = virtual(Ledger, "ada")


class Provider:
    """The outside world, which survives a crash."""

    def __init__(self) -> None:
        self.charges: list[str] = []

    def charge(self, customer: str) -> None:
        self.charges.append(customer)

    async def charge_once(self, _customer: str) -> None:
        if step_key() not in self.charges:
            self.charges.append(step_key())
        await asyncio.sleep(1)


@program
def checkout(provider: Provider) -> Do[None, Any]:
    yield from free_ask(LEDGER, Note("ordered"))
    yield from free_call(provider.charge, "ada")


@program
def careful(provider: Provider) -> Do[None, Any]:
    yield from free_call(provider.charge_once, "ada")


@program
def hasty(provider: Provider) -> Do[None, Any]:
    yield from free_call(provider.charge_once, "ada").timeout(5).retry(recurs(1)).timeout(60)


@program
def trying_anew(provider: Provider) -> Do[None, Any]:
    attempt = free_call(provider.charge_once, "ada").timeout(5)
    yield from attempt.or_else(attempt).timeout(60)


@program
def notes() -> Do[None, Any]:
    yield from free_ask(LEDGER, Note("asked"))
    yield from free_tell(LEDGER, Note("told"))
    yield from free_sleep(1)


def charged_once(body: Callable[[Provider], Any], **more: Any) -> Verdict:
    provider = Provider()
    return crash_sweep(
        body(provider),
        check=lambda: len(provider.charges) <= 1,
        actors=[Ledger],
        shared={"provider": provider},
        setup=provider.charges.clear,
        **more,
    )


def failure_of(verdict: Verdict) -> SimulationFailure:
    assert not verdict
    assert verdict.failure is not None
    return verdict.failure


# ------------------------------------------------------------ the design's test (1)


@pytest.mark.search
@pytest.mark.parametrize("seed", seeds(1))
def test_each_kind_of_step_survives_each_crash(seed: int) -> None:
    async def check(outcome: Succeeded[list[str]], system: ActorSystem) -> None:
        written, knocks = await system.ask(virtual(Ledger, "b"), Read())
        assert sorted(written) == sorted(outcome.value)
        # If the answer to `Enter` is lost, the next attempt knocks once more.
        assert knocks in {KNOCKS, KNOCKS + 1}
        assert any(note.startswith(f"knocks: {KNOCKS},") for note in written)
        assert await system.ask(virtual(Ledger, "all"), Read()) == (["b"], 0)

    verdict = crash_sweep(
        everything("b"), check, actors=[Ledger], handlers=HANDLERS, seed=seed, max_downtime=1
    )
    assert verdict.ok, str(verdict)
    assert not verdict.exhausted
    assert verdict.runs > 80
    assert str(verdict).startswith(f"crash sweep with {verdict.runs} runs (seed {seed}): no fail")


@pytest.mark.search
@pytest.mark.parametrize("fault", [None, "no stable ids", "a plain tell"])
def test_it_finds_a_fault_of_the_performer(
    fault: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    def faulty(self: Performer, step: DurableStep) -> Any:
        if fault == "a plain tell" and type(step.operation) is Tell:
            return step.operation
        if fault == "no stable ids":
            step = step._replace(key=uuid4().hex)
        return real(self, step)

    async def check(system: ActorSystem) -> None:
        assert (await system.ask(LEDGER, Read()))[0] == ["asked", "told"]

    real = vars(Performer)["_program"]
    monkeypatch.setattr(Performer, "_program", faulty)
    verdict = crash_sweep(notes(), check=check, actors=[Ledger])
    assert verdict.ok is (fault is None)
    if fault == "no stable ids":
        assert "died after it stored the state of the actor ledger/ada," in str(verdict)
    elif fault == "a plain tell":
        assert "died after it stored the result of the step `tell " in str(verdict)


@pytest.mark.search
@pytest.mark.parametrize(
    ("module", "name"), [(random, "random"), (time, "time")], ids=["random", "time"]
)
def test_it_finds_a_program_that_is_not_deterministic(module: object, name: str) -> None:
    @dataclass
    class Bet:
        # A simulation refuses this call directly in a body, but lets a default pass.
        value: float = field(default_factory=lambda: getattr(module, name)())  # noqa: PLW0108

    @program
    def gamble() -> Do[None, Any]:
        yield from free_ask(LEDGER, Note(str(Bet().value)))

    failure = failure_of(crash_sweep(gamble(), actors=[Ledger]))
    assert isinstance(failure.error, RunStuck)
    assert "the process died after" in failure.explain()


@pytest.mark.search
def test_it_explains_a_call_that_is_not_idempotent_and_its_token_replays_it() -> None:
    failure = failure_of(charged_once(checkout, seed=3))
    step = "the step `call Provider.charge('ada')`"
    assert failure.deviations == (
        f"the process died before it stored the result of {step}, and was down for 0 s",
        f"{step} ran twice, the second time with the same step_key()",
    )
    lines = failure.explain(200).splitlines()
    assert lines[0].startswith("AssertionError: check returned False; the run ended with Succ")
    assert lines[-1] == f'  replay:  crash_sweep(..., token="{failure.token}")'
    assert [each.kind for each in failure.trace] == ["io", "io", "crash", "io"]
    again = charged_once(checkout, token=failure.token)
    assert (again.runs, again.seed, failure_of(again).deviations) == (1, 3, failure.deviations)
    with pytest.raises(BadToken, match="ends before this crash"):
        charged_once(careful, token="crash-99.0-down-0-seed-0")  # noqa: S106


@pytest.mark.search
def test_a_call_that_uses_its_key_passes() -> None:
    assert charged_once(careful)


@pytest.mark.search
def test_a_downtime_fires_the_first_timeout_and_the_retry_keeps_the_key() -> None:
    assert charged_once(hasty)
    failure = failure_of(charged_once(trying_anew))
    assert "was down for 6 s" in failure.deviations[0]
    assert "ran twice, the second time with a new step_key()" in failure.deviations[1]
    assert not charged_once(trying_anew, token=failure.token)
    assert charged_once(trying_anew, max_downtime=2)  # with 3, a repeated call ends too late


@pytest.mark.search
def test_a_downtime_fires_the_last_timeout_too() -> None:
    @program
    def waiting() -> Do[None, Timeout]:
        yield from free_sleep(1).timeout(86_400).exit()
        yield from free_sleep(1).then(free_sleep(1)).timeout(86_400)

    def check(outcome: object) -> None:
        assert not isinstance(outcome, FailedWith)

    failure = failure_of(crash_sweep(waiting(), check))
    assert "was down for 86,401 s" in failure.deviations[0]


# ------------------------------------------------------------ what a crash is


@dataclass(frozen=True)
class Work(Message[None]):
    pass


@pytest.mark.search
def test_a_dead_process_does_nothing_more() -> None:
    log: list[str] = []
    seen: set[tuple[str, ...]] = set()

    async def slow() -> None:
        try:
            log.append("begin")
            await asyncio.sleep(1)
            log.append("end")
        finally:
            log.append("finally")

    class Worker(Actor[Work]):
        @handler
        async def work(self, _: Work) -> None:
            await slow()

        @override
        def on_stopped(self) -> None:
            log.append("stopped")

    def check() -> None:
        seen.add(tuple(log))

    @program
    def main(by_actor: bool) -> Do[None, Any]:
        yield from free_ask(ActorRef[Work].at("/worker"), Work()) if by_actor else free_call(slow)

    def start(system: ActorSystem) -> object:
        return system.spawn(Worker, "worker")

    whole = ("begin", "end", "finally")
    for by_actor in (False, True):
        assert crash_sweep(main(by_actor), check, setup=log.clear, on_start=start, cancel=False)
        assert seen == {whole, ("begin", *whole), (*whole, *whole)}
        seen.clear()


def test_a_step_of_a_dead_process_does_not_continue_after_the_check() -> None:
    provider = Provider()

    async def charge_later() -> None:
        await asyncio.sleep(2)
        provider.charge("ada")

    @program
    def main() -> Do[None]:
        yield from gather([free_call(charge_later), free_sleep(1)])

    assert crash_sweep(main(), token="crash-3.0-down-0-seed-0")  # noqa: S106 - when the sleep ends
    assert provider.charges == ["ada"]


@pytest.mark.search
def test_the_clean_up_of_a_dead_process_is_silent(monkeypatch: pytest.MonkeyPatch) -> None:
    """As in pydantic-ai, the clean-up awaits, and then needs the context of its task."""
    variable = ContextVar[int]("variable")
    heard: list[object] = []
    monkeypatch.setattr(sys, "unraisablehook", heard.append)

    async def library() -> None:
        token = variable.set(1)
        try:
            await asyncio.sleep(1)
        finally:
            try:
                await asyncio.sleep(0)
            finally:
                variable.reset(token)

    async def call() -> None:
        await library()

    @program
    def main() -> Do[None]:
        yield from free_call(call)

    assert crash_sweep(main())
    assert (heard, sys.unraisablehook) == ([], heard.append)


@pytest.mark.search
def test_signals_are_stored_once_and_again_continues_with_another_program() -> None:
    @program
    def second(first: int) -> Do[list[int]]:
        return [
            first,
            (yield from free_wait_for_signal("n")),
            (yield from free_wait_for_signal("n")),
        ]

    @program
    def main() -> Do[Again]:
        return Again(second((yield from free_wait_for_signal("n"))))

    def check(outcome: object) -> None:
        assert outcome == Succeeded([1, 2, 3])

    signals = [("n", 1), ("n", 2), ("n", 3)]
    verdict = crash_sweep(main(), check, programs=[second], signals=signals)
    assert verdict.ok, str(verdict)
    assert crash_sweep(main(), programs=[second], signals={"n": 1}).failure is not None


# ------------------------------------------------------------ findings and arguments


@program
def ends(how: str) -> Do[None, Any]:
    if how == "waits":
        yield from free_wait_for_signal("never")
    while how == "sleeps":
        yield from free_sleep(1)
    while how == "spins":
        yield from pure(None)
    if how == "again":
        return Again(ends(how))  # type: ignore[return-value]  # pyright: ignore[reportReturnType]
    if how == "defect":
        raise ZeroDivisionError
    return None


@pytest.mark.search
@pytest.mark.parametrize(
    ("how", "error"),
    [
        ("waits", Deadlock),
        ("sleeps", Livelock),
        ("spins", Livelock),
        ("again", Livelock),
        ("defect", ZeroDivisionError),
    ],
)
def test_without_a_check_the_run_must_end_well(how: str, error: type[Exception]) -> None:
    failure = failure_of(crash_sweep(ends(how), max_steps=40))
    assert isinstance(failure.error, error)
    assert failure.deviations[0] == "it fails without a crash"
    assert ("the run waits for signal 'never'" in failure.deviations) is (how == "waits")


async def refuses(_outcome: object) -> bool:
    return False


def by_name(system: object, outcome: object) -> bool:
    return not (isinstance(system, ActorSystem) and outcome == Succeeded(None))


def with_default(_outcome: object, system: object = None, mine: int = 1) -> bool:
    return not (isinstance(system, ActorSystem) and mine == 1)


@program
def reads() -> Do[bool, Any]:
    return bool((yield from free_ask(LEDGER, Read()))[0])


def by_keyword(*, system: object) -> bool:
    return not isinstance(system, ActorSystem)


@pytest.mark.parametrize(
    "check", [refuses, reads, reads(), lambda: 0, by_name, with_default, by_keyword]
)
def test_a_check_of_any_shape_can_fail(check: Any) -> None:
    failure = failure_of(crash_sweep(ends("well"), check=check, actors=[Ledger]))
    assert "check returned" in str(failure.error)
    assert "the run ended with Succeeded(value=None)" in failure.deviations


def test_a_check_that_lacks_its_decorator_does_not_pass() -> None:
    def check() -> Do[None, Any]:
        yield from free_ask(LEDGER, Read())

    failure = failure_of(crash_sweep(ends("well"), check=check))
    assert "check is a generator, and has not run; add @program" in str(failure.error)


@pytest.mark.search
def test_a_fake_that_is_not_reset_is_named_as_the_cause() -> None:
    runs: list[object] = []

    def check(outcome: object) -> None:
        runs.append(outcome)
        assert len(runs) == 1

    failure = failure_of(crash_sweep(ends("well"), check))
    assert "reset them with setup=" in failure.explain()


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ({"program": ends}, "crash_sweep: program must be"),
        ({"program": ends("well").timeout(1)}, "must be a call of a function with @program"),
        ({"check": True}, "check must be a function"),
        ({"actors": Ledger}, "actors must be like"),
        ({"programs": ends}, "programs must be a list"),
        ({"signals": ["approved"]}, "signals must be a dict"),
        ({"signals": None}, "signals must be a dict"),
        ({"max_downtime": -1}, "max_downtime must be"),
        ({"seed": -1}, "seed must be"),
        ({"token": "ef6:AAAA"}, "not the token of a crash sweep"),
    ],
)
def test_a_wrong_argument_is_raised(arguments: dict[str, Any], text: str) -> None:
    given: dict[str, Any] = {"program": ends("well"), **arguments}
    with pytest.raises((TypeError, ValueError, BadToken), match=text):
        crash_sweep(**given)


@pytest.mark.search
def test_a_bare_assert_of_pytest_shows_the_error_and_the_token() -> None:
    verdict = charged_once(checkout)
    with pytest.raises(AssertionError, match=rf"check returned False.*{failure_of(verdict).token}"):
        assert verdict.ok


@pytest.mark.search
async def test_it_works_inside_of_a_running_loop() -> None:
    verdict = crash_sweep(ends("well"), setup={0: 0}.clear)  # it has no signature
    assert verdict.ok


@pytest.mark.process
def test_it_does_not_import_pytest() -> None:
    code = "from effactor.testing import crash_sweep; import sys; exit('pytest' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], check=True)


async def calls_in_two_tasks() -> None:
    """One task waits in nested coroutines while the other task stores a checkpoint."""

    async def wait() -> None:
        await asyncio.sleep(1)

    async def wait_and_use_a_thread() -> None:
        await wait()
        await asyncio.to_thread(int)
        await wait()

    await asyncio.gather(wait_and_use_a_thread(), checkpoint("quick", int))


@program
def with_two_tasks() -> Do[None, Any]:
    yield from free_call(calls_in_two_tasks)


@pytest.mark.thorough
def test_a_trial_crashes_at_the_point_that_was_listed(monkeypatch: pytest.MonkeyPatch) -> None:
    listed: dict[RunMoment, str] = {}
    crashed: dict[RunMoment, str] = {}
    on_point = Execution.on_point

    def record(execution: Execution, point: PassedPoint) -> None:
        if not execution.trial.crashes and not point.is_in_thread:
            listed[point.moment] = point.text
        elif not execution.crashes and point.moment == execution.trial.crash:
            crashed[point.moment] = point.text
        on_point(execution, point)

    monkeypatch.setattr(Execution, "on_point", record)
    verdict = crash_sweep(with_two_tasks(), cancel=False, max_downtime=0)
    assert verdict.ok, verdict
    assert crashed == listed


@pytest.mark.thorough
def test_a_crash_that_falls_on_the_start_of_a_thread_is_an_ordinary_crash() -> None:
    crashes: list[str] = []
    for offset in range(2, 7):
        token = f"crash-3.{offset}-down-0-seed-0"
        verdict = crash_sweep(with_two_tasks(), lambda: False, token=token)
        assert str(verdict).startswith("AssertionError: check returned False")
        assert "effactor" not in map(sys.monitoring.get_tool, range(6))
        crashes.append(str(verdict))
    assert any("died while a step ran in a thread" in each for each in crashes)
