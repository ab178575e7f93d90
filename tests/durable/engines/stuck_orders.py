"""A paid order that gets stuck, once for each cause, in three releases of one shop.

The release "earlier" stores what a cause needs, "broken" gets stuck, and "fixed" is the remedy.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Final, Literal, NamedTuple

from lives import DAY
from provoked import without_source_check

from effactor import (
    Actor,
    Do,
    Effect,
    Program,
    fail,
    free_ask,
    free_call,
    free_run_child,
    free_start,
    free_tell,
    free_wait_for_signal,
    gather,
    perform,
    program,
    pure,
    virtual,
)
from effactor.coordination import Limit, Queue
from effactor.errors import RunSuspended
from effactor.programs import Again, checkpoint

type AnyProgram = Program[Any, Any, Any]
type Part = Callable[[str], AnyProgram]

Release = Literal["earlier", "broken", "fixed"]
Place = Literal["alone", "child", "fork", "round"]
TOO_LARGE: Final = "x" * (2**20 + 1)
SHARED_QUEUE: Final = Queue[int]()


@dataclass
class Shop:
    """The deployed release, and by run id what has happened outside of effactor."""

    release: Release = "earlier"
    place: Place = "alone"
    books: defaultdict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    attempts: Counter[str] = field(default_factory=Counter[str])

    def reset(self, place: Place = "alone") -> None:
        self.place = place
        self.release = "earlier"
        self.books.clear()
        self.attempts.clear()


SHOP: Final = Shop()


def is_broken() -> bool:
    return SHOP.release == "broken"


# ---------------------------------------------------------------- steps and actors


async def book(run: str, entry: str) -> None:
    SHOP.books[run].append(entry)


async def pack(_run: str) -> None: ...


async def parse_amount(text: str) -> int:
    return int(text)


async def call_carrier(run: str) -> None:
    SHOP.attempts[run] += 1
    if SHOP.release == "earlier":
        await asyncio.sleep(DAY)
    if is_broken():
        raise ConnectionError("no carrier")


async def call_scanner(run: str) -> None:
    """The test lets the worker die in this step."""
    await call_carrier(run)


def leave(run: str) -> None:
    """From an `async def`, that would be an exception like any other."""
    SHOP.attempts[run] += 1
    if is_broken():
        raise GeneratorExit


async def await_suspended_run(run: str) -> None:
    SHOP.attempts[run] += 1
    if is_broken():
        raise RunSuspended("of another Durable")


class SoldOutError(Exception):
    """The release "broken" lacks this class."""


async def reserve() -> None:
    raise SoldOutError


async def get_receipt(run: str) -> object:
    SHOP.attempts[run] += 1
    return object() if is_broken() else "receipt"


async def get_receipt_in_checkpoint(run: str) -> None:
    await checkpoint("receipt", get_receipt, run)


@dataclass(frozen=True)
class Voucher:
    """The release "broken" cannot read this class."""


async def issue_voucher() -> Voucher:
    return Voucher()


async def redeem_voucher(run: str) -> None:
    SHOP.attempts[run] += 1
    await checkpoint("voucher", issue_voucher)
    if SHOP.release == "earlier":
        SHOP.attempts[f"{run} has a checkpoint"] += 1
        await asyncio.sleep(DAY)


async def pay_fee(run: str) -> None:
    await checkpoint("fee", str, "in euros" if is_broken() else "in cents")
    if SHOP.release == "earlier":
        SHOP.attempts[f"{run} has a checkpoint"] += 1
        await asyncio.sleep(DAY)


@dataclass(frozen=True)
class Weigh(Effect[None]):
    run: str


async def weigh(effect: Weigh) -> None:
    await call_carrier(effect.run)


class Dispatcher(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await call_carrier(message)


class Depot(Actor[str]):
    """Its argument keeps it from starting unless it is in `actors=`."""

    def __init__(self, city: str) -> None:
        self.city = city

    async def on_receive(self, message: str) -> None: ...


class Account(Actor[str], persistent="stuck-account"):
    def __init__(self) -> None:
        self.run = ""

    async def on_receive(self, message: str) -> None:
        self.run = message

    def save_state(self) -> str:
        return self.run

    def load_state(self, state: str) -> None:
        SHOP.attempts[state] += 1
        if is_broken():
            raise KeyError("balance")


# ---------------------------------------------------------------- what goes wrong in an order


@program
def print_book(document: object) -> Do[None]:
    yield from pure(document)


@program
def unlisted() -> Do[None]:
    yield from pure(None)


@program
def hold_queue() -> Do[None]:
    yield from SHARED_QUEUE.put(1)


@program
def wait_for_ever() -> Do[Any]:
    return (yield from free_wait_for_signal("never"))


def large_call() -> AnyProgram:
    return print_book(TOO_LARGE if is_broken() else "books/7")


def nothing(_run: str) -> AnyProgram:
    return pure(None)


def raising_step(run: str) -> AnyProgram:
    return free_call(call_carrier, run)


def unstorable_step(run: str) -> AnyProgram:
    return free_call(get_receipt, run)


@program
def bug(_run: str) -> Do[None]:
    yield from pure(None)
    if is_broken():
        raise KeyError("NO")


@program
def raised_again(run: str) -> Do[None]:
    try:
        yield from free_call(parse_amount, "seven")
    except ValueError:
        yield from free_call(pack, run)
        if is_broken():
            raise


@program
def packing_in_finally(run: str) -> Do[None]:
    try:
        yield from free_call(pack, run)
    finally:
        yield from free_call(pack, run)


@program
def erratic_bug(run: str) -> Do[None]:
    yield from free_call(pack, run)
    SHOP.attempts[run] += 1
    if is_broken() and SHOP.attempts[run] % 2:
        raise KeyError("only outside of the copy")


@program
def erratic(run: str) -> Do[None]:
    """Only a replay of a copy can tell whether this block catches the exception."""
    try:
        yield from erratic_bug(run).ensure(free_call(pack, run))
    except KeyError:
        yield from free_call(pack, run)


def two_steps_in_retry(run: str) -> AnyProgram:
    first = free_call(pack, run)
    second = free_call(pack, run)
    return first.then(second).retry(2) if is_broken() else first.retry(2).then(second)


with without_source_check():

    @program
    def discarding(run: str) -> Do[None]:
        if is_broken():
            free_call(pack, run)  # type: ignore[unused-awaitable]  # the mistake
        yield from free_call(pack, run)


@program
def after_deploy(before: AnyProgram, after: AnyProgram) -> Do[Any, Any, Any]:
    yield from before
    yield from free_wait_for_signal("deployed")
    return (yield from after)


def unloadable(run: str, send: Callable[..., AnyProgram] = free_ask) -> AnyProgram:
    account = virtual(Account, run)
    return after_deploy(free_ask(account, run), send(account, run))


def changed_step(run: str) -> AnyProgram:
    return after_deploy(free_call(parse_amount if is_broken() else pack, run), pure(None))


def too_many_starts(_run: str) -> AnyProgram:
    """The test lowers Temporal's limit to two."""
    return gather([free_start(wait_for_ever())] * 2).then(
        free_start(wait_for_ever()) if is_broken() else pure(None)
    )


