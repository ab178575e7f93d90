"""The workflows of the oracle of open transactions, which `open_transactions` describes.

All tenants share one `Limit`, and each signal is handled with a permit and by a child run.
"""

import asyncio
from contextlib import suppress
from typing import Any, Final

import replica_programs

from effactor import Do, Timeout, free_call, free_run_child, free_wait_for_signal, program, race
from effactor.coordination import Limit
from effactor.programs import free_uuid, step_key

NAMES: Final = ("edit", "delete")
"""The names of a desk's signals. An order reads only the first."""
CLOSE: Final = "close"
"""The value that ends an order."""
CLERKS: Final = Limit("clerks", 3)
_LINGER: Final = 0.1  # the seconds for which a round waits for a second signal


async def write_down(what: str, subject: str) -> None:
    replica_programs.note(what, subject, step_key())
    await asyncio.sleep(0.01)


@program
def file_away(run: str, value: str) -> Do[None]:
    yield from free_call(write_down, "filed", f"{run} {value}")


@program
def handle(run: str, value: str) -> Do[None, Any]:
    yield from CLERKS.with_permit(free_call(write_down, "read", f"{run} {value}"))
    yield from free_run_child(file_away(run, value))


@program
def take_order(run: str, variant: int) -> Do[None, Any]:
    """Run once. The uuid would tell a second run of this id from a repeated step."""
    yield from free_call(write_down, "opened", f"{run} {variant} {(yield from free_uuid())}")
    while (value := (yield from free_wait_for_signal(NAMES[0], str))) != CLOSE:
        yield from handle(run, value)


@program
def serve_desk(run: str) -> Do[None, Any]:
    """Be one round, which reads one or two signals."""
    next_signal = race(*(free_wait_for_signal(name, str) for name in NAMES))
    yield from handle(run, (yield from next_signal))
    with suppress(Timeout):
        yield from handle(run, (yield from next_signal.timeout(_LINGER)))


OFFICE: Final = (take_order, serve_desk, file_away)
