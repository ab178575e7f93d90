"""Preview and perform an operator's actions on runs: resume, fail, cancel, terminate, signal.

Invariants:

* An action changes runs only through the public methods of `Durable`.
* The preview uses the same `StoredState` checks that `Durable` uses when it acts.
* A form carries the run's *position*: a version token for the state that the confirmation page
  showed. If the token has changed, nothing is done. Each verb changes the token, so a form that
  is sent twice acts once.
* A signal's position has a random part, and its idempotency key is derived from its form. So the
  signal counts once even if two processes get the form, and a new form sends a new signal.
* A run that is being cancelled gets no second cancellation.

A token ignores new events, because it must be possible to cancel or signal a run that loops. It
includes the start time, which is new in each round, so a form for one round does not act on a later
round.
"""

import secrets
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, TypeAlias, assert_never, get_args

from effactor._internal.quoting import quoted
from effactor.programs._errors import RunStuck
from effactor.programs._runs import check_run_id, receives_no_signal_text
from effactor.programs._signals import is_reserved, why_name_is_refused
from effactor.topics._errors import Unencodable
from effactor_interpreters.durable.machine.held_exceptions import StoredState
from effactor_interpreters.durable.pages.causes import (
    HAS_TAKEN_CANCELLATION,
    STORED_REQUEST,
    RunInList,
)
from effactor_interpreters.durable.pages.one_run import (
    RunRow,
    RunView,
    no_such_run,
    open_waits,
    read_record,
)
from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.durable.pages.signal_json import parse_signal_json
from effactor_interpreters.durable.performing.run_steps import signal_text
from effactor_interpreters.durable.records.formats import (
    RunTooNew,
)
from effactor_interpreters.durable.sql.commands import stored_state
from effactor_interpreters.durable.sql.inbox import UnknownRun
from effactor_interpreters.durable.sql.routing import RUN_LACKS_WORKER
from effactor_interpreters.durable.sql.run_ownership import HAS_NEVER_BEGUN
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.transactions import Transaction, as_text, execute

if TYPE_CHECKING:
    from effactor_interpreters.durable.interpreter import Durable

Verb: TypeAlias = Literal["resume", "fail", "cancel", "terminate"]  # noqa: UP040
VERBS: Final[tuple[Verb, ...]] = get_args(Verb)

_COUNT_CANCELLATIONS: Final = """
    SELECT (SELECT count(*) FROM effactor_inbox WHERE run = $1 AND kind = 'cancel')
        + (SELECT count(*) FROM effactor_events WHERE run = $1 AND kind = 'cancel')
"""
_READ_CANCELLATION: Final = f"""
    SELECT {STORED_REQUEST} = 'cancellation' OR {HAS_TAKEN_CANCELLATION}
    FROM effactor_runs WHERE id = $1
"""  # noqa: S608 - of constants
_READ_CIRCUMSTANCES: Final = f"""
    SELECT next_round IS NOT NULL, {RUN_LACKS_WORKER},
        {HAS_NEVER_BEGUN} AND (
            next_round IS NOT NULL
            OR EXISTS (SELECT 1 FROM effactor_children WHERE child = $1 AND is_awaited)
        )
    FROM effactor_runs WHERE id = $1
"""  # noqa: S608 - of constants
_READ_PARENT: Final = "SELECT parent FROM effactor_children WHERE child = $1"


class ActionRefused(Exception):
    """An action was not performed. The text tells the operator why."""


class ActionPreview(NamedTuple):
    """A preview of what an operator's action would do to a run.

    Attributes:
        run: The id of the run.
        position: The run's version token, for the confirmation form.
        refusal: Why the action is not possible; empty if it is.
        skipped: A sentence about the cleanups that the action would skip; empty if there are none.
        has_to_wait: Whether a cancellation would be stored, but take effect only after a repair.
        is_round: Whether `signal(..., start=)` created the run, so that another round may follow.
        waits_for_worker: Whether the action would have to wait until a suitable worker starts.
    """

    run: str
    position: str
    refusal: str = ""
    skipped: str = ""
    has_to_wait: bool = False
    is_round: bool = False
    waits_for_worker: bool = False


