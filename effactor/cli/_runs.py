"""`effactor runs`: show and change the durable runs of a file, without becoming their owner."""

# ruff: noqa: SLF001 - the journal is no part of the public API of `Durable`
# pyright: reportPrivateUsage=false

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Callable, Iterator  # noqa: TC003
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final, get_args

import click

from effactor._fields import fields
from effactor._quoting import one_line
from effactor.cli._console import FINE, FOUND, WrongInput, document
from effactor.cli._targets import load, load_module
from effactor.errors import EffactorError
from effactor.traces import Trace, TraceRecord
from effactor_interpreters.durable.interpreter import Durable
from effactor_interpreters.durable.journal import State
from effactor_interpreters.runtime.system.actor_system import ActorSystem
from effactor_interpreters.storage.values import shown

_STATES: Final = click.Choice(get_args(State))
_FORMATS: Final = click.Choice(["text", "mermaid", "html", "json"])
_INBOX: Final = "SELECT at, kind, key, what, body FROM inbox WHERE run = ? ORDER BY n"
_UNITS: Final = {"": 1, "s": 1, "m": 60, "h": 3_600, "d": 86_400, "w": 604_800}
_Unquoted: Final = type("Text", (str,), {"__repr__": str.__str__})  # as a subject in a trace
_FILE: Final = click.Path(exists=True, dir_okay=False, path_type=Path)
_JSON: Final = click.Option(["--json", "as_json"], is_flag=True, help="Print the result as JSON.")
_OF_FILE: Final = (click.Argument(["file"], type=_FILE), _JSON)
_OF_RUN: Final = (*_OF_FILE, click.Argument(["run"], metavar="ID"))


@click.group(no_args_is_help=False)
def runs() -> None:
    """Show, signal, cancel, check and prune the durable runs in a file.

    FILE is the SQLite file of a `Durable`. The commands also work while a process owns its runs.
    Only `check` imports your code. Times are in UTC.
    """


def _using(file: Path, work: Callable[[Durable], Any], programs: Any = (), **more: Any) -> Any:
    """Await *work* with a `Durable` that is not entered."""

    async def use() -> Any:
        async with ActorSystem(renames=more.pop("renames", None)) as system:
            return await work(Durable(system, file, programs, **more))

    if not file.stat().st_size:  # opening it would make it a journal
        raise WrongInput(f"{file} is empty; name the file of a Durable")
    try:
        return asyncio.run(use())
    except (EffactorError, ImportError, LookupError, TypeError, ValueError) as error:
        raise WrongInput(str(error)) from None


def _print(data: object, *lines: str, as_json: bool) -> None:
    """Print data, or lines. These are cut, and have no control characters."""
    cut = (one_line(line, 1_000) for line in lines)
    document(json.dumps(data, default=datetime.isoformat) if as_json else "\n".join(cut))


@runs.command("list", params=[*_OF_FILE])
@click.option("--state", type=_STATES, help="List only the runs in this state.")
def list_runs(file: Path, state: State | None, *, as_json: bool) -> None:
    """List the runs, the oldest first.

    A line has the time of the last event, the state, the id and the program of a run.
    """
    found = _using(file, lambda it: it.runs(state))
    lines = [f"{s.changed:%F %T}  {s.state:9}  {s.id:20}  {s.program}" for s in found]
    _print([dict(fields(s) or ()) for s in found], *lines or ["no runs"], as_json=as_json)


@runs.command(params=[*_OF_RUN])
@click.option("--format", "form", type=_FORMATS, default="text", help="Text, a diagram, or JSON.")
def show(file: Path, run: str, form: str, *, as_json: bool) -> None:
    """Show the steps of a run, what it waits for, and why it is stuck or has failed.

    The time of a step is that of its end. Signals and cancellations that no owner has taken yet are
    `in the inbox`. The formats `mermaid` and `html` are the sequence diagrams of traces; they have
    only the beginning of a long run.
    """
    status = _using(file, lambda it: it.status(run))
    # The inbox first: a signal that the owner takes meanwhile is then in the events.
    inbox = [_entry(*row) for row in _using(file, lambda it: it._journal.read(_INBOX, run))]
    events = [_entry(*row) for row in _using(file, lambda it: it._journal.events(run))]
    notes = [f"waits for {each}" for each in status.waits]
    notes += [f"in the inbox since {each['at']:%F %T}: {each['text']}" for each in inbox]
    notes.append(f"{status.state}: {status.reason}".removesuffix(": "))
    if as_json or form in {"text", "json"}:
        lines = [f"{n:5}  {each['at']:%F %T}  {each['text']}" for n, each in enumerate(events)]
        data = dict(fields(status) or ()) | {"events": events, "inbox": inbox}
        _print(data, *lines, *notes, as_json=as_json or form == "json")
    else:
        rows = enumerate(_rows(run, events, notes), 1)
        records = tuple(TraceRecord(n, *row[:3], _Unquoted(row[3])) for n, row in rows)
        document(getattr(Trace(records), f"to_{form}")())


def _entry(at: float, kind: str, key: str, what: str, body: str) -> dict[str, Any]:
    value = "" if kind == "start" else shown(body)
    text = f"{key if kind == 'end' else what} -> {value}".removesuffix(" -> ")
    time = datetime.fromtimestamp(at, UTC)
    return {"at": time, "kind": kind, "key": key, "text": text, "value": value}


