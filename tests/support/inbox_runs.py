"""Durable runs with inboxes in several states, for the page of runs and the command."""

import asyncio
from dataclasses import dataclass, field
from typing import Any

from effactor import ActorRef, ActorSystem, Do, free_call, free_inbox, free_tell, program
from effactor.durable import Durable
from effactor.errors import Timeout
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.durable.records.inbox_messages import StoredMessage

REFS: dict[str, ActorRef[Any]] = {}


@dataclass(frozen=True)
class Device:
    name: str
    password: str = field(default="sesame", repr=False)


async def publish(name: str, ref: ActorRef[Any]) -> None:
    REFS[name] = ref


@program
def job(run: str) -> Do[None, Any]:
    """Time out once, receive one device, and wait for a second."""
    devices = yield from free_inbox(Device)
    ignored = yield from free_inbox(str)
    try:
        yield from devices.receive().timeout(0.001)
    except Timeout:
        yield from free_call(publish, f"{run} ignores", ignored.ref)
        yield from free_call(publish, run, devices.ref)
    yield from devices.receive()
    yield from devices.receive()


@program
def grant(waiter: ActorRef[Device]) -> Do[None, Any]:
    yield from free_tell(waiter, Device("<b>a</b>"))


async def fill(where: str) -> None:
    """Leave `job-7` waiting, with a received, an unread and a pending message."""
    REFS.clear()
    async with asyncio.timeout(30), ActorSystem() as system:
        async with Durable(system, where, [job, grant]) as durable:
            await durable.start(job("job-7"), id="job-7")
            while "job-7" not in REFS:  # noqa: ASYNC110
                await asyncio.sleep(0.005)
            await system.run_free(free_tell(REFS["job-7 ignores"], "note"))
            await durable.run(grant(REFS["job-7"]), id="grant-1")
            while "-> Device(" not in str(await durable.history("job-7")):  # noqa: ASYNC110
                await asyncio.sleep(0.005)
        # Without the workflow, nothing takes this message.
        async with Durable(system, where, []) as durable:
            token = REFS["job-7 ignores"].path.rpartition("/")[2]
            message = StoredMessage.to(token, '"later"', None)
            assert await sql_engine_of("test", durable).put_in_inbox("job-7", message)
