"""The application that each replica of the oracle runs. It uses only the public API.

It has one class of actors, and each message lists the steps that its handler takes. So drawing
messages draws an application. The state of an actor is the list of the runs that have changed it.
"""

import asyncio
import itertools
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Final, TypeAlias

from replicas.history import (
    Answered,
    Asked,
    Began,
    Deleted,
    Effect,
    Ended,
    Event,
    Raised,
    Reply,
    TimerCancelled,
    TimerSet,
    Told,
)
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Message,
    SendOptions,
    VirtualActorRegistry,
    free_ask,
    free_tell,
    handler,
    virtual,
)

ARCHIVE: Final = "archive"
"""The actor that hears of each deletion, and gets no other writes."""


class RefusedError(Exception):
    """The declared failure of a job with the effect "refuse"."""


@dataclass(frozen=True)
class Job(Message[Reply, RefusedError]):
    name: str
    effect: Effect
    steps: tuple[Step, ...] = ()


@dataclass(frozen=True)
class Ask:
    """With *has_id*, the name of the job is the id of the message."""

    actor: str
    job: Job
    has_id: bool = False
    timeout: float | None = None
    is_program: bool = True


@dataclass(frozen=True)
class Tell:
    actor: str
    job: Job


@dataclass(frozen=True)
class CallOutside:
    """Call another service, which answers after some time."""

    seconds: float


@dataclass(frozen=True)
class WaitForFile:
    """Call another service, which answers when the test creates a file."""

    path: str


@dataclass(frozen=True)
class SetTimer:
    job: Job
    seconds: float
    name: str | None
    is_periodic: bool = False


@dataclass(frozen=True)
class CancelTimer:
    """Cancel a timer, if the actor has now applied the current job so many *times*."""

    name: str
    times: int = 1


@dataclass(frozen=True)
class DeleteState:
    """Delete the actor's state and timers. A job has at most one such step, and a read has none."""


Step: TypeAlias = Ask | Tell | CallOutside | WaitForFile | SetTimer | CancelTimer | DeleteState  # noqa: UP040


def _now() -> float:
    return asyncio.get_running_loop().time()


class Replica:
    """Sends messages through one system, and records them with their outcomes."""

    def __init__(self, name: str, system: ActorSystem, record: Callable[[Event], None]) -> None:
        self.name = name
        self.system = system
        self.record = record
        self._numbers = itertools.count(1)

    def new_name(self) -> str:
        return f"{self.name}.{next(self._numbers)}"

    async def send(self, request: Ask | Tell, run: str | None = None) -> None:
        """Send a message for a run, or for a client if *run* is None."""
        if isinstance(request, Ask):
            await self._ask(request, is_nested=run is not None)
        else:
            self.record(Told(run, request.actor, request.job.name))
            await self.system.run_free(free_tell(virtual(Ledger, request.actor), request.job))

    async def _ask(self, ask: Ask, *, is_nested: bool) -> None:
        call = self.new_name()
        ref = virtual(Ledger, ask.actor)
        options = SendOptions(id=ask.job.name) if ask.has_id else None
        self.record(Asked(call, self.name, ask.actor, ask.job.name, _now(), ask.timeout, is_nested))
        try:
            if ask.is_program:
                program = free_ask(ref, ask.job, timeout=ask.timeout, options=options)
                reply = await self.system.run_free(program)
            else:
                reply = await self.system.ask(ref, ask.job, timeout=ask.timeout, options=options)
        except Exception as error:  # the checker decides which errors are allowed
            self.record(Raised(call, type(error).__name__, _now(), str(error)))
        else:
            self.record(Answered(call, reply))


class Ledger(Actor[Job], persistent="oracle-ledger"):
    def __init__(self, replica: Replica) -> None:
        self.replica = replica
        self.jobs_by_run: dict[str, str] = {}

    def save_state(self) -> list[tuple[str, str]]:
        return list(self.jobs_by_run.items())

    def load_state(self, state: list[tuple[str, str]]) -> None:
        self.jobs_by_run = dict(state)

    @handler
    async def handle(self, job: Job) -> Reply:
        replica = self.replica
        run = replica.new_name()
        actor = self.context.self_ref.name
        message_id = self.context.message.id
        replica.record(Began(run, replica.name, actor, job.name, message_id, job.effect, _now()))
        if job.effect != "read":
            self.jobs_by_run[run] = job.name
        for step in job.steps:
            await self._take(step, job, run)
        replica.record(Ended(run))
        if job.effect == "refuse":
            raise RefusedError
        return Reply(run, tuple(self.jobs_by_run))

    async def _take(self, step: Step, job: Job, run: str) -> None:
        match step:
            case Ask(has_id=True):
                await self.replica.send(step, run)
            case Ask() if _has_stored_reply(step.job):
                # A repeated handler repeats this very message, so it must be applied once.
                asked = _sent_by(self.context.message.id, step.job)
                await self.replica.send(replace(step, job=asked), run)
            case Ask() | Tell():
                await self.replica.send(replace(step, job=_sent_by(run, step.job)), run)
            case CallOutside():
                await asyncio.sleep(step.seconds)
            case WaitForFile():
                await until(Path(step.path).exists)
            case SetTimer():
                later = _sent_by(run, step.job)
                set_timer = self.context.every if step.is_periodic else self.context.schedule_once
                set_timer(step.seconds, later, name=step.name)
                event = TimerSet(run, later.name, step.name, step.seconds, step.is_periodic)
                self.replica.record(event)
            case CancelTimer():
                if list(self.jobs_by_run.values()).count(job.name) >= step.times:
                    self.context.cancel_timer(step.name)
                    self.replica.record(TimerCancelled(run, step.name))
            case DeleteState():
                self.context.delete_state()
                witness = _sent_by(run, Job("deleted", "write"))
                await self.replica.send(Tell(ARCHIVE, witness), run)
                self.replica.record(Deleted(run, tuple(self.jobs_by_run), witness.name))


def _has_stored_reply(job: Job) -> bool:
    """Return whether a job changes or sends something. Otherwise its repetition is handled anew."""
    sends = any(isinstance(step, Tell | SetTimer) for step in job.steps)
    return job.effect == "write" or (job.effect == "read" and sends)


def _sent_by(cause: str, job: Job) -> Job:
    """Add the sending run or message to a job's name, since each sends a job of its own."""
    return replace(job, name=f"{job.name}@{cause}")


@asynccontextmanager
async def open_replica(
    name: str, store: str, record: Callable[[Event], None]
) -> AsyncGenerator[Replica]:
    async with ActorSystem(name, store=store) as system:
        replica = Replica(name, system, record)
        VirtualActorRegistry(system, actors=[partial(Ledger, replica)])
        yield replica
