"""A shop that runs random orders durably while its workers die and leave.

Each order has a customer and an operator, who use only the public verbs. They check these rules,
besides those of `order_ledger`:

* Every order ends, if the operator follows what its status advises.
* A bug that is fixed and resumed ends like an order without it.
* Each verb acts, or says why it cannot.
* `result` raises `RunStuck` exactly if the run is stuck, or waits for nothing but stuck runs.
"""

import asyncio
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from random import Random
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from durable.generated.order_ledger import Record, check_ledger
from durable.generated.order_provider import DAY, here, sleep
from durable.generated.random_orders import BUG_IN_WORKFLOW, Around, Decline, Order, Verb, fulfil

from effactor.errors import RunStuck

if TYPE_CHECKING:
    from effactor import ActorSystem
    from effactor.durable import Durable, RunStatus

_TURBULENT_TICKS: Final = 8  # the longest time between two workers that die or leave
_SETTLING_TICKS: Final = 120  # by then, another worker has continued the run of a killed one
_MOST_POLLS: Final = 150
_MOST_LIVE_POLLS: Final = 400
_DIARY_LINES: Final = 25


class Workers(Protocol):
    """The processes of a shop."""

    async def start(self) -> None:
        """Start one more, with the present code."""

    async def stop_oldest(self, *, is_killed: bool) -> None:
        """Kill one, or else let it begin to leave."""

    async def deploy_fix(self) -> None:
        """Replace all by workers without bugs."""


@dataclass
class Shop:
    """*durable* runs no workflow itself, and *system* reads the wallets.

    Attributes:
        is_fixed: Set when the fix has been deployed.
        is_settled: Set when the fixed code has had the time to continue each stuck run.
    """

    system: ActorSystem
    durable: Durable
    workers: Workers
    seed: int
    is_live: bool
    is_fixed: asyncio.Event = field(default_factory=asyncio.Event)
    is_settled: asyncio.Event = field(default_factory=asyncio.Event)
    opened_at: float = field(default_factory=lambda: time.time())  # noqa: PLW0108 - it is patched

    async def run(self, orders: list[Order]) -> list[Record]:
        records = [Record(order) for order in orders]
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._disturb())
            for record in records:
                order = record.order
                await self.durable.start(fulfil(order.id, order.rounds), id=order.id)
                customer = Customer(self, record)
                tasks.create_task(customer.signal_and_cancel())
                tasks.create_task(customer.approve_refunds())
                tasks.create_task(Operator(self, record).watch())
                if order.people.waits:
                    tasks.create_task(customer.wait_for_result())
        for record in records:
            await self._check(record)
        return records

    async def _disturb(self) -> None:
        random = Random(self.seed)
        for _ in range(4 if self.is_live else random.randint(0, 4)):
            await sleep(random.uniform(0, _TURBULENT_TICKS))
            await self.workers.stop_oldest(is_killed=random.random() < 0.6)
            await self.workers.start()
        await sleep(random.choice((0, 5, 25) if self.is_live else (0, 5, 25, DAY, 5 * DAY)))
        await self.workers.deploy_fix()
        self.is_fixed.set()
        await sleep(_SETTLING_TICKS)
        self.is_settled.set()

    def pauses(self) -> Iterator[float]:
        """Yield the ticks between two looks at an order, until it counts as endless."""
        pause = 2.0
        for _ in range(_MOST_LIVE_POLLS if self.is_live else _MOST_POLLS):
            yield pause
            pause = min(pause * 1.5, 5 if self.is_live else DAY)

    def note(self, record: Record, event: str) -> None:
        ticks = (time.time() - self.opened_at) / here.tick
        code = "fixed" if self.is_fixed.is_set() else "buggy"
        is_repeated = any(line.endswith(event) for line in record.diary[-3:])
        if len(record.diary) < _DIARY_LINES and not is_repeated:
            record.diary.append(f"at {ticks:.1f}, with {code} code: {event}")

    async def look_at(self, run: str) -> RunTree:
        status = await self.durable.status(run)
        descendants: list[RunStatus] = []
        # A stuck run lists no waits, but its stuck child may hold the permit that it needs.
        if status.state == "stuck" or any(wait.startswith("child run") for wait in status.waits):
            descendants = await self.durable.runs(prefix=f"{run}/")
        return RunTree(status, descendants)

    async def _check(self, record: Record) -> None:
        status = await self.durable.status(record.order.id)
        record.state = status.state
        record.reason = status.reason
        if status.state == "succeeded":
            record.bought = await self.durable.result(status.id)
        if not _has_ended(status):
            record.complain(f"it has not ended, and waits for {list(status.waits)}")
        _check_certain_end(record)
        await check_ledger(record, self.system)


