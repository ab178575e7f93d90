"""Drive one run: perform its steps, store what happens, and feed the machine what was stored.

The program sees an event only after its commit, and as the text that was stored, so the first run
and a replay take one path. While the store fails, the driver keeps the outcomes that it has and
tries again, so a full disk repeats no step. Cancelling the driver suspends the run.
"""

from __future__ import annotations

import asyncio
import json
import logging
import math
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar, cast, final

from effactor._arguments import check_callable, check_type
from effactor._quoting import class_of, error_text, quoted
from effactor.actors._envelope import SendOptions
from effactor.actors._virtual import ROOT
from effactor.errors import (
    AskFailed,
    HandlerFailed,
    MailboxFull,
    RunStuck,
    RunSuspended,
    StoreFailed,
    Undecodable,
    UnhandledEffect,
)
from effactor.programs._effects import Perform, effect_class
from effactor.programs._environment import Again, current_key, free_call
from effactor.programs._exits import Died, FailedWith, Interrupted, Succeeded
from effactor.programs._operation import Operation
from effactor.programs._program import pure
from effactor.programs._sending import Ask, AskEphemeral, Tell
from effactor.programs._structure import is_program
from effactor_interpreters.durable.machine import Event, Machine
from effactor_interpreters.fibers.carrying import using
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.system.operations import log_line

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.programs._exits import Exit
    from effactor.programs._program import Program
    from effactor_interpreters.durable.journal import Journal, Opened
    from effactor_interpreters.durable.programs import Call, Programs
    from effactor_interpreters.fibers.stepping import Request
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.runtime.system.system import System
    from effactor_interpreters.storage.values import Values

A = TypeVar("A")

_MOST_RESUMES: Final = 10
_KILLS: Final = (
    f"its process has ended {_MOST_RESUMES} times without progress of this run, which may be the "
    "cause; mend that, then send the run any signal to try again, or cancel it"
)
PAUSE: Final = 1.0  # seconds between attempts to use a store that has failed
_SLOW: Final = 0.2  # seconds after which a step is written down as what the run waits for
_EARLY: Final = 1e-5  # the clock has whole microseconds, and sums of floats are not exact


class Parts(NamedTuple):
    """What the runs of one `Durable` share."""

    system: System
    journal: Journal
    programs: Programs
    performer: Performer


