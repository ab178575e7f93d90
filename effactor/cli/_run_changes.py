"""The work of the commands of `effactor runs` that change runs, without running them."""

import json
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final, NamedTuple

import click

from effactor._internal.quoting import one_line, quoted
from effactor._internal.unix_time import utc_datetime
from effactor.cli import _console as console
from effactor.cli._ages import seconds_in
from effactor.cli._console import (
    FAILURE,
    MAX_LINE_WIDTH,
    SUCCESS,
    WrongInput,
    print_result,
)
from effactor.cli._run_databases import StoredRuns, run_on_database
from effactor.cli._workflow_calls import load_call
from effactor_interpreters.durable.interpreter import listed_status
from effactor_interpreters.durable.pages import actions
from effactor_interpreters.durable.pages.actions import ActionPreview, ActionRefused, Verb
from effactor_interpreters.durable.pages.causes import CauseGroup, read_cause_of
from effactor_interpreters.durable.pages.one_run import (
    read_record,
)
from effactor_interpreters.durable.pages.replicas import read_replicas
from effactor_interpreters.durable.pages.signal_json import parse_signal_json
from effactor_interpreters.durable.pruning import Pruned
from effactor_interpreters.durable.sql import set_aside_requests
from effactor_interpreters.runtime.system.run_status import State
from effactor_interpreters.storage import services

_LONGEST_EXAMPLE: Final = 40  # the most characters of a wrong value that its error repeats
_LISTED_SKIPS: Final = 20  # the maximum number of warnings about skipped cleanups that --all prints


def _value_of_signal(text: str) -> object:
    try:
        return parse_signal_json(text)
    except ValueError as error:
        if not isinstance(error.__cause__, json.JSONDecodeError):
            raise WrongInput(str(error)) from None
        example = text if text.isalnum() and len(text) <= _LONGEST_EXAMPLE else "paid"
        raise WrongInput(
            f"{error}; to send a text, quote it twice, as in '\"{example}\"'"
        ) from None


def signal(
    database: str,
    run: str,
    name: str,
    value: str,
    *,
    key: str | None,
    start: str | None,
    as_json: bool,
    workflows: Sequence[Any] = (),
) -> None:
    sent = _value_of_signal(value)
    if start is None:
        run_on_database(database, lambda stored: stored.durable.signal(run, name, sent, key=key))
    else:
        call = load_call("--start", start, workflows)
        service = None
        if not workflows:
            # Read the service name from the database. We cannot derive it from the workflow
            # function, because the application may have set it with `service=`.
            service = run_on_database(
                database, lambda stored: stored.engine.database.read(services.read_name)
            )
        run_on_database(
            database,
            lambda stored: stored.durable.signal(run, name, sent, key=key, start=call.program),
            workflows or [call.function],
            service=service,
        )
    text = f"sent {name}" if sent is None else f"sent {name}: {sent!r}"
    if key is not None:
        text += f"; the run ignores it if it has had the key {key!r}"
    print_result({"id": run, "name": name, "value": sent}, text, as_json=as_json)


def apply_verb(
    verb: Verb, database: str, run: str, *, to_all: bool, is_sure: bool, as_json: bool
) -> int:
    if to_all:
        return _apply_to_all(verb, database, run, is_sure=is_sure, as_json=as_json)
    preview = run_on_database(database, partial(_read_preview, verb, run))
    if preview.refusal:
        raise WrongInput(f"{verb}: {preview.refusal}")
    _warn_of_skipped_cleanups([preview])
    # Ask for confirmation if `runs fail` would skip some of the run's cleanup code.
    # `runs terminate` does not ask, because users choose it in order to skip the cleanup.
    if preview.skipped and verb == "fail" and not is_sure:
        _confirm()

    async def apply(stored: StoredRuns) -> _Applied:
        try:
            # We have already warned the user about any cleanup code that `runs fail` would skip. If
            # the run has changed since then, those warnings may be incomplete, so `_perform`
            # refuses to act.
            if verb == "fail":
                why_it_waits = await _perform(stored, verb, preview)
            else:
                why_it_waits = await actions.apply(
                    stored.durable, stored.engine.database, verb, run
                )
        except ActionRefused as refusal:
            raise WrongInput(f"{verb}: {refusal}") from None
        return _Applied((await listed_status(stored.durable, run)).state, why_it_waits)

    state, why_it_waits = run_on_database(database, apply)
    if why_it_waits:
        data = {"id": run, "state": state, "waiting": why_it_waits}
        print_result(data, f"{verb}: {why_it_waits}", as_json=as_json)
        return FAILURE
    outcome = f"the run is {state}"
    if verb in {"fail", "cancel"} and state == "running":
        outcome = "a worker will run any remaining cleanup, and then end the run"
    print_result({"id": run, "state": state}, f"{verb}: stored; {outcome}", as_json=as_json)
    return SUCCESS


