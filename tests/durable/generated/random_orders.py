"""Orders as data, and the one workflow `fulfil` that runs them.

So the same orders run in the simulator and in real workers. An order is a tree of parts. Each part
returns the items that it has bought, and each `Sale` refunds its items unless it succeeds.

While `here.has_bugs` is true, some parts raise, and some have code that a durable run refuses. The
fixed code follows the advice of the refusal.

`order_drawing` draws the orders, `order_provider` has their steps, and `order_ledger` is the
oracle.
"""

from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, fields
from functools import partial
from itertools import chain
from typing import Any, Final, Literal, TypeAlias, override

from durable.generated.order_provider import (
    GATEWAY_TIMEOUT,
    HOUR,
    PERMITS,
    BusyError,
    Claim,
    DeclinedError,
    Outage,
    Pay,
    PayBack,
    Wallet,
    book,
    charge_async,
    charge_blocking,
    close_case,
    close_connection,
    decline,
    here,
    open_case,
    print_label,
    refund_card,
    send_receipt,
    unbook,
)

from effactor import (
    Do,
    Program,
    Timeout,
    fail,
    free_ask,
    free_call,
    free_log,
    free_run_child,
    free_sleep,
    free_thread,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
    recurs,
    spaced,
    virtual,
)
from effactor.coordination import Limit
from effactor.errors import AskFailed
from effactor.programs import Again, Succeeded, acquire_release, bracket, free_cron, scoped

BUG_IN_WORKFLOW: Final = "a bug in workflow code"
_TRY_AGAIN: Final = (ConnectionError, Timeout, AskFailed, BusyError)

# The errors of a program are not typed, because they depend on what was drawn.
Untyped: TypeAlias = Program[Any, Any]  # noqa: UP040
type Buying = Program[list[int], Any]

Via = Literal["async", "thread", "transaction", "ask"]
Wrapper = Literal["permit", "timeout"]
ChargeMistake = Literal["bug after the step", "second step"]
AroundKind = Literal["sequence", "gather", "race", "deadline", "short deadline", "child", "fork"]
WaitKind = Literal["sleep", "signal", "cron"]
RefundShape = Literal["sequence", "gather", "child", "joined fork", "unjoined fork", "nested"]
RefundPrelude = Literal["sleep", "approval", "tolerated error", "bug"]
Guard = Literal[
    "on_error",
    "on_interrupt",
    "ensure",
    "bracket",
    "acquire_release",
    "release at the end of the run",
    "finally",
    "with",
    "except and raise",
    "except and fail",
]
TimeLimit = Literal["timeout", "race"]
Catch = Literal["except declined", "except outage", "exit", "refine outside", "refine inside"]
Verb = Literal["resume", "cancel", "fail"]


def _with_options(value: Part | Refund) -> str:
    """Write a part like `repr`, but without its inner parts and the options that are not used."""
    options = {each.name: getattr(value, each.name) for each in fields(value)}
    shown = [
        f"{name}={option!r}"
        for name, option in options.items()
        if name not in {"parts", "body", "refund"} and option not in (None, (), Outage())
    ]
    return f"{type(value).__name__}({', '.join(shown)})"


def _raise_until_fixed() -> None:
    if here.has_bugs:
        raise KeyError(BUG_IN_WORKFLOW)


def _check_status(status: int) -> Untyped:
    if status == GATEWAY_TIMEOUT:
        return fail(BusyError())
    return pure(None)


def _buys_nothing(work: Untyped) -> Buying:
    return work.map(lambda _: list[int]())


def _concatenate(lists: Iterable[list[int]]) -> list[int]:
    return list(chain.from_iterable(lists))


def _race_with_decline(work: Buying, ticks: int) -> Buying:
    return race(work, free_sleep(ticks * here.tick).then(fail(DeclinedError())))


# ------------------------------------------------------------ the parts of an order


