"""Runs in each situation that changes what the verbs of an operator answer.

`fill` leaves them in a database, without a worker. Each situation has the runs NAME-1 and NAME-2,
which have one cause. `ANSWERS` is what each way to operate runs must then answer.
"""

import asyncio
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, Literal, NamedTuple

from effactor import ActorSystem, Do, Timeout, fail, free_call, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.programs import free_run_child


@dataclass
class Provider:
    """The outside world of the workflows."""

    is_up: bool = False


PROVIDER: Final = Provider()


class Rejected(Exception):
    pass


async def ship(order: str) -> None:
    raise ConnectionError("the carrier is down")


async def refund(order: str) -> str:
    if not PROVIDER.is_up:
        raise ConnectionError("the provider is down")
    return "refunded"


async def refund_status(order: str) -> int:
    return 200 if PROVIDER.is_up else 504


@program
def shipment(order: str) -> Do[None, Rejected]:
    yield from fail(Rejected(order))


@program
def checked_refund(order: str) -> Do[None, Rejected]:
    if (yield from free_call(refund_status, order)) != 200:
        yield from fail(Rejected("no refund"))


@program
def refund_run(order: str) -> Do[str]:
    return (yield from free_call(refund, order))


@program
def approval() -> Do[object]:
    return (yield from free_wait_for_signal("approved"))


@program
def step(order: str) -> Do[None]:
    yield from free_call(ship, order)


@program
def bug(order: str) -> Do[int]:
    yield from free_call(refund_status, order)
    return int("many")


@program
def cleanup(order: str) -> Do[None, Rejected]:
    yield from shipment(order).on_error(free_call(refund, order))


@program
def cancelled(order: str) -> Do[None]:
    yield from approval().on_interrupt(free_call(refund, order))


@program
def timeout(order: str) -> Do[None, Rejected | Timeout]:
    yield from shipment(order).on_error(approval().timeout(0.2))


@program
def rejected(order: str) -> Do[None, Rejected]:
    yield from shipment(order).on_error(checked_refund(order))


@program
def parent(order: str) -> Do[None, Rejected]:
    yield from shipment(order).on_error(free_run_child(refund_run(order), id=f"child-of-{order}"))


@program
def patient(order: str) -> Do[None, Rejected]:
    yield from shipment(order).on_error(free_run_child(approval(), id=f"child-of-{order}"))


@program
def grandparent(order: str) -> Do[None, Rejected]:
    yield from free_run_child(parent(f"inner-{order}"), id=f"inner-{order}")


@program
def misfit(order: str) -> Do[None]:
    """The worker of `fill` lacks it."""
    yield from approval()


WORKFLOWS: Final = [step, bug, cleanup, cancelled, timeout, rejected, parent, patient, grandparent]
PROGRAMS: Final = [*WORKFLOWS, refund_run, approval]
_BY_NAME: Final = {each.__name__: each for each in (*WORKFLOWS, misfit)}


async def _until_it_waits(durable: Durable, run: str) -> None:
    while True:
        with suppress(LookupError):  # a child may not have started yet
            if (await durable.status(run)).waits:
                return
        await asyncio.sleep(0.005)


async def fill(where: str, names: Iterable[str] = tuple(_BY_NAME)) -> None:
    """Bring two runs of each named workflow into their situation."""
    runs = {f"{name}-{number}": name for name in names for number in (1, 2)}
    async with asyncio.timeout(60), ActorSystem() as system:
        reader = Durable(system, where, _BY_NAME.values())
        for run, name in runs.items():
            await reader.start(_BY_NAME[name](run), id=run)
        async with Durable(system, where, PROGRAMS) as worker:
            for run, name in runs.items():
                if name == "patient":
                    await _until_it_waits(reader, f"child-of-{run}")
                    continue
                if name == "cancelled":
                    await _until_it_waits(reader, run)
                    await worker.cancel(run)
                with suppress(RunStuck):
                    await worker.result(run)


class Answer(NamedTuple):
    """What an operator is told. "waiting" is a cancellation that is stored, and cannot act yet."""

    kind: Literal["done", "refused", "waiting"]
    text: str = ""


class Case(NamedTuple):
    """A verb for a run, and its answer. The text of that answer is a part of the real text."""

    verb: str
    run: str
    answer: Answer


_DONE: Final = Answer("done")
_NOT_STUCK: Final = Answer("refused", "is running, and not stuck")
_OF_CLEANUP: Final = Answer("refused", "a cleanup has started it, so it cannot be cancelled")
_WAITS_IN_CLEANUP: Final = Answer("waiting", "is stored, but has to wait: in a cleanup, its")

# They are applied in this order, to one database.
ANSWERS: Final = (
    Case("resume", "step-1", _DONE),
    Case("resume", "step-1", _NOT_STUCK),
    Case("cancel", "step-2", _DONE),
    Case("resume", "bug-1", Answer("refused", "has no step to repeat, and stays stuck: its code")),
    Case("fail", "bug-1", _DONE),
    Case("cancel", "bug-2", _DONE),
    Case("cancel", "cleanup-1", _WAITS_IN_CLEANUP),
    Case("cancel", "cleanup-1", _WAITS_IN_CLEANUP),
    Case("resume", "cleanup-1", _DONE),
    Case("fail", "cleanup-2", _DONE),
    Case("cancel", "cancelled-1", _WAITS_IN_CLEANUP),
    Case("terminate", "cancelled-2", _DONE),
    Case("resume", "cancelled-2", Answer("refused", "has ended as cancelled")),
    Case("resume", "timeout-1", _DONE),
    Case("cancel", "timeout-2", _WAITS_IN_CLEANUP),
    Case("resume", "rejected-1", _DONE),
    Case("fail", "parent-1", Answer("refused", "is not stuck itself: it waits for the run")),
    Case("cancel", "child-of-parent-1", _OF_CLEANUP),
    Case("resume", "child-of-parent-1", _DONE),
    Case("fail", "child-of-parent-2", _DONE),
    Case("cancel", "child-of-patient-1", _OF_CLEANUP),
    Case("terminate", "child-of-patient-2", _DONE),
    Case("resume", "misfit-1", Answer("refused", "until a worker has code that fits it")),
    Case("fail", "misfit-1", Answer("refused", "is stuck, but not at an exception")),
    Case("cancel", "misfit-1", Answer("waiting", "has to wait: its program misfit is not among")),
    Case("terminate", "misfit-2", _DONE),
)


def answer_of_method(method: Callable[[str], object], run: str) -> Answer:
    """Call a method of a `DurableClient`, or one like it."""
    try:
        method(run)
    except ValueError as error:
        return Answer("refused", str(error))
    except RunStuck as error:
        return Answer("waiting" if "is stored" in error.reason else "refused", str(error))
    return _DONE


def answer_of_command(status: int, output: str) -> Answer:
    """Read the exit status and the output of `effactor runs`."""
    if status == 0:
        return _DONE
    return Answer("waiting" if status == 1 else "refused", output)


def wrong_answers(ask: Callable[[str, str], Answer]) -> list[tuple[Case, Answer]]:
    """Apply all verbs of `ANSWERS`, and list the answers that differ."""
    wrong: list[tuple[Case, Answer]] = []
    for case in ANSWERS:
        answer = ask(case.verb, case.run)
        if answer.kind != case.answer.kind or case.answer.text not in answer.text:
            wrong.append((case, answer))
    return wrong
