"""What an operator does to runs: what each action will do, and the action itself.

Invariants:

* An action changes runs only through the public methods of `Durable`.
* A form carries the *position* of the run that its confirmation has described. If the run has left
  that position, nothing is done. Each action moves the position, so a repeated form acts once.
* A signal has a key that is made of its form, so it also counts once if two processes get the form
  at the same time.

The position of a cancellation leaves out the events: a run that loops must be cancelable.
"""

from __future__ import annotations

import json
from functools import partial
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor.errors import Unencodable
from effactor.programs._signals import is_reserved
from effactor_interpreters.durable.damage import reaction_in
from effactor_interpreters.durable.events import FAILED, FailurePoint, JournalEntry, JournalEvent
from effactor_interpreters.durable.pages.one_run import RunRow, RunView, read_record
from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.durable.restarts import find_cut
from effactor_interpreters.durable.sql import journal
from effactor_interpreters.storage import checkpoints

if TYPE_CHECKING:
    from collections.abc import Mapping

    from effactor_interpreters.durable.interpreter import Durable
    from effactor_interpreters.storage.database import Database

_OFFERED_EVENTS: Final = 20  # from which an operator may restart a run
_COUNT_CANCELLATIONS: Final = """
    SELECT (SELECT count(*) FROM effactor_inbox WHERE run = $1 AND kind = 'cancel')
        + (SELECT count(*) FROM effactor_events WHERE run = $1 AND kind = 'cancel')
"""


class ActionRefused(Exception):
    """An action was not performed. The text tells the operator why."""


class RestartPreview(NamedTuple):
    """What the restart of a run will do.

    Attributes:
        cut: The first event that it discards.
        keeps_key: Whether the step of that event is repeated with its old key.
        later_steps: Those that have begun after the failure. Then the operator must choose.
        choices: The events from which the operator may restart; the last one is the end.
    """

    cut: JournalEvent
    keeps_key: bool
    later_steps: list[JournalEntry]
    choices: list[JournalEvent]


def restart_position(started: float, generation: int) -> str:
    """Return the position of a failed run. The start tells it from a pruned run with its id."""
    return f"{started!r}/{generation}"


async def position_of(database: Database, action: str, record: RunRow) -> str:
    """Return the position of a run for an action."""
    if action == "cancel":
        [[cancellations]] = await select(database, _COUNT_CANCELLATIONS, record.id)
        return f"{record.started!r}/{record.state}/{cancellations}"
    position = restart_position(record.started, record.generation)
    if action == "signal":
        return f"{position}/{record.last_number}/{record.inbox_count}"
    return position


def awaited_signals(view: RunView) -> list[str]:
    """List the names of the signals for which a run waits."""
    names = [row.name for row in view.rows if row.is_open and row.kind == "signal"]
    return [name for name in dict.fromkeys(names) if not is_reserved(name)]


async def preview_restart(database: Database, run: str) -> RestartPreview | None:
    """Say what the restart of a run will do; None if it has not failed, or is damaged."""
    events = (await journal.read_events(database, run)).events
    if not events:  # it has been pruned meanwhile
        return None
    end = events[-1]
    if end.kind != "end" or end.key != "failed":
        return None
    reactions = [reaction_in(event.reaction) for event in events]
    if not any(reaction.has_ended for reaction in reactions):
        return None
    cut = find_cut(reactions, FailurePoint(*json.loads(end.detail)), None)
    event = events[cut.number]
    with_checkpoints = await database.read(partial(checkpoints.steps_of_run, run))
    keeps_key = event.detail != FAILED or event.key in with_checkpoints
    steps = [each for each in events if each.kind == "step" and "a permit of" not in each.what]
    return RestartPreview(event, keeps_key, cut.later_steps, [*steps[-_OFFERED_EVENTS:], end])


async def perform(
    durable: Durable, database: Database, action: str, run: str, form: Mapping[str, str]
) -> None:
    """Signal, cancel or restart a run as a form says; or raise `ActionRefused`."""
    try:
        position = await position_of(database, action, await read_record(database, run))
        if form.get("position") != position:
            raise ActionRefused(
                "the run has changed since this page was opened, so this request did nothing; "
                "look at the run before you confirm again"
            )
        if action == "signal":
            await _signal(durable, run, form)
        elif action == "restart":
            await durable.restart(run, int(form["at"]) if "at" in form else None)
        elif not await durable.cancel(run, force="force" in form):
            raise ActionRefused("the run has ended already")
    except (LookupError, ValueError, Unencodable) as error:
        raise ActionRefused(str(error).removeprefix(f"{action}: ")) from None


async def _signal(durable: Durable, run: str, form: Mapping[str, str]) -> None:
    try:
        value = json.loads(form.get("value", "").strip() or "null")
    except (ValueError, RecursionError):
        raise ActionRefused('the value must be JSON, such as "paid", 450 or true') from None
    digest = blake2b(repr(sorted(form.items())).encode(), digest_size=16).hexdigest()
    await durable.signal(run, form.get("name", ""), value, key=f"effactor ui {digest}")