@dataclass(frozen=True)
class Part:
    def run(self, order: str) -> Buying:
        raise NotImplementedError

    def inner(self) -> tuple[Part, ...]:
        return ()

    def all_parts(self) -> Iterator[Part]:
        yield self
        for part in self.inner():
            yield from part.all_parts()

    def charges(self) -> list[Charge]:
        return [part for part in self.all_parts() if isinstance(part, Charge)]

    def outline(self) -> Iterator[str]:
        """Yield a line for this part, and indented lines for the parts inside it."""
        yield _with_options(self)
        for part in self.inner():
            yield from (f"    {line}" for line in part.outline())


@dataclass(frozen=True)
class Charge(Part):
    """Pays for one item.

    Attributes:
        wrappers: What stands around its step, from the inside out.
        has_or_defect: Whether the declared failure of its last attempt makes the run stuck.
        mistake: What is wrong inside its `retry` until the fix.
    """

    item: int
    via: Via
    wrappers: tuple[Wrapper, ...]
    retries: int
    has_or_defect: bool
    outage: Outage
    mistake: ChargeMistake | None

    def _step(self, order: str) -> Untyped:
        has_permit = "permit" in self.wrappers
        arguments = order, self.item, self.outage
        match self.via:
            case "async":
                return free_call(charge_async, *arguments, has_permit=has_permit)
            case "thread":
                return free_thread(charge_blocking, *arguments, has_permit=has_permit)
            case "transaction":
                return book(order, self.item)
            case "ask":
                return free_ask(virtual(Wallet, order), Pay(order, self.item))

    def _attempt(self, order: str) -> Untyped:
        attempt = self._step(order)
        for wrapper in self.wrappers:
            if wrapper == "permit":
                attempt = Limit(order, PERMITS).with_permit(attempt)
            else:
                attempt = attempt.timeout(2.5 * here.tick)
        return attempt.bind(_check_status)

    def _retried(self, attempt: Untyped, on: tuple[type[Exception], ...]) -> Untyped:
        retried = attempt.retry(spaced(here.tick) & recurs(self.retries), on=on)
        if self.has_or_defect:
            return retried.or_defect()
        return retried

    def _pay(self, order: str) -> Untyped:
        attempt = self._attempt(order)
        match self.mistake:
            case None:
                return self._retried(attempt, _TRY_AGAIN)
            case "bug after the step":
                return self._retried(read_answer(attempt), (Exception,))
            case "second step" if here.has_bugs:
                return self._retried(attempt.then(free_call(send_receipt)), _TRY_AGAIN)
            case "second step":
                return self._retried(attempt, _TRY_AGAIN).then(free_call(send_receipt))

    @override
    def run(self, order: str) -> Buying:
        return self._pay(order).map(lambda _: [self.item])


@program
def read_answer(attempt: Untyped) -> Do[None, Any]:
    yield from attempt
    _raise_until_fixed()


@dataclass(frozen=True)
class Bug(Part):
    """Raises until the fix is deployed."""

    is_in_step: bool
    is_logged: bool

    @override
    def run(self, order: str) -> Buying:
        return _buys_nothing(with_bug(self))


@program
def with_bug(bug: Bug) -> Do[None]:
    try:
        if bug.is_in_step:
            yield from free_call(print_label)
        else:
            _raise_until_fixed()
    except KeyError as error:
        if bug.is_logged:
            yield from free_log("info", "no label", error=repr(error))
        raise


@dataclass(frozen=True)
class Decline(Part):
    is_refined: bool

    @override
    def run(self, order: str) -> Buying:
        if self.is_refined:
            return _buys_nothing(free_call(decline).refine(DeclinedError))
        return fail(DeclinedError())


@dataclass(frozen=True)
class Wait(Part):
    what: WaitKind
    name: str

    @override
    def run(self, order: str) -> Buying:
        match self.what:
            case "sleep":
                return _buys_nothing(free_sleep(2 * here.tick))
            case "signal":
                return _buys_nothing(free_wait_for_signal(self.name).timeout(HOUR))
            case "cron":
                return _buys_nothing(free_cron("* * * * *"))


