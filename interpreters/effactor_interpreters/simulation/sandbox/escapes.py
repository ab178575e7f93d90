"""`escape`: the error of a call that would leave the simulation."""

from __future__ import annotations

from typing import Final

from effactor_interpreters.simulation.errors import EscapedEffect
from effactor_interpreters.simulation.sandbox.call_sites import call_site
from effactor_interpreters.simulation.world.participants import current_participants
from effactor_interpreters.simulation.world.record import current_record

AWAIT_IT: Final = "the event loop already runs; make the scenario `async def` and await main()"
"""What to do instead of running a loop."""

LOOP_IN_THREAD: Final = (
    "a second event loop cannot be simulated; make the test `async def` and await main(), or use "
    "a fake in the test"
)
"""What to say instead if that happens in a thread."""


def escape(call: str, advice: str = "") -> EscapedEffect:
    """Make the error for a call that leaves the simulation, and note it in the record.

    The note makes the run fail even if the handler swallows the exception.

    Args:
        advice: What to do instead; empty for the usual.
    """
    participants = current_participants.latest()
    if participants is not None:
        if not advice and not participants.is_in_program:
            advice = "use a fake in the test instead"
        if advice is AWAIT_IT and participants.thread_caller is not None:
            advice = LOOP_IN_THREAD
    error = EscapedEffect(call, call_site(), advice)
    record = current_record.latest()
    if record is not None:
        record.escaped = record.escaped or error
    return error