def too_many_steps(run: str) -> AnyProgram:
    """The test lowers the size of the largest decision."""
    return gather([free_call(pack, f"{run}{n}") for n in range(300 if is_broken() else 1)])


def collected_packing(run: str) -> AnyProgram:
    parcel: Any = object() if is_broken() else run
    return gather([free_call(pack, parcel)], mode="collect")


def closure_step(run: str) -> AnyProgram:
    async def pack_here(_run: str) -> None: ...

    return free_call(pack_here if is_broken() else pack, run).refine(Exception).exit()


class Cause(NamedTuple):
    """One way to get stuck.

    Attributes:
        row: How its row begins, in the manual or in `RARE_ROWS`.
        reason: A part of the reason in the run's status.
        selling: What the order does between its charge and its shipment.
        refunding: If given, the order is declined, and its cleanup does this before the refund.
        result: Makes the result of the order, after its shipment.
        is_from_earlier: Whether the order starts in the release "earlier".
        engine: Where the cause exists; empty for everywhere.
    """

    row: str
    reason: str
    selling: Part = nothing
    refunding: Part | None = None
    result: Callable[[], object] | None = None
    is_from_earlier: bool = False
    engine: Literal["", "sql", "temporal"] = ""


_STEP: Final = "A step has raised"
_CODE: Final = "The workflow's own code"
_CLEANUP_CODE: Final = "A cleanup's own code"
_MISFIT: Final = "The code does not fit"
_END: Final = "The run's result"
_NO_OUTCOME: Final = "no outcome"
_NO_OUTCOME_IN_CLEANUP: Final = "uninterruptible, no outcome"
_NO_STATE: Final = "no state"
_NO_STATE_IN_CLEANUP: Final = "uninterruptible, no state"
_NEW_CHECKPOINT: Final = "a new checkpoint"
_LIMITS: Final = "the limits of Temporal"
_CRASHES: Final = "crashes"
_CLEANUP_CRASHES: Final = "a cleanup crashes on SQL"
_CLEANUP_LOSSES: Final = "a cleanup crashes on Temporal"