@final
class Driver:
    """One run in this process."""

    def __init__(self, parts: Parts, run: str) -> None:
        self._system, self._journal, self._programs, self._performer = parts
        self._run = run
        self.full_path: str = f"/{parts.system.name}/{run}"  # in the lines of `free_log`
        self.machine: Machine | None = None
        self.call: tuple[str, str] | None = None  # its text and digest, once the run is read
        self.result: str | BaseException | None = None  # the encoded exit, or why there is none
        self.waiters: list[asyncio.Future[None]] = []  # are told of each change of these two
        self._woken = asyncio.Event()
        self._has_mail = False
        self.is_safe: Final = asyncio.Event()  # it has made progress, or waits: it kills no process
        self._tasks: dict[str, asyncio.Task[str]] = {}
        self._withdrawn: dict[asyncio.Task[str], None] = {}
        self._finished: list[tuple[float, str, Request]] = []

    def look_at_inbox(self) -> None:
        """Learn of a signal or a cancellation."""
        self._has_mail = True
        self._woken.set()

    async def changed(self) -> None:
        """Wait for the next change of `call` or `result`; raise if the store fails meanwhile."""
        self.waiters.append(waiter := asyncio.get_running_loop().create_future())
        try:
            await waiter
        finally:
            self.waiters.remove(waiter)

    def _tell(self, error: StoreFailed | None = None) -> None:
        for waiter in self.waiters:
            if not waiter.done():
                waiter.set_result(None) if error is None else waiter.set_exception(error)

    def ended(self, task: asyncio.Task[str]) -> None:
        """Take the result of the task that ran `drive`."""
        suspended = task.cancelled()
        self.result = RunSuspended(self._run) if suspended else task.exception() or task.result()
        if isinstance(self.result, RunStuck):
            LOG.error("%s", self.result)
        elif isinstance(self.result, BaseException) and not suspended and not self.waiters:
            LOG.error("the run %s is suspended", quoted(self._run), exc_info=self.result)
        self.is_safe.set()
        self._tell()

    async def drive(self, call: Call | None) -> str:
        """Start the run from *call*, or resume it; return its encoded exit."""
        journal, run = self._journal, self._run
        # A run that cannot be created does not exist: that is only its caller's concern.
        opening = partial(journal.open, run, call)
        opened = await (self._stored(opening) if call is None else opening())
        self.call = opened.call, opened.digest
        self._tell()
        if opened.events and opened.events[-1].kind == "end":
            return opened.events[-1].body
        try:
            if opened.resumes >= _MOST_RESUMES:
                raise RunStuck(run, _KILLS)
            return await self._to_end(opened)
        except RunStuck as error:
            kept = {} if error.reason == _KILLS else {"resumes": 0}
            await self._stored(partial(journal.note, run, state="stuck", note=error.reason, **kept))
            raise

    async def _to_end(self, opened: Opened) -> str:
        events, is_resumed = opened.events, opened.resumes > 0
        log = partial(log_line, owner=self)
        while True:
            writes = None if is_resumed else log
            machine = Machine(self._run, self._programs, events, writes, self._system.carrier)
            self.machine, machine.log = machine, log
            self._system.machines[machine] = self._programs
            events.clear()  # a run that waits for weeks must not keep its history in memory
            try:
                due = machine.next_due() or math.inf
                if is_resumed and (opened.has_news or due <= self._journal.now() + _EARLY):
                    await self._stored(
                        partial(self._journal.note, self._run, state="running", note="")
                    )
                    await self._advance(machine)  # start no step that a timeout or cancel withdraws
                while machine.outcome is None:
                    self._start_steps(machine)
                    await self._wait(machine)
                    await self._advance(machine)
            finally:
                await self._stop(machine)
            again = getattr(machine.outcome, "value", None)
            if not isinstance(again, Again):
                return await self._end(machine)
            call = self._programs.again(self._run, again, self._system.world.identity())
            writing = partial(self._journal.again, self._run, call, machine.unread())
            events, is_resumed = await self._stored(writing), False

    # ------------------------------------------------------------ steps

    def _start_steps(self, machine: Machine) -> None:
        self._withdraw(machine.withdrawn)
        machine.withdrawn.clear()
        # A finaliser must not overtake the step that it undoes. All new steps wait for one future:
        # if each waited for each withdrawn step, cancelling a wide run would take minutes.
        ended = (
            asyncio.gather(*self._withdrawn, return_exceptions=True) if self._withdrawn else None
        )
        for key, request in machine.new.items():
            name = f"{self._run}/{machine.seed[:8]}/{key}"
            trace = machine.traces.get(key)
            step = partial(self._performer.perform, name, request.operation, trace)
            task = asyncio.create_task(self._perform(step, ended))
            self._tasks[key] = task
            task.add_done_callback(partial(self._done, key, request))
        machine.new.clear()

    async def _perform(
        self, step: Callable[[], Awaitable[str]], after: asyncio.Future[Any] | None
    ) -> str:
        if after is not None:
            await asyncio.wait([after])
        try:
            return await self._stored(step)
        except UnknownClassError as error:
            raise RunStuck(self._run, str(error)) from None

    def _done(self, key: str, request: Request, task: asyncio.Task[str]) -> None:
        self._withdrawn.pop(task, None)
        if self._tasks.get(key) is task:
            self._finished.append((self._journal.now(), key, request))
            self._woken.set()

    def _withdraw(self, keys: list[str]) -> None:
        for key in keys:
            task = self._tasks.pop(key, None)
            if task is not None and task.cancel():
                self._withdrawn[task] = None

    async def _stop(self, machine: Machine) -> None:
        self._withdraw(list(self._tasks))
        self._finished.clear()
        machine.close()
        if self._withdrawn:
            await asyncio.wait(self._withdrawn)

    # ------------------------------------------------------------ events

    async def _wait(self, machine: Machine) -> None:
        """Wait for a step, a timer or the inbox; write down what for, unless it comes soon."""
        if not self._tasks or not await self._sleep(machine, _SLOW):
            columns = {"waits": json.dumps(machine.waits())} | (
                {} if self._tasks else {"resumes": 0}
            )
            await self._stored(partial(self._journal.note, self._run, **columns))
            if not self._tasks:
                self.is_safe.set()
            await self._sleep(machine, math.inf)

    async def _sleep(self, machine: Machine, most: float) -> bool:
        """Wait for at most *most* seconds; return whether there is something to do."""
        due = machine.next_due()
        left = math.inf if due is None else max(due - self._journal.now(), 0)
        alarm, seconds = None, min(left, most)
        if seconds < math.inf:
            what = f"timer of the run {self._run}"
            alarm = self._system.world.call_later(seconds, self._woken.set, what)
        try:
            await self._woken.wait()
        finally:
            if alarm is not None:
                alarm.cancel()
        self._woken.clear()
        return bool(self._finished) or left <= most or self._has_mail

    async def _advance(self, machine: Machine) -> None:
        if self._system.closing:
            raise asyncio.CancelledError
        finished, self._finished, self._has_mail = self._finished, [], False
        events = [
            Event(at, "step", key, request.describe(), self._tasks.pop(key).result())
            for at, key, request in finished
            if key in self._tasks
        ]
        events += machine.take_overdue(self._journal.now() + _EARLY)
        appending = partial(self._journal.append, self._run, machine.position, events)
        for event in await self._stored(appending):
            self.is_safe.set()
            machine.feed(event)

    async def _end(self, machine: Machine) -> str:
        assert machine.outcome is not None
        end, defect = ending(self._programs.values, machine, self._journal.now())
        last = await self._stored(partial(self._journal.end, self._run, machine.position, end))
        if end.key == "failed" and not self.waiters:
            is_fault = defect is not None or isinstance(error_of(machine.outcome), AskFailed)
            log = LOG.error if is_fault else LOG.warning
            log("the run %s has failed: %s", quoted(self._run), end.what, exc_info=defect)
        report_unread(self._run, machine.unread() + last)
        return end.body

    async def _stored(self, transaction: Callable[[], Awaitable[A]]) -> A:
        """Try until the store works. Who waits for the run gets the error, and may wait again."""
        is_first = True
        while True:
            try:
                return await transaction()
            except StoreFailed as error:
                if is_first:
                    LOG.error("the run %s tries again each second: %s", quoted(self._run), error)  # noqa: TRY400
                is_first = False
                self._tell(error)
            await asyncio.sleep(PAUSE)


