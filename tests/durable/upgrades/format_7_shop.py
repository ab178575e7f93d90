"""Workflows that store a generic model. Today's code runs them, and so does commit c4f140cba.

As a script, it is a worker that answers each line "VERB RUN" on its standard input.
"""

import asyncio
import logging
import sys

from pydantic import BaseModel

from effactor import ActorSystem, free_call, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.errors import RunTooNew


class Order(BaseModel):
    id: int


class Event[T](BaseModel):
    payload: T


def placed():
    return Event[Order](payload=Order(id=7))


def id_in(event):
    return event.payload.id


@program
def from_step():
    event = yield from free_call(placed)
    order = yield from free_call(id_in, event)
    yield from free_wait_for_signal("go")
    return f"{type(event).__name__} {order}"


@program
def from_signal():
    event = yield from free_wait_for_signal("placed", Event[Order])
    yield from free_wait_for_signal("go")
    return f"{type(event).__name__} {id_in(event)}"


@program
def plain():
    yield from free_wait_for_signal("go")
    return "plain"


PROGRAMS = [from_step, from_signal, plain]


async def answer(durable, verb, run):
    try:
        if verb == "status":
            return (await durable.status(run)).state
        if verb == "start":
            await durable.start(from_step(), id=run)
        if verb == "finish":
            await durable.signal(run, "go")
            return await durable.result(run)
    except RunTooNew as error:
        return str(error)
    return "started"


async def serve(where, service):
    options = {"actors": [], "service": service, "grace_period": 0}
    async with ActorSystem() as system, Durable(system, where, PROGRAMS, **options) as durable:
        while line := await asyncio.to_thread(sys.stdin.readline):
            print(await answer(durable, *line.split()), flush=True)  # noqa: T201 - to the test


def main():
    logging.disable()
    asyncio.run(serve(*sys.argv[1:]))