RARE_ROWS: Final = {
    _NO_OUTCOME: ("refused", "refused", "cleans up", "continues"),
    _NO_OUTCOME_IN_CLEANUP: ("refused", "refused", "waits", "continues"),
    _NO_STATE: ("repeats the step", "refused", "cleans up", "continues"),
    _NO_STATE_IN_CLEANUP: ("repeats the step", "refused", "waits", "continues"),
    _NEW_CHECKPOINT: ("makes the new calls", "refused", "cleans up", "continues"),
    _LIMITS: ("refused", "refused", "waits", "continues"),
    _CRASHES: ("repeats the step", "refused", "cleans up", "needs `resume`"),
    _CLEANUP_CRASHES: ("repeats the step", "refused", "repeats the step", "needs `resume`"),
    _CLEANUP_LOSSES: ("repeats the step", "refused", "waits", "needs `resume`"),
}
"""What `resume`, `fail`, `cancel` and a fix do for the causes that the manual's table lacks."""

_UNLISTED: Final = "unlisted is not among the programs"

CAUSES: Final[dict[str, Cause]] = {
    "step": Cause(_STEP, "no carrier", raising_step),
    "retry": Cause(_STEP, "no carrier", lambda run: raising_step(run).retry(2, on=ConnectionError)),
    "ask": Cause(_STEP, "no carrier", lambda run: free_ask(virtual(Dispatcher, run), run)),
    "tell": Cause(
        "The handler of a tell", "no carrier", lambda run: free_tell(virtual(Dispatcher, run), run)
    ),
    "bug": Cause(_CODE, "KeyError", bug),
    "raised-again": Cause(_CODE, "has caught that", raised_again),
    "steps-in-retry": Cause(_CODE, "a retry repeats one step", two_steps_in_retry),
    "step-in-finally": Cause(
        _CODE, "finally", lambda run: packing_in_finally(run) if is_broken() else nothing(run)
    ),
    "large-child": Cause(_CODE, "1 MiB", lambda _: free_run_child(large_call())),
    "large-start": Cause(_CODE, "1 MiB", lambda _: free_start(large_call())),
    "unstorable-child": Cause(
        _CODE,
        "cannot be stored",
        lambda _: free_run_child(print_book(object() if is_broken() else 1)),
    ),
    "unstorable-argument": Cause(_CODE, "values as its arguments", collected_packing),
    "closure": Cause(_CODE, "sent by its name", closure_step, engine="temporal"),
    "large-tell": Cause(
        _CODE,
        "1 MiB",
        lambda run: free_tell(virtual(Dispatcher, run), TOO_LARGE if is_broken() else run).exit(),
        engine="temporal",
    ),
    "unlisted-child": Cause(_CODE, _UNLISTED, lambda _: free_run_child(unlisted())),
    "unlisted-start": Cause(_CODE, _UNLISTED, lambda _: free_start(unlisted())),
    "cleanup-step": Cause("A step of a cleanup has", "no carrier", refunding=raising_step),
    "cleanup-failure": Cause(
        "A step of a cleanup has",
        "no carrier",
        refunding=lambda run: raising_step(run).refine(ConnectionError),
    ),
    "cleanup-bug": Cause(_CLEANUP_CODE, "KeyError", refunding=bug),
    "cleanup-large-child": Cause(
        _CLEANUP_CODE, "1 MiB", refunding=lambda _: free_run_child(large_call())
    ),
    "cleanup-argument": Cause(_CLEANUP_CODE, "its arguments", refunding=collected_packing),
    "cleanup-unlisted": Cause(
        _CLEANUP_CODE, _UNLISTED, refunding=lambda _: free_run_child(unlisted())
    ),
    "unstorable": Cause(_NO_OUTCOME, "has had its effect", unstorable_step),
    "unstorable-checkpoint": Cause(
        _NO_OUTCOME, "has had its effect", lambda run: free_call(get_receipt_in_checkpoint, run)
    ),
    "no-actor": Cause(_NO_OUTCOME, "actors=", lambda run: free_ask(virtual(Depot, run), run)),
    "no-handler": Cause(
        _NO_OUTCOME, "handlers=", lambda run: perform(Weigh(run)), is_from_earlier=True
    ),
    "cleanup-unstorable": Cause(
        _NO_OUTCOME_IN_CLEANUP, "in a cleanup, the step", refunding=unstorable_step
    ),
    "uninterruptible": Cause(
        _NO_OUTCOME_IN_CLEANUP,
        "has had its effect",
        lambda run: unstorable_step(run).uninterruptible(),
    ),
    "tell-no-actor": Cause(
        _NO_OUTCOME_IN_CLEANUP, "actors=", lambda run: free_tell(virtual(Depot, run), run)
    ),
    "no-store": Cause(
        _NO_OUTCOME_IN_CLEANUP,
        "store=",
        lambda run: Limit(run, 1).with_permit(pure(None)),
        engine="temporal",
    ),
    "state": Cause(_NO_STATE, "load_state", unloadable, is_from_earlier=True),
    "checkpoint": Cause(
        _NO_STATE,
        "cannot be read",
        lambda run: free_call(redeem_voucher, run),
        is_from_earlier=True,
    ),
    "new-checkpoint": Cause(
        _NEW_CHECKPOINT,
        "begins a new checkpoint",
        lambda run: free_call(pay_fee, run),
        is_from_earlier=True,
    ),
    "generator-exit": Cause(_NO_STATE, "GeneratorExit", lambda run: free_call(leave, run)),
    "suspended": Cause(_NO_STATE, "RunSuspended", lambda run: free_call(await_suspended_run, run)),
    "cleanup-generator-exit": Cause(
        _NO_STATE_IN_CLEANUP, "GeneratorExit", refunding=lambda run: free_call(leave, run)
    ),
    "cleanup-state": Cause(
        _NO_STATE_IN_CLEANUP, "load_state", refunding=unloadable, is_from_earlier=True
    ),
    "tell-state": Cause(
        _NO_STATE_IN_CLEANUP,
        "load_state",
        lambda run: unloadable(run, free_tell),
        is_from_earlier=True,
    ),
    "changed-step": Cause(_MISFIT, "its journal has", changed_step, is_from_earlier=True),
    "removed-class": Cause(
        _MISFIT,
        "Voucher",
        lambda _: after_deploy(free_call(issue_voucher), pure(None)),
        is_from_earlier=True,
    ),
    "removed-exception": Cause(
        _MISFIT,
        "SoldOutError",
        lambda _: after_deploy(free_call(reserve).refine(Exception).exit(), pure(None)),
        is_from_earlier=True,
    ),
    "removed-program": Cause(
        _MISFIT,
        "retired_order",
        lambda _: after_deploy(pure(None), pure(None)),
        is_from_earlier=True,
    ),
    "unusable-signal": Cause(
        _MISFIT,
        "Voucher",
        lambda _: after_deploy(pure(None), pure(None)),
        is_from_earlier=True,
    ),
    "erratic": Cause(_MISFIT, "does not raise the exception", erratic),
    "discarded": Cause(_MISFIT, "does not run it", discarding),
    "shared-queue": Cause(
        _MISFIT, "cannot share", lambda _: (SHARED_QUEUE if is_broken() else Queue[int]()).put(1)
    ),
    "result": Cause(_END, "result cannot be stored", result=lambda: object() if is_broken() else 1),
    "unrun-result": Cause(_END, "yield from", result=lambda: pure(1) if is_broken() else 1),
    "large-again": Cause(_END, "1 MiB", result=lambda: Again(large_call())),
    "unlisted-again": Cause(_END, _UNLISTED, result=lambda: Again(unlisted())),
    "many-starts": Cause(_LIMITS, "have not ended", too_many_starts, engine="temporal"),
    "many-steps": Cause(_LIMITS, "more steps together", too_many_steps, engine="temporal"),
    "crashes": Cause(
        _CRASHES,
        "has ended 10 times",
        raising_step,
        is_from_earlier=True,
        engine="sql",
    ),
    "cleanup-crashes": Cause(
        _CLEANUP_CRASHES,
        "has ended 10 times",
        refunding=raising_step,
        is_from_earlier=True,
        engine="sql",
    ),
    "cleanup-losses": Cause(
        _CLEANUP_LOSSES,
        "lost 5 times",
        refunding=lambda run: free_call(call_scanner, run),
        engine="temporal",
    ),
    "losses": Cause(
        _CRASHES, "lost 5 times", lambda run: free_call(call_scanner, run), engine="temporal"
    ),
}