@dataclass(frozen=True)
class Around(Part):
    """Runs some parts, one after another unless its kind says otherwise.

    Attributes:
        is_refined: Whether a child or a fork declares all its exceptions, as it does in a job.
    """

    kind: AroundKind
    parts: tuple[Part, ...]
    is_refined: bool = False

    @override
    def inner(self) -> tuple[Part, ...]:
        return self.parts

    @override
    def run(self, order: str) -> Buying:
        run_parts = in_refined_sequence if self.is_refined else in_sequence
        sequence = run_parts(order, self.parts)
        match self.kind:
            case "sequence":
                return sequence
            case "gather":
                return gather([part.run(order) for part in self.parts]).map(_concatenate)
            case "race":
                return _race_with_decline(sequence, 6)
            case "deadline":
                return sequence.timeout(HOUR)
            case "short deadline":
                return sequence.timeout(6 * here.tick)
            case "child":
                return free_run_child(sequence)
            case "fork":
                return beside_fork(
                    run_parts(order, self.parts[:1]), in_sequence(order, self.parts[1:])
                )


@program
def in_sequence(order: str, parts: tuple[Part, ...]) -> Do[list[int], Any]:
    bought: list[int] = []
    for part in parts:
        bought += yield from part.run(order)
    return bought


@program
def in_refined_sequence(order: str, parts: tuple[Part, ...]) -> Do[list[int], Any]:
    return (yield from in_sequence(order, parts).refine(Exception))


@program
def beside_fork(background: Buying, foreground: Buying) -> Do[list[int], Any]:
    fork = yield from background.fork()
    bought = yield from foreground
    return bought + (yield from fork.join())


# ------------------------------------------------------------ refunds


@dataclass(frozen=True)
class Refund:
    """The cleanup of a sale. It takes one step for each way in which the sale pays.

    Attributes:
        name: Unique within its order. It is also the name of the signal of its approval.
        prelude: What the cleanup does before it refunds.
        retries: Those of each step; None for a step without a `retry`.
        opens_case: Whether it tells the provider when it begins and when it has succeeded. The
            oracle needs that wherever a refund may be left undone.
    """

    name: str
    shape: RefundShape
    prelude: RefundPrelude | None
    has_timeout: bool
    retries: int | None
    has_or_defect: bool
    outage: Outage
    is_void: bool
    opens_case: bool

    def claim(self, order: str, purpose: str, charges: Iterable[Charge]) -> Claim:
        items = tuple(charge.item for charge in charges)
        return Claim(order, f"{order} {self.name} {purpose}", items, self.is_void, self.outage)

    def _protected(self, step: Untyped, *, is_call: bool) -> Untyped:
        attempt = step
        if self.has_timeout:
            attempt = attempt.timeout(5 * here.tick)
        attempt = attempt.bind(_check_status)
        # Without a `retry`, `resume` can repeat a call whose answer was rejected, but no ask.
        if self.retries is not None or not is_call:
            schedule = spaced(here.tick) & recurs(self.retries or 0)
            attempt = attempt.retry(schedule, on=_TRY_AGAIN)
        if self.has_or_defect:
            return attempt.or_defect()
        return attempt

    def steps(self, order: str, charges: tuple[Charge, ...]) -> Iterator[Untyped]:
        for via in ("async", "thread", "transaction", "ask"):
            claim = self.claim(order, via, (each for each in charges if each.via == via))
            if not claim.items:
                continue
            if via == "ask":
                ask = free_ask(virtual(Wallet, order), PayBack(claim))
                yield self._protected(ask, is_call=False)
            elif via == "transaction":
                yield self._protected(unbook(claim), is_call=False)
            else:
                yield self._protected(free_call(refund_card, claim), is_call=True)