class _Applied(NamedTuple):
    """A run's state after a command such as `resume` or `cancel`.

    `why_it_waits` explains why a cancellation cannot take effect yet, and is otherwise empty.
    """

    state: State
    why_it_waits: str


def _apply_to_all(verb: Verb, database: str, run: str, *, is_sure: bool, as_json: bool) -> int:
    group, previews = run_on_database(database, partial(_read_group, verb, run))
    count = f"{len(group.runs):,} {'run' if len(group.runs) == 1 else 'runs'}"
    console.error(one_line(f"{verb} {count} of {group.program}: {group.cause}", MAX_LINE_WIDTH))
    _warn_of_skipped_cleanups(previews)
    if not is_sure:
        _confirm()
    refusals: dict[str, str] = {}
    waiting: dict[str, str] = {}

    async def apply(stored: StoredRuns) -> None:
        for preview in previews:
            try:
                why_it_waits = await _perform(stored, verb, preview)
            except ActionRefused as refusal:
                refusals[preview.run] = str(refusal)
            else:
                if why_it_waits:
                    waiting[preview.run] = why_it_waits

    run_on_database(database, apply)
    done = [each.run for each in previews if each.run not in refusals]
    lines = [f"not done for {quoted(each)}: {why}" for each, why in refusals.items()]
    lines += waiting.values()
    summary = f"{verb}: stored for {len(done):,} of {count}"
    if waiting:
        summary += f"; waiting for a repair: {len(waiting):,}"
    data = {"done": done, "refused": refusals, "waiting": waiting}
    print_result(data, *lines, summary, as_json=as_json)
    return FAILURE if refusals or waiting else SUCCESS


async def _perform(stored: StoredRuns, verb: Verb, preview: ActionPreview) -> str:
    """Apply an action such as "cancel" to a run, as the web page does.

    Raise `ActionRefused` if the run has changed since *preview* was read.
    """
    form = {"position": preview.position}
    return await actions.perform(stored.durable, stored.engine.database, verb, preview.run, form)


def _warn_of_skipped_cleanups(previews: list[ActionPreview]) -> None:
    warnings = [each.skipped for each in previews if each.skipped]
    for warning in warnings[:_LISTED_SKIPS]:
        console.error(one_line(warning, MAX_LINE_WIDTH))
    if len(warnings) > _LISTED_SKIPS:
        console.error(f"further runs with a skipped cleanup: {len(warnings) - _LISTED_SKIPS:,}")


def _confirm() -> None:
    """Ask the operator, and raise `WrongInput` unless the answer is yes."""
    with suppress(click.Abort):  # click raises `Abort` if stdin is closed
        if click.confirm("Continue?", err=True):
            return
    raise WrongInput("nothing was done; answer y, or pass --yes")


async def _read_preview(verb: Verb, run: str, stored: StoredRuns) -> ActionPreview:
    await listed_status(stored.durable, run)  # raises the usual error if the run does not exist
    record = await read_record(stored.engine.database, run, of_any_format=verb == "cancel")
    [preview] = await actions.read_previews(stored.engine.database, verb, [record])
    return preview


