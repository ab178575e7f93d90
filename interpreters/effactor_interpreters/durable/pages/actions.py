"""What an operator does to runs: what each action will do, and the action itself.

Invariants:

* An action changes runs only through the public methods of `Durable`.
* A form carries the *position* of the run that its confirmation has described. If the run has left
  that position, nothing is done. Each action moves the position, so a repeated form acts once.
* A signal has a key that is made of its form, so it also counts once if two processes get the form
  at the same time.

The position of a verb leaves out the events: a run that loops must be cancelable.
"""

from __future__ import annotations

import json
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, Literal, TypeAlias, get_args

from effactor._internal.quoting import quoted
from effactor.programs._signals import is_reserved
from effactor.topics._errors import Unencodable
from effactor_interpreters.durable.pages.one_run import RunRow, RunView, read_record
from effactor_interpreters.durable.pages.queries import select

if TYPE_CHECKING:
    from collections.abc import Mapping

    from effactor_interpreters.durable.interpreter import Durable
    from effactor_interpreters.durable.pages.causes import RunInList
    from effactor_interpreters.storage.database import Database

Verb: TypeAlias = Literal["resume", "fail", "cancel", "terminate"]
VERBS: Final[tuple[Verb, ...]] = get_args(Verb)

_COUNT_CANCELLATIONS: Final = """
    SELECT (SELECT count(*) FROM effactor_inbox WHERE run = $1 AND kind = 'cancel')
        + (SELECT count(*) FROM effactor_events WHERE run = $1 AND kind = 'cancel')
"""


class ActionRefused(Exception):
    """An action was not performed. The text tells the operator why."""


def verbs_for(state: str, *, has_exception: bool) -> tuple[Verb, ...]:
    """List the verbs that fit a run."""
    if state == "running":
        return ("cancel", "terminate")
    if state != "stuck":
        return ()
    return VERBS if has_exception else ("resume", "cancel", "terminate")


def position_for_verbs(run: RunRow | RunInList, cancellations: int = 0) -> str:
    """Return the position of a run. The start tells it from a pruned run with its id."""
    return f"{run.started!r}/{run.state}/{run.state_changed!r}/{cancellations}"


async def position_of(database: Database, action: str, record: RunRow) -> str:
    """Return the position of a run for an action."""
    if action == "signal":
        return f"{record.started!r}/{record.generation}/{record.last_number}/{record.inbox_count}"
    if action == "cancel":
        [[cancellations]] = await select(database, _COUNT_CANCELLATIONS, record.id)
        return position_for_verbs(record, cancellations)
    return position_for_verbs(record)


def awaited_signals(view: RunView) -> list[str]:
    """List the names of the signals for which a run waits."""
    names = [row.name for row in view.rows if row.is_open and row.kind == "signal"]
    return [name for name in dict.fromkeys(names) if not is_reserved(name)]


async def apply(durable: Durable, verb: Verb, run: str) -> None:
    """Apply a verb to a run; raise `ValueError`, with the reason, if it does not fit."""
    if verb == "resume":
        await durable.resume(run)
    elif verb == "fail":
        await durable.fail(run)
    elif not await (durable.cancel(run) if verb == "cancel" else durable.terminate(run)):
        state = (await durable.status(run)).state
        raise ValueError(f"{verb}: the run {quoted(run)} has ended already, as {state}")


async def perform(
    durable: Durable,
    database: Database,
    action: Verb | Literal["signal"],
    run: str,
    form: Mapping[str, str],
) -> None:
    """Act on a run as a form says; or raise `ActionRefused`."""
    try:
        position = await position_of(database, action, await read_record(database, run))
        if form.get("position") != position:
            raise ActionRefused(
                "the run has changed since it was shown, so this request did nothing; "
                "look at the run before you confirm again"
            )
        if action == "signal":
            await _signal(durable, run, form)
        else:
            await apply(durable, action, run)
    except (LookupError, ValueError, Unencodable) as error:
        raise ActionRefused(str(error).removeprefix(f"{action}: ")) from None


async def _signal(durable: Durable, run: str, form: Mapping[str, str]) -> None:
    try:
        value = json.loads(form.get("value", "").strip() or "null")
    except (ValueError, RecursionError):
        raise ActionRefused('the value must be JSON, such as "paid", 450 or true') from None
    digest = blake2b(repr(sorted(form.items())).encode(), digest_size=16).hexdigest()
    await durable.signal(run, form.get("name", ""), value, key=f"effactor ui {digest}")