def _has_ended(status: RunStatus) -> bool:
    return status.state not in {"running", "stuck"}


def _is_stuck_in_cleanup(status: RunStatus) -> bool:
    return status.state == "stuck" and status.reason.startswith("in a cleanup")


def _depends_on_timing(order: Order) -> bool:
    people = order.people
    if people.verb != "resume" or people.gives_up or people.cancelled_at is not None:
        return True
    if any(sale.time_limit for sale in order.sales()) or order.catches_undeclared_errors():
        return True
    if not all(charge.has_or_defect for charge in order.charges()):
        return True
    kinds = {part.kind for part in order.all_parts() if isinstance(part, Around)}
    # The timeout of a parent counts on while its child is stuck.
    return bool(kinds & {"race", "short deadline"}) or {"child", "deadline"} <= kinds


def _check_certain_end(record: Record) -> None:
    """Check the end of an order that must end in one way, however long it is stuck."""
    order = record.order
    if _depends_on_timing(order):
        return
    if not any(isinstance(part, Decline) for part in order.rounds[0].all_parts()):
        items = sorted(charge.item for charge in order.rounds[0].charges())
        if sorted(record.bought) != items:
            record.complain(f"it should have bought {items}")
    elif len(order.sales()) == 1:
        is_caught = record.state == "succeeded" and not record.bought
        if not is_caught and not record.reason.startswith("DeclinedError"):
            record.complain("it should have been declined")


class RunTree(NamedTuple):
    """The status of an order's run, and those of its descendants if it waits for one."""

    root: RunStatus
    descendants: list[RunStatus]

    def stuck_runs(self) -> list[str]:
        return [run.id for run in (self.root, *self.descendants) if run.state == "stuck"]

    def is_blocked(self, run: RunStatus) -> bool:
        """Tell whether a run is stuck, or waits for nothing but children that are blocked."""
        if run.state == "stuck":
            return True
        if _has_ended(run) or not run.waits:
            return False
        return all(self._is_for_blocked_child(wait) for wait in run.waits)

    def _is_for_blocked_child(self, wait: str) -> bool:
        children = (run for run in self.descendants if wait.startswith(f"child run {run.id!r}"))
        return any(self.is_blocked(child) for child in children)


@dataclass
class Customer:
    shop: Shop
    record: Record

    async def signal_and_cancel(self) -> None:
        order = self.record.order
        with suppress(LookupError):  # the order has ended
            for name in order.signals():
                await sleep(1)
                await self.shop.durable.signal(order.id, name)
        if order.people.cancelled_at is not None:
            await sleep(order.people.cancelled_at)
            self.shop.note(self.record, "the customer cancels")
            with suppress(RunStuck):  # the cancellation is stored all the same
                await self.shop.durable.cancel(order.id)

    async def approve_refunds(self) -> None:
        """Approve only after the fix, so that the fix is deployed during those cleanups."""
        order = self.record.order
        await self.shop.is_fixed.wait()
        with suppress(LookupError):  # the order has ended
            for name in order.approvals():
                await self.shop.durable.signal(order.id, name)

    async def wait_for_result(self) -> None:
        """Wait in `result`, and call it again a while after each `RunStuck`."""
        pauses = self.shop.pauses()
        for pause in pauses:
            await sleep(pause)
            if not await self._wait_until_told(pauses):
                return

    async def _wait_until_told(self, pauses: Iterator[float]) -> bool:
        """Call `result` once, and tell whether it has raised `RunStuck`.

        What it does is judged only for a period in which no run of the order has changed.
        """
        run = self.record.order.id
        before = await self.shop.look_at(run)
        waiting = asyncio.create_task(self.shop.durable.result(run))
        silent_ticks = 0.0
        for pause in pauses:
            await asyncio.wait([waiting], timeout=pause * here.tick)
            after = await self.shop.look_at(run)
            if waiting.done():
                is_told = isinstance(waiting.exception(), RunStuck)
                if is_told and after == before and not after.is_blocked(after.root):
                    self._complain("raised RunStuck, although the run can move", after)
                return is_told
            silent_ticks = silent_ticks + pause if after == before else 0.0
            if silent_ticks > _SETTLING_TICKS and after.is_blocked(after.root):
                self._complain("kept waiting, although the run waits only for stuck runs", after)
            before = after
        waiting.cancel()
        await asyncio.wait([waiting])
        return False

    def _complain(self, answer: str, tree: RunTree) -> None:
        self.record.complain(f"result has {answer}: {list(tree.root.waits)}")


