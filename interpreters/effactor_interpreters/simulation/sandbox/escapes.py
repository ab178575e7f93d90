"""Create the error for a call that the simulator cannot control, such as real I/O."""

from typing import Final

from effactor_interpreters.simulation.errors import EscapedEffect
from effactor_interpreters.simulation.sandbox.call_sites import call_site
from effactor_interpreters.simulation.world.participants import current_participants
from effactor_interpreters.simulation.world.record import current_record

AWAIT_IT: Final = "the event loop already runs; make the scenario `async def` and await main()"
"""The advice for code that tries to run its own event loop."""

LOOP_IN_THREAD: Final = (
    "a second event loop cannot be simulated; make the test `async def` and await main(), or use "
    "a fake in the test"
)
"""The advice for code that tries to run an event loop in another thread."""


def escape(call: str, advice: str = "") -> EscapedEffect:
    """Create the error for a call that would leave the simulation, and record it for the run.

    Recording the error makes the run fail even if the user's code swallows the exception.

    Args:
        advice: What the user should do instead. Leave it empty for the default advice.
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