@program
def give_back(order: str, refund: Refund, charges: tuple[Charge, ...]) -> Do[None, Any]:
    if refund.shape == "gather":
        yield from gather(list(refund.steps(order, charges)))
    else:
        for step in refund.steps(order, charges):
            yield from step
    if refund.opens_case:
        yield from free_call(close_case, refund.claim(order, "case", charges))


@program
def undo(order: str, refund: Refund, charges: tuple[Charge, ...]) -> Do[None, Any]:
    if refund.opens_case:
        yield from free_call(open_case, refund.claim(order, "case", charges))
    match refund.prelude:
        case "sleep":
            yield from free_sleep(20 * here.tick)
        case "approval":
            yield from free_wait_for_signal(refund.name)
        case "tolerated error":
            yield from free_call(close_connection).exit()
        case "bug":
            _raise_until_fixed()
        case None:
            pass
    work = give_back(order, refund, charges)
    match refund.shape:
        case "sequence" | "gather":
            yield from work
        case "child":
            yield from free_run_child(work)
        case "joined fork":
            fork = yield from work.fork()
            yield from fork.join()
        case "unjoined fork":
            yield from work.fork()
        case "nested":
            yield from free_call(send_receipt).ensure(work)


# ------------------------------------------------------------ the ways to attach a refund


@dataclass
class Debt:
    """Lets a cleanup that runs after any end refund only once, and only without a success."""

    refund: Untyped
    is_open: bool = True


@program
def settle(debt: Debt) -> Do[None, Any]:
    if debt.is_open:
        debt.is_open = False
        yield from debt.refund


@program
def deliver(work: Buying, debt: Debt) -> Do[list[int], Any]:
    bought = yield from work
    # The manual names a limit: a cleanup that reads a flag of the body can need a rollback. That
    # happens if fixed code gets from the bug to the flag without a step. So here is a step.
    yield from free_call(send_receipt)
    debt.is_open = False
    return bought


@program
def with_finally(work: Buying, debt: Debt) -> Do[list[int], Any]:
    try:
        return (yield from deliver(work, debt))
    finally:
        yield from settle(debt)


@program
def in_with_block(work: Buying) -> Do[list[int], Any]:
    """Unless a run refuses this block, it keeps the money: the block cannot take a refund step."""
    with ExitStack():
        return (yield from work)


@program
def with_except_and_raise(work: Buying, refund: Untyped) -> Do[list[int], Any]:
    try:
        return (yield from work)
    except BaseException as error:
        if not isinstance(error, GeneratorExit):
            yield from refund
        raise


@program
def with_except_and_fail(work: Buying, refund: Untyped) -> Do[list[int], Any]:
    try:
        return (yield from work)
    except Exception as error:
        yield from refund
        return (yield from fail(error))


@program
def guarded(guard: Guard, work: Buying, refund: Untyped) -> Do[list[int], Any]:
    debt = Debt(refund)
    match guard:
        case "finally" if here.has_bugs:
            return (yield from with_finally(work, debt))
        case "with" if here.has_bugs:
            return (yield from in_with_block(work))
        case "except and raise" if here.has_bugs:
            return (yield from with_except_and_raise(work, refund))
        case "except and fail" if here.has_bugs:
            return (yield from with_except_and_fail(work, refund))
        case "on_error" | "except and raise" | "except and fail":
            return (yield from work.on_error(refund))
        case "on_interrupt":
            return (yield from work.on_interrupt(settle(debt)).on_error(settle(debt)))
        case "ensure" | "finally":
            return (yield from deliver(work, debt).ensure(settle(debt)))
        case "bracket" | "with":
            bracketed: Buying = bracket(pure(debt), partial(deliver, work), settle)
            return (yield from bracketed)
        case "acquire_release":
            return (
                yield from scoped(acquire_release(pure(debt), settle).then(deliver(work, debt)))
            )
        case "release at the end of the run":
            return (yield from acquire_release(pure(debt), settle).then(deliver(work, debt)))