async def _read_group(
    verb: Verb, run: str, stored: StoredRuns
) -> tuple[CauseGroup, list[ActionPreview]]:
    """For `--all`: find all runs that are stuck or have failed for the same cause as *run*.

    Also predict what the action *verb* would do to each run, the oldest run first.
    """
    state = (await listed_status(stored.durable, run)).state
    group = await read_cause_of(stored.engine.database, run)
    if group is None:
        raise WrongInput(f"{verb}: the run {quoted(run)} is {state}, and has no cause for --all")
    previews = await actions.read_previews(stored.engine.database, verb, group.runs[::-1])
    refusals = {each.run: each.refusal for each in previews}
    if all(refusals.values()):
        raise WrongInput(f"{verb}: {refusals[run]}")
    return group, previews


def requests(database: str, retry: int | None, discard: int | None, *, as_json: bool) -> int:
    if retry is not None and discard is not None:
        raise WrongInput("pass either --retry or --discard, and not both")
    number = retry or discard
    if number is None:
        _list_requests(database, as_json=as_json)
        return SUCCESS
    change = partial(set_aside_requests.retry if retry else set_aside_requests.discard, number)
    is_done = run_on_database(database, lambda stored: stored.engine.database.write(change))
    outcome = "retried" if retry else "discarded"
    text = f"{outcome} the request {number}"
    if not is_done:
        text = f"no request {number} is set aside"
        text += ", or another start of its run waits for a worker" if retry else ""
    print_result({outcome: int(is_done)}, text, as_json=as_json)
    return SUCCESS if is_done else FAILURE


def _list_requests(database: str, *, as_json: bool) -> None:
    read = set_aside_requests.list_all
    data: list[dict[str, object]] = []
    lines: list[str] = []
    for request in run_on_database(database, lambda stored: stored.engine.database.read(read)):
        at = utc_datetime(request.at)
        data.append({**request._asdict(), "at": at})
        what = request.call if request.name is None else quoted(request.name)
        lines.append(f"{request.number:5}  {at:%F %T}  {request.run:20}  {request.kind} {what}")
        lines.append(f"{'':5}  {request.error}")
    print_result(data, *(lines or ["no request was set aside"]), as_json=as_json)


async def refuse_living_workers(stored: StoredRuns) -> None:
    if any(each.is_living for each in await read_replicas(stored.engine.database)):
        raise WrongInput(
            "a worker of the service is alive; stop all workers, and if you have killed one, "
            "wait until its lease has expired"
        )


def disown(database: str, *, as_json: bool) -> None:

    async def forget_service(stored: StoredRuns) -> str | None:
        await refuse_living_workers(stored)
        return await stored.engine.database.write(services.disown)

    former = run_on_database(database, forget_service)
    owner = f"the service {quoted(former)}" if former else "its service"
    text = f"the database has forgotten {owner}; start its new owner next"
    print_result({"former_service": former}, text, as_json=as_json)


def prune(database: str, age: str, store: str | None, *, as_json: bool) -> None:
    seconds = seconds_in(age)
    pruned = run_on_database(database, lambda stored: stored.durable._prune(seconds), store=store)
    print_pruned(pruned, as_json=as_json)


def print_pruned(pruned: Pruned, *, records: int | None = None, as_json: bool) -> None:
    """Print what was deleted, and the run that has held something back.

    *records* is the number of deleted records of transactions, if those were pruned too.
    """
    counts = {
        "replies": pruned.replies,
        "signal keys": pruned.signal_keys,
        "actors without a state": pruned.actors,
        "unused limits": pruned.limits,
    }
    if records is not None:
        counts["records of transactions"] = records
    lines = [f"deleted runs: {pruned.runs:,}"]
    lines += [f"deleted {name}: {count:,}" for name, count in counts.items() if count]
    data: dict[str, object] = {"deleted": pruned.runs}
    data |= {f"deleted {name}".replace(" ", "_"): count for name, count in counts.items()}
    data["held_back_by"] = None
    if pruned.held is not None:
        lines.append(pruned.held.describe())
        data["held_back_by"] = pruned.held.run
    print_result(data, *lines, as_json=as_json)