@dataclass
class Operator:
    """Answers the first stuck run of an order with its verb, and then does what statuses advise."""

    shop: Shop
    record: Record
    has_answered: bool = False

    async def watch(self) -> None:
        order = self.record.order
        for pause in self.shop.pauses():
            await sleep(pause)
            tree = await self.shop.look_at(order.id)
            if _has_ended(tree.root):
                return
            for run in tree.stuck_runs():
                if self.has_answered:
                    await self._repair(run, "resume")
                else:
                    self.has_answered = True
                    await sleep(order.people.delay)
                    await self._repair(run, order.people.verb)

    async def _repair(self, run: str, verb: Verb) -> None:
        is_fix_settled = self.shop.is_settled.is_set()
        status = await self.shop.durable.status(run)
        if status.state != "stuck":
            return
        if _is_stuck_in_cleanup(status):
            await self._repair_cleanup(status, verb)
            return
        is_accepted = await self._send(verb, status)
        if verb == "resume" and not is_accepted and is_fix_settled:
            await self._end_unfixed_run(status)

    async def _repair_cleanup(self, status: RunStatus, verb: Verb) -> None:
        if verb == "cancel":
            await self._send("cancel", status)
        elif self.record.order.people.gives_up:
            self.record.write_off_open_cases()  # the operator refunds these by hand
            await self._send("fail", status)
        else:
            await self._send("resume", status)

    async def _end_unfixed_run(self, status: RunStatus) -> None:
        """Cancel or fail a run that neither the fix nor `resume` continues."""
        if await self.shop.durable.status(status.id) != status:
            return
        # The fix need not help in two cases. An interrupt has overtaken the catch of an exception.
        # Or several branches have raised at once, and `except` does not match their group.
        is_overtaken = "no fix can continue the run" in status.reason
        is_advised = "cancel or fail" in status.reason
        is_group = "has raised ExceptionGroup" in status.reason
        if not (
            (is_overtaken or is_advised or is_group)
            and self.record.order.catches_undeclared_errors()
        ):
            self.record.complain("the fix has not continued it")
        if self.shop.seed % 2:
            if await self._send("cancel", status):
                return
            if is_advised:
                self.record.complain("its status advises to cancel it, and cancel has refused")
        await self._send("fail", status)

    async def _send(self, verb: Verb, status: RunStatus) -> bool:
        """Call a verb for a stuck run, and tell whether it was accepted."""
        event = f"{verb} {status.id}, which is stuck: {status.reason}"
        is_pointless = self._is_pointless(verb, status)
        try:
            await getattr(self.shop.durable, verb)(status.id)
        except (ValueError, RunStuck) as refusal:
            self.shop.note(self.record, f"{event} -> {type(refusal).__name__}")
            return False
        self.shop.note(self.record, event)
        if is_pointless:
            self.record.complain(f"{verb} cannot act, and has not said so")
        return True

    def _is_pointless(self, verb: Verb, status: RunStatus) -> bool:
        # Live, a run can move between the reading of its status and the verb.
        if self.shop.is_live:
            return False
        if verb == "cancel":
            return _is_stuck_in_cleanup(status)
        return verb == "resume" and BUG_IN_WORKFLOW in status.reason