@program
def sell(name: str, run: str) -> Do[None, Any, Any]:
    cause = CAUSES[name]
    yield from free_call(book, run, "charge")
    if cause.refunding is not None:
        yield from fail("declined")
    yield from cause.selling(run)
    yield from free_call(book, run, "ship")


@program
def refund(name: str, run: str) -> Do[None, Any, Any]:
    yield from (CAUSES[name].refunding or nothing)(run)
    yield from free_call(book, run, "refund")


@program
def beside_healthy_fork(selling: AnyProgram) -> Do[None, Any, Any]:
    healthy = yield from free_call(asyncio.sleep, 99 * DAY).fork()
    seller = yield from selling.fork()
    yield from seller.join()
    yield from healthy.interrupt()


@program
def order(name: str, run: str) -> Do[Any, Any, Any]:
    selling = sell(name, run).on_error(refund(name, run))
    if SHOP.place == "round":
        yield from free_wait_for_signal("job")
    yield from (beside_healthy_fork(selling) if SHOP.place == "fork" else selling)
    result = CAUSES[name].result
    return None if result is None else result()


@program
def retired_order(name: str, run: str) -> Do[Any, Any, Any]:
    """The release "broken" does not list this program."""
    return (yield from order(name, run))


def call_of(name: str, run: str) -> AnyProgram:
    return (retired_order if name == "removed-program" else order)(name, run)


@program
def parent(name: str, run: str) -> Do[Any, Any, Any]:
    return (yield from free_run_child(call_of(name, run), id=run))
