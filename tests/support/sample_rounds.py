"""Workflows with rounds, for the tests of what an operator sees."""

from contextlib import suppress
from typing import Any

from effactor import Do, fail, free_run_child, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.errors import Failed


@program
def sync(tenant: object = None) -> Do[object, Any]:
    """Read one signal, whose value says how the round ends."""
    wanted = yield from free_wait_for_signal("wanted", str)
    if wanted == "wait":
        yield from free_wait_for_signal("go")
    elif wanted == "bug":
        raise KeyError(wanted)
    elif wanted != "ok":
        yield from fail(wanted)
    return tenant


@program
def onboard() -> Do[object, Any]:
    return (yield from free_run_child(sync(), id="child"))


async def run_rounds(durable: Durable, run: str, *values: str) -> None:
    """Run a round of `sync` to its end for each value."""
    for value in values:
        await durable.signal(run, "wanted", value, start=sync(run))
        with suppress(Failed):
            await durable.result(run)
