"""For `check(ids=...)`: replay a run that has ended, and compare how the current code ends it.

The machine compares the steps. But a reaction only says that the program has ended, so we compare
the result or the class of the error with the journal's last event.

Invariant: the code that has ended a run gets no report. So we compare only the settled events. The
journal of an ended run can have others: signals that came too late, the start of a run that no
worker has begun, and the event at which a terminated run was stuck.

Rejected: comparing the encoded results. Their texts differ after a class has moved or has gained a
field, with the order of a set, and with a codec that encrypts.
"""

import asyncio
from collections.abc import Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, Any, cast, override

from effactor._internal.quoting import class_of, hiding_text, quoted, quoted_name
from effactor.programs._errors import RunStuck
from effactor.programs._exits import Exit, Interrupted, Succeeded
from effactor.topics._errors import Undecodable
from effactor_interpreters.durable.engine import replay_cooperatively
from effactor_interpreters.durable.machine.plain_answers import PlainAnswerInCheck
from effactor_interpreters.durable.machine.state_machine import TERMINATED, Machine
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.fibers.synchronous import error_of

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.environment import Environment
    from effactor_interpreters.storage.values import Values


class _ChangedRun(RunStuck):
    """Reports a run that has ended, and that the current code would have run in another way.

    Although this is a `RunStuck`, the run is not stuck.
    """

    @override
    def __str__(self) -> str:
        return f"the run {quoted_name(self.id)} has ended, and its replay differs: {self.reason}"


async def difference_of_ended_run(
    run: str, journal: Sequence[JournalEvent], environment: Environment
) -> RunStuck | None:
    """Return a report if the current code takes other steps than *journal*, or ends otherwise.

    We do not raise the report, because its traceback would keep the whole journal in memory.
    """
    *events, end = journal
    seen = _events_to_replay(events)
    if not seen:
        return None  # no worker has begun the run
    machine = Machine(run, environment, seen, is_silent=True, is_check=True)
    try:
        await replay_cooperatively(machine.replay(), asyncio.Lock())
        is_terminated = end.key == "cancelled" and end.what == TERMINATED
        return None if is_terminated else _difference_of_ends(machine, end)
    except PlainAnswerInCheck:
        raise
    except RunStuck as error:
        if machine.event.number == seen[-1].number and not seen[-1].is_settled:
            return None  # the run itself was stuck at this event
        return _ChangedRun(run, error.reason, error.position, error.stored, error.found)
    finally:
        machine.close()


def _events_to_replay(events: Sequence[JournalEvent]) -> list[JournalEvent]:
    """Return the events that the run's program has seen.

    That includes the event at which a terminated run was stuck, so that a debugger reaches the bug.
    """
    seen = list(takewhile(lambda event: event.is_settled, events))
    if len(seen) < len(events):
        following = events[len(seen)]
        if following.kind == "step" or following.reaction != "{}":
            seen.append(following)
    return seen


def _difference_of_ends(machine: Machine, end: JournalEvent) -> RunStuck | None:
    values = machine.values
    if machine.ending is not None and machine.ending.body == end.body:
        return None
    try:
        stored = values.loads_exit(end.body)
        # Read the new outcome as a caller would, so that both have passed the same conversions.
        found = None if machine.ending is None else values.loads_exit(machine.ending.body)
    except Undecodable as error:
        return _ChangedRun(machine.run, f"its outcome cannot be read: {error}")
    if found is not None and _is_same_end(stored, found, values):
        return None
    with values.naming_shared():
        stored_text = _describe_stored(stored)
        found_text = _describe_found(found, machine)
        # The reason may reach the log of a pipeline, so it has no text of a value.
        with hiding_text():
            stored_outline = _describe_stored(stored)
            found_outline = _describe_found(found, machine)
    if stored_outline.removeprefix("the result ") == found_outline.removeprefix("returns "):
        found_outline = "returns another value"
    reason = f"its journal has {stored_outline}, but this code {found_outline}"
    difference = _ChangedRun(machine.run, reason, "", stored_text, found_text)
    cause = None if found is None else error_of(found)
    if isinstance(cause, Exception):
        difference.__cause__ = cause  # a decoded exception has a note on where it was raised
    return difference


def _is_same_end(stored: Exit[Any, Any], found: Exit[Any, Any], values: Values) -> bool:
    if isinstance(stored, Succeeded) and isinstance(found, Succeeded):
        return values.is_same(stored.value, found.value)
    if isinstance(stored, Succeeded | Interrupted) or isinstance(found, Succeeded | Interrupted):
        return type(stored) is type(found)
    return _classes_in(error_of(stored)) == _classes_in(error_of(found))


def _classes_in(error: object) -> set[str]:
    """Return the full name of the class of *error*. For a group, add those of its members.

    We compare names, because an exception whose module is not loaded is read as a substitute.
    """
    cls = class_of(error)
    names = {f"{cls.__module__}.{cls.__qualname__}"}
    if isinstance(error, BaseExceptionGroup):
        for member in cast("BaseExceptionGroup[BaseException]", error).exceptions:
            names |= _classes_in(member)
    return names


def _describe_stored(outcome: Exit[Any, Any]) -> str:
    if isinstance(outcome, Succeeded):
        return f"the result {quoted(outcome.value)}"
    if isinstance(outcome, Interrupted):
        return "a cancellation"
    return f"a failure with {_describe_error(outcome)}"


def _describe_found(outcome: Exit[Any, Any] | None, machine: Machine) -> str:
    if outcome is None:
        return "does not end" if machine.again is None else "returns Again"
    if isinstance(outcome, Succeeded):
        return f"returns {quoted(outcome.value)}"
    if isinstance(outcome, Interrupted):
        return "ends as cancelled"
    return f"fails with {_describe_error(outcome)}"


def _describe_error(outcome: Exit[Any, Any]) -> str:
    names = sorted(_classes_in(error_of(outcome)))
    return " and ".join(name.removeprefix("builtins.") for name in names)