def _rows(run: str, events: list[Any], notes: list[str]) -> Iterator[tuple[Any, str, str, str]]:
    """Yield kind, source, target and subject: arrows for asks and tells, and notes for all else."""
    for _, kind, key, text, value in (each.values() for each in events):
        # A key is the verb, the path, the class and a digest; only the path may have spaces.
        if kind == "step" and (to := re.match(r"(ask|tell) (a new \S+|.+(?= \S+ \S+$)) ", key)):
            yield to[1], run, to[2], text[to.end() :].removesuffix(f" -> {value}")
            yield "failure" if re.match("failed:|died:", value) else "reply", to[2], run, value
        else:
            yield "io", run, run, text
    yield from (("io", run, run, note) for note in notes)


@runs.command(params=[*_OF_RUN])
@click.argument("name")
@click.argument("value", default="null")
def signal(file: Path, run: str, name: str, value: str, *, as_json: bool) -> None:
    """Send a signal to a run.

    VALUE is JSON; without it the run receives None. A text that begins with a letter and is not
    JSON is a string, so `yes` is `"yes"`; but Python's True, False and None are refused. Put `--`
    before a negative number. The signal is stored at once. It waits if no process owns the runs.

    \b
    effactor runs signal shop.db order-7 approved 1200
    effactor runs signal shop.db order-7 address '{"city": "Oslo"}'
    """  # noqa: D301 - \b is click's mark for lines to keep
    try:
        sent = json.loads(value)
    except ValueError:
        if not (sent := value)[:1].isalpha() or value in {"True", "False", "None"}:
            raise WrongInput(f'VALUE must be JSON, such as true or "7a", got {value!r}') from None
    _using(file, lambda it: it.signal(run, name, sent))
    _print({"id": run, "name": name, "value": sent}, f"sent {name}: {sent!r}", as_json=as_json)


@runs.command(params=[*_OF_RUN])
@click.option("--force", is_flag=True, help="End a stuck run at once, without its finalisers.")
def cancel(file: Path, run: str, *, force: bool, as_json: bool) -> None:
    """Cancel a run.

    The cancellation is stored at once, and the owner of the runs then runs the finalisers. A stuck
    run is cancelled when its code fits again, or by --force. A run that has ended stays as it is.
    """
    is_stored = _using(file, lambda it: it.cancel(run, force=force))
    state = _using(file, lambda it: it.status(run)).state
    said = f"cancellation stored; the run is {state}" if is_stored else f"already ended: {state}"
    _print({"id": run, "cancelled": is_stored, "state": state}, said, as_json=as_json)


@runs.command(params=[*_OF_FILE])
@click.argument("code", metavar="MODULE[:NAME]...", nargs=-1, required=True)
@click.option("--renames", metavar="MODULE:NAME", help="The dict for `ActorSystem(renames=)`.")
@click.option("--shared", metavar="MODULE:NAME", help="The dict for `Durable(shared=)`.")
def check(file: Path, code: tuple[str, ...], *, as_json: bool, **tables: str | None) -> int:
    """Replay the unfinished runs with new code, and perform nothing. Call it before a deploy.

    A MODULE stands for all its functions with `@program`, also imported ones. NAME is one such
    function, or a list of them.

    \b
    effactor runs check shop.db shop.orders shop.billing:PROGRAMS --shared shop.app:CLIENTS

    Exit status 1 means that a run would be stuck.
    """  # noqa: D301 - \b is click's mark for lines to keep
    programs = [each for target in code for each in _programs(target)]
    options = {name: load(target) for name, target in tables.items() if target}
    stuck = _using(file, Durable.check, programs, **options)
    data = [{"id": run, "reason": error.reason} for run, error in stuck.items()]
    _print(data, *map(str, stuck.values() or ["no run would be stuck"]), as_json=as_json)
    return FOUND if stuck else FINE


def _programs(target: str) -> Any:
    if ":" in target:
        return found if type(found := load(target)) in {list, tuple, set} else [found]
    # Not hasattr: mocks and proxies have every attribute.
    return [it for it in vars(load_module(target)).values() if "__effactor_program__" in dir(it)]


@runs.command(params=[*_OF_FILE])
@click.option("--older-than", "age", metavar="AGE", required=True, help="Such as 90, 12h or 30d.")
@click.option("--store", metavar="STORE", help="The file or URL of persistent actors, if not FILE.")
def prune(file: Path, age: str, store: str | None, *, as_json: bool) -> None:
    """Delete old runs that have ended, and old replies of persistent actors.

    AGE is a number of seconds, or has one of the units s, m (minutes), h, d and w. The id of a
    deleted run can be used again, and then has its effects again.
    """
    if not (given := re.fullmatch(r"(\d+(?:\.\d+)?) ?([smhdw]?)", age)):
        raise WrongInput(f"--older-than must be seconds, or such as 15m, 12h or 30d, got {age!r}")
    if store and not re.search(r"\w\w:|=", store):  # the error would show the password of a URL
        _FILE.convert(store, None, None)
    count = _using(file, lambda it: it.prune(float(given[1]) * _UNITS[given[2]]), store=store)
    _print({"deleted": count}, f"deleted runs: {count:,}", as_json=as_json)