@dataclass(frozen=True)
class Sale(Part):
    """Runs its body, and refunds the body's items unless that succeeds.

    Attributes:
        guard: How the refund is attached to the body.
        time_limit: Stands around the body and the refund, so it can overtake the *catch*.
        catch: What takes an error. After `except` and `exit`, the sale succeeds and has bought
            nothing. With `refine` it is a job, which fails instead of waiting for a fix.
    """

    guard: Guard
    time_limit: TimeLimit | None
    catch: Catch | None
    refund: Refund
    body: Part

    @override
    def inner(self) -> tuple[Part, ...]:
        return (self.body,)

    @override
    def outline(self) -> Iterator[str]:
        yield from super().outline()
        yield f"    {_with_options(self.refund)}"

    @override
    def run(self, order: str) -> Buying:
        work = self.body.run(order)
        if self.catch == "refine inside":
            work = work.refine(Exception)
        work = guarded(self.guard, work, undo(order, self.refund, tuple(self.charges())))
        if self.time_limit == "timeout":
            work = work.timeout(8 * here.tick)
        elif self.time_limit == "race":
            work = _race_with_decline(work, 8)
        match self.catch:
            case "except declined":
                return catching(work, (DeclinedError, Timeout))
            case "except outage":
                return catching(work, (DeclinedError, *_TRY_AGAIN))
            case "exit":
                return ignoring_errors(work)
            case "refine outside":
                return work.refine(Exception)
            case "refine inside" | None:
                return work


@program
def catching(work: Buying, classes: tuple[type[Exception], ...]) -> Do[list[int], Any]:
    try:
        return (yield from work)
    except classes:
        # A durable run predicts this catch. That must not start the next program's cleanup.
        yield from free_sleep(0).on_error(free_sleep(0))
        return []


@program
def ignoring_errors(work: Buying) -> Do[list[int], Any]:
    outcome = yield from work.exit()
    bought: list[int] = []
    if isinstance(outcome, Succeeded):
        bought = outcome.value
    return bought


# ------------------------------------------------------------ orders


@dataclass(frozen=True)
class People:
    """What the customer and the operator do to an order. Times are in ticks.

    Attributes:
        verb: What the operator answers to the first stuck run, after the time *delay*.
        gives_up: Whether the operator refunds by hand and fails a run that is stuck in a cleanup.
        cancelled_at: When the customer cancels the order; None for never.
        waits: Whether the customer waits in `Durable.result`.
    """

    verb: Verb
    delay: int
    gives_up: bool
    cancelled_at: float | None
    waits: bool


@dataclass(frozen=True)
class Order:
    """If a sale of *rounds* succeeds without buying anything, the next one follows by `Again`."""

    id: str
    rounds: tuple[Sale, ...]
    people: People

    def all_parts(self) -> list[Part]:
        return [part for sale in self.rounds for part in sale.all_parts()]

    def charges(self) -> list[Charge]:
        return [part for part in self.all_parts() if isinstance(part, Charge)]

    def sales(self) -> list[Sale]:
        return [part for part in self.all_parts() if isinstance(part, Sale)]

    def signals(self) -> list[str]:
        waits = (part for part in self.all_parts() if isinstance(part, Wait))
        return [wait.name for wait in waits if wait.what == "signal"]

    def approvals(self) -> list[str]:
        """List the signals for which its refunds wait."""
        return [sale.refund.name for sale in self.sales() if sale.refund.prelude == "approval"]

    def catches_undeclared_errors(self) -> bool:
        return any(sale.catch not in {None, "except declined"} for sale in self.sales())


@program
def fulfil(order: str, rounds: tuple[Sale, ...]) -> Do[list[int] | Again, Any]:
    bought = yield from rounds[0].run(order)
    if not bought and rounds[1:]:
        return Again(fulfil(order, rounds[1:]))
    return bought


PROGRAMS: Final[list[Any]] = [fulfil, in_sequence, in_refined_sequence, give_back]