def ending(values: Values, machine: Machine, now: float) -> tuple[Event, BaseException | None]:
    """Return the last event of a run whose program has ended, and its defect if it has one."""
    assert machine.outcome is not None
    body = values.dumps_exit(machine.outcome)
    outcome = values.loads_exit(body)  # a result that cannot be stored is a defect by now
    state = {Succeeded: "succeeded", Interrupted: "cancelled"}.get(class_of(outcome), "failed")
    reason = error_text(error_of(outcome)) if state == "failed" else ""
    return Event(now, "end", state, reason, body), getattr(outcome, "defect", None)


def report_unread(run: str, events: list[Event]) -> None:
    """Warn of the signals that an ended run has not received."""
    if unread := [event.what for event in events if event.kind == "signal"]:
        LOG.warning("the run %s has ended without receiving %s", quoted(run), quoted(unread))


LOG: Final = logging.getLogger("effactor.durable")


class UnknownClassError(Exception):
    """The class of an actor, or of what it has stored, is missing: a fault, not an outcome."""


@final
class Performer:
    """Performs steps. Each message has the step's key as its id, unless it has one of its own."""

    def __init__(
        self,
        system: ActorSystem,
        handlers: Mapping[type[Any], Callable[[Any], Any]],
        values: Values,
    ) -> None:
        check_type("Durable", "handlers", handlers, Mapping, "a dict from effects to functions")
        for effect, function in handlers.items():
            name = effect_class("Durable: handlers", effect).__name__
            if issubclass(effect, Operation):
                way_out = f"write handle(on({name})(...)) inside of the program"
                raise TypeError(f"Durable: handlers takes only subclasses of Effect; {way_out}")
            check_callable("Durable", f"handlers[{name}]", function, "a function")
        self._system, self._handlers, self._values = system, dict(handlers), values

    async def perform(self, key: str, operation: Any, trace: Any = None) -> str:
        """Perform a step, in the *trace* of these headers. A shutdown of the system cancels it.

        Raises:
            StoreFailed: If a persistent actor could not store; the step is to be performed again.
        """
        current_key.set(key)
        system, outcome = system_of(self._system), None
        if not system.closing:
            with using(system.carrier.continued(trace or {})):
                outcome = await self._system.run_free(self._program(key, operation).exit())
        if outcome is None or system.closing:
            raise asyncio.CancelledError
        error = error_of(outcome)
        cause = error.cause if isinstance(error, HandlerFailed) else None
        if error is not None and self._lacks_class(operation):
            raise UnknownClassError(error)
        if isinstance(cause, Undecodable) and cause.type_name == "stored value":
            raise UnknownClassError(cause)  # the state or the reply of a persistent actor
        if isinstance(cause, StoreFailed):
            raise cause
        return self._values.dumps_exit(_told(key, error) if type(operation) is Tell else outcome)

    def _lacks_class(self, operation: Any) -> bool:
        path = operation.ref.path if class_of(operation) in {Ask, Tell} else ""
        kinds = system_of(self._system).activations.kinds
        return path.startswith(ROOT) and path.split("/")[2] not in kinds

    def _program(self, key: str, operation: Any) -> Program[Any, Any]:
        kind = class_of(operation)
        if kind is Perform:
            name = f"perform {class_of(operation.effect).__name__}"
            return pure(operation.effect).bind(self._handled).named(name)
        if kind not in {Ask, Tell, AskEphemeral}:
            return cast("Program[Any, Any]", operation)
        message, options = operation.message, operation.options or SendOptions(id=key)
        options = options if options.id else replace(options, id=key)
        if kind is AskEphemeral:
            return AskEphemeral(operation.actor, message, operation.time_limit, options)
        # A mailbox dies with the process, so a tell waits until it is handled.
        return Ask(
            operation.ref, message, operation.time_limit if kind is Ask else math.inf, options
        )

    def _handled(self, effect: Any) -> Program[Any, Any]:
        handlers = (each for kind, each in self._handlers.items() if isinstance(effect, kind))
        if (function := next(handlers, None)) is None:
            raise UnhandledEffect(effect)
        answer = function(effect)
        return answer if is_program(answer) else free_call(lambda: answer)  # which awaits it


def error_of(outcome: Exit[Any, Any]) -> Any:
    """Return the failure or the defect of an exit, or None."""
    if isinstance(outcome, FailedWith):
        return outcome.error
    return outcome.defect if isinstance(outcome, Died) else None


def _told(key: str, error: object) -> Exit[None, Any]:
    """Return the outcome of a tell: as elsewhere, only a full mailbox is an error of the sender."""
    if isinstance(error, MailboxFull):
        return Died(error)
    if error is not None:
        LOG.error("the message of the step %s was not handled: %s", key, error_text(error))
    return Succeeded(None)