def refusal_of(verb: Verb, stored: StoredState, *, with_reason: bool = True) -> str:
    """Return why `Durable` would reject the action *verb*, or "" if it would accept it.

    With *with_reason*, the explanation may end with the reason why the run is stuck.
    """
    if stored.later_format is not None and verb != "cancel":
        return str(RunTooNew(stored.run, stored.later_format))
    if verb == "resume" or verb == "fail":  # noqa: PLR1714 - mypy narrows only this form
        return stored.why_not_repairable(verb, with_reason=with_reason)
    if stored.state not in {"running", "stuck"}:
        return _has_ended(stored.run, stored.state)
    if verb == "cancel":
        return stored.why_not_cancellable(with_reason=with_reason)
    if verb == "terminate":
        return ""
    assert_never(verb)


def _has_ended(run: str, state: str) -> str:
    return f"the run {quoted(run)} has ended already, as {state}"


def _cancellation_has_to_wait(stored: StoredState) -> bool:
    try:
        stored.check_cancellation_not_blocked()
    except RunStuck:
        return True
    return False


def _skipped_cleanups(verb: Verb, stored: StoredState) -> Transaction[str]:
    """Return a warning about the cleanups that the action *verb* would skip, or ""."""
    losses: list[str] = []
    held = stored.held
    if verb == "fail" and held is not None and held.is_in_cleanup:
        loss = "is stuck in a cleanup, and fail skips the rest of that cleanup"
        if held.step:
            loss += f": the step `{held.step}` is not repeated, and the steps after it never run"
        losses.append(loss)
    if verb == "fail" and stored.is_cleanup:
        for [parent] in (yield from execute(_READ_PARENT, stored.run)):
            losses.append(
                f"was started by a cleanup of the run {quoted(parent)}, so the rest of that "
                "parent's cleanup is given up and the parent fails, unless that cleanup catches "
                "the error"
            )
    return f"the run {quoted(stored.run)} {'; it '.join(losses)}" if losses else ""


def _version_token(verb: Verb, run: RunRow | RunInList) -> Transaction[str]:
    """Return a version token that changes when the action *verb* is applied to *run*.

    It includes the start time, to distinguish the run from a pruned run with the same id.
    """
    cancellations = 0
    if verb == "cancel":
        [[cancellations]] = yield from execute(_COUNT_CANCELLATIONS, run.id)
    return f"{run.started!r}/{run.state}/{run.state_changed!r}/{cancellations}"


def _previews(verb: Verb, runs: Iterable[RunRow | RunInList]) -> Transaction[list[ActionPreview]]:
    previews: list[ActionPreview] = []
    for run in runs:
        position = yield from _version_token(verb, run)
        try:
            found = yield from stored_state(run.id)
        except UnknownRun:  # the run was pruned just now
            previews.append(ActionPreview(run.id, position, str(no_such_run(run.id))))
            continue
        refusal = refusal_of(verb, found.state)
        if refusal:
            previews.append(ActionPreview(run.id, position, refusal))
            continue
        skipped = yield from _skipped_cleanups(verb, found.state)
        has_to_wait = verb == "cancel" and _cancellation_has_to_wait(found.state)
        preview = ActionPreview(run.id, position, skipped=skipped, has_to_wait=has_to_wait)
        previews.append((yield from _with_rounds_and_workers(verb, preview)))
    return previews


def _with_rounds_and_workers(verb: Verb, preview: ActionPreview) -> Transaction[ActionPreview]:
    rows = yield from execute(_READ_CIRCUMSTANCES, preview.run)
    if not rows:  # the run was pruned just now
        return preview
    [[is_round, has_no_worker, is_cancelled_at_once]] = rows
    ends_at_once = verb == "terminate" or (verb == "cancel" and is_cancelled_at_once)
    waits_for_worker = bool(has_no_worker) and not ends_at_once
    return preview._replace(is_round=bool(is_round), waits_for_worker=waits_for_worker)


async def read_previews(
    database: Database, verb: Verb, runs: Sequence[RunRow | RunInList]
) -> list[ActionPreview]:
    """Preview what the action *verb* would do to each run.

    Each preview carries a token that identifies the run's version, as given in *runs*. If the run
    has changed since *runs* was read, `perform` rejects the token.
    """
    return await database.read(partial(_previews, verb, runs))


def _states(runs: Iterable[str]) -> Transaction[list[StoredState]]:
    states: list[StoredState] = []
    for run in runs:
        with suppress(UnknownRun):
            found = yield from stored_state(run)
            states.append(found.state)
    return states


async def read_states(database: Database, runs: Sequence[str]) -> list[StoredState]:
    """Read the `StoredState` of each run. Unknown ids are left out."""
    return await database.read(partial(_states, runs))


async def is_being_cancelled(database: Database, run: str) -> bool:
    """Return whether a cancellation of *run* is stored, or is being carried out."""
    rows = await select(database, _READ_CANCELLATION, as_text(run))
    return any(is_cancelled for [is_cancelled] in rows)


def position_for_signal(record: RunRow, earlier: str = "") -> str:
    """Return the position for a form that sends a signal to the run *record*.

    It has the random part of the position *earlier*, or else a new one.
    """
    return f"{record.started!r}/{earlier.partition('/')[2] or secrets.token_hex(8)}"


def signal_name_in(form: Mapping[str, str], record: RunRow) -> str:
    """Return the name in a form, without surrounding spaces unless the run waits for just those."""
    typed = form.get("name", "")
    is_awaited = any(wait.text == signal_text(typed) for wait in open_waits(record.waits))
    return typed if is_awaited else typed.strip()


def awaited_signals(view: RunView) -> list[str]:
    """List the names of the signals for which a run waits."""
    names = [row.name for row in view.rows if row.is_open and row.kind == "signal"]
    return [name for name in dict.fromkeys(names) if not is_reserved(name)]


async def apply(durable: Durable, database: Database, verb: Verb, run: str) -> str:
    """Resume, fail, cancel or terminate a run, or raise `ActionRefused`.

    Returns:
        An explanation if a cancellation was stored but must wait for a repair; otherwise "".
    """
    try:
        if verb == "resume":
            await durable.resume(run)
            return ""
        if verb == "fail":
            await durable.fail(run)
            return ""
        # Check for a refusal first, because a `RunStuck` from `cancel` is ambiguous. It can mean
        # that the cancellation is stored but must wait. It can also mean a refusal, because the run
        # was started by a cleanup. This check rules out the second meaning. There is no race,
        # because a run's origin never changes.
        if refusal := await _read_refusal(database, verb, run):
            raise ActionRefused(refusal)
        if verb == "cancel" and await is_being_cancelled(database, run):
            for stored in await read_states(database, [run]):
                stored.check_cancellation_not_blocked()
            return ""
        if not await (durable.cancel(run) if verb == "cancel" else durable.terminate(run)):
            raise ActionRefused(_has_ended(run, (await durable.status(run)).state))
    except ValueError as error:
        # Prefer the preview's wording, because the error begins with the name of a Python method.
        refusal = await _read_refusal(database, verb, run)
        raise ActionRefused(refusal or str(error)) from None
    except (LookupError, RunTooNew) as error:
        raise ActionRefused(str(error)) from None
    except RunStuck as error:
        return str(error)
    return ""


async def _read_refusal(database: Database, verb: Verb, run: str) -> str:
    states = await read_states(database, [run])
    return refusal_of(verb, states[0]) if states else ""


async def perform(
    durable: Durable,
    database: Database,
    action: Verb | Literal["signal"],
    run: str,
    form: Mapping[str, str],
) -> str:
    """Perform the action of a submitted form, or raise `ActionRefused`.

    The return value is the same as for `apply`.
    """
    try:
        check_run_id(action, run)
        record = await read_record(database, run, of_any_format=action == "cancel")
        position = form.get("position", "")
        if action == "signal":
            _check_position(position.partition("/")[0], repr(record.started))
            await _signal(durable, record, form)
            return ""
        _check_position(position, await database.read(partial(_version_token, action, record)))
    except (LookupError, ValueError, Unencodable, RunTooNew) as error:
        raise ActionRefused(str(error)) from None
    return await apply(durable, database, action, run)


def _check_position(shown: str, current: str) -> None:
    if shown != current:
        raise ActionRefused(
            "the run has changed since it was shown, perhaps because this form was sent before, so "
            "this request did nothing; look at the run before you confirm again"
        )


async def _signal(durable: Durable, record: RunRow, form: Mapping[str, str]) -> None:
    run = record.id
    # Keep leading spaces and lines, so that an error has the position that the operator sees.
    value = parse_signal_json(form.get("value", "").rstrip() or "null")
    digest = blake2b(repr(sorted(form.items())).encode(), digest_size=16).hexdigest()
    name = signal_name_in(form, record)
    if not name:
        raise ActionRefused("the signal needs a name")
    if refusal := why_name_is_refused(name):
        raise ActionRefused(refusal)
    try:
        await durable.signal(run, name, value, key=f"effactor ui {digest}")
    except UnknownRun:
        raise
    except LookupError:
        raise ActionRefused(receives_no_signal_text(run)) from None
