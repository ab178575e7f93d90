"""The work of `effactor actors`: show the persistent actors of a store, without the user's code."""

import shlex
import time
from functools import partial
from operator import attrgetter
from typing import Final, NamedTuple

from effactor._internal.quoting import printable, quoted
from effactor.cli import _console as console
from effactor.cli._actor_stores import run_on_store
from effactor.cli._console import MAX_LINE_WIDTH, WrongInput, print_result
from effactor.cli._outbox import lines_of_entry, time_of_entry
from effactor.cli._targets import suggest
from effactor_interpreters.storage import actor_queries
from effactor_interpreters.storage.actor_queries import ListedActor, ListedLease, ListedTimer
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.outbox.entries import ListedEntry
from effactor_interpreters.storage.transactions import as_key
from effactor_interpreters.storage.values import shown

_PAGE_SIZE: Final = 100  # of actors, and of each list of one actor's timers and messages


class _Page(NamedTuple):
    """Up to `_PAGE_SIZE` actors and the first of the next page, and a note for stderr or ""."""

    actors: list[ListedActor]
    note: str = ""


def list_actors(
    store: str, kind: str | None, *, prefix: str, after: str, held: bool, as_json: bool
) -> None:
    if kind is None:
        if prefix or after or held:
            raise WrongInput("--prefix, --after and --held need a KIND; name it after STORE")
        kinds = run_on_store(store, actor_queries.read_kinds)
        print_result(kinds, *(kinds or ["no actors"]), as_json=as_json)
        return
    read = _read_held if held else _read_page
    found, note = run_on_store(store, partial(read, kind, prefix, as_key(after)))
    page = found[:_PAGE_SIZE]
    data = [_data_of_actor(kind, actor) for actor in page]
    print_result(data, *([_line_of_actor(each) for each in page] or ["no actors"]), as_json=as_json)
    if note:
        console.error(note)
    if len(found) > _PAGE_SIZE:
        console.error(f"more actors follow; add --after {shlex.quote(page[-1].id)}, or --prefix")


async def _read_page(kind: str, prefix: str, after: str, database: Database) -> _Page:
    now = time.time()
    # An actor may store its first state between these reads. We then get it twice, and not never.
    new = await actor_queries.read_held_without_state(database, kind, prefix, now)
    stored = await actor_queries.read_actors(database, kind, prefix, after, now, _PAGE_SIZE + 1)
    by_name = {actor.name: actor for actor in (*new.actors, *stored) if actor.key > after}
    found = sorted(by_name.values(), key=attrgetter("key"))
    if not new.is_complete:
        return _Page(found, "actors in their first handler may be missing; --held finds them all")
    return _Page(found, "" if found else await _note_on_kind(kind, database))


async def _read_held(kind: str, prefix: str, after: str, database: Database) -> _Page:
    now = time.time()
    found = await actor_queries.read_held(database, kind, prefix, after, now, _PAGE_SIZE + 1)
    return _Page(found, "" if found else await _note_on_kind(kind, database))


async def _note_on_kind(kind: str, database: Database) -> str:
    """Return "" if the store has actors of this kind, and otherwise a sentence that says so."""
    kinds = await actor_queries.read_kinds(database)
    if kind in kinds:
        return ""
    advice = suggest(kind[:MAX_LINE_WIDTH], kinds) or "; `effactor actors list` lists its kinds"
    return f"the store has no actors of the kind {quoted(kind)}{advice}"


def _line_of_actor(actor: ListedActor) -> str:
    line = f"{actor.id:20}  {_text_of_lease(actor.lease)}"
    return line if actor.has_state else f"{line}; no state yet"


def _text_of_lease(lease: ListedLease | None) -> str:
    if lease is None:
        return "free"
    if lease.seconds_left > 0:
        return f"held by {lease.process}, whose lease lasts {lease.seconds_left:,.1f} s more"
    return f"held by {lease.process}, whose lease expired {abs(lease.seconds_left):,.1f} s ago"


def _data_of_actor(kind: str, actor: ListedActor) -> dict[str, object]:
    lease = None if actor.lease is None else actor.lease._asdict()
    return {"kind": kind, "id": actor.id, "has_state": actor.has_state, "lease": lease}


class _Details(NamedTuple):
    """The data that `effactor actors show` displays. Each list may have one item beyond a page."""

    actor: ListedActor
    timers: list[ListedTimer]
    messages_from: list[ListedEntry]
    messages_to: list[ListedEntry]


def show(store: str, kind: str, actor_id: str, *, as_json: bool) -> None:
    details = run_on_store(store, partial(_read_details, kind, actor_id))
    actor = details.actor
    state = None if actor.state is None else shown(actor.state)
    timers = details.timers[:_PAGE_SIZE]
    sent = details.messages_from[:_PAGE_SIZE]
    awaited = details.messages_to[:_PAGE_SIZE]
    if as_json:
        data = _data_of_actor(kind, actor)
        data["state"] = state
        data["timers"] = [_data_of_timer(timer) for timer in timers]
        data["messages_from"] = [_data_of_entry(entry) for entry in sent]
        data["messages_to"] = [_data_of_entry(entry) for entry in awaited]
        print_result(data, as_json=True)
    else:
        console.document(printable(f"state: {state or 'none is stored'}"))  # however long it is
        print_result(
            None,
            f"lease: {_text_of_lease(actor.lease)}",
            *_section("timers", [timer.entry for timer in timers]),
            *_section("undelivered messages from it", sent),
            *_section("undelivered messages to it", awaited),
            as_json=False,
        )
    longest = max(len(details.timers), len(details.messages_from), len(details.messages_to))
    if longest > _PAGE_SIZE:
        console.error("more timers or messages follow; `effactor outbox list` has them all")


async def _read_details(kind: str, actor_id: str, database: Database) -> _Details:
    now = time.time()
    limit = _PAGE_SIZE + 1
    actor = await actor_queries.read_actor(database, kind, actor_id, now)
    timers = await actor_queries.read_timers(database, actor, now, limit)
    sent = await actor_queries.read_messages_from(database, actor, now, limit)
    awaited = await actor_queries.read_messages_to(database, kind, actor, now, limit)
    if actor.has_state or actor.lease or timers or sent or awaited:
        return _Details(actor, timers, sent, awaited)
    raise WrongInput(
        await _note_on_kind(kind, database)
        or f"the store has nothing of the actor {quoted(actor_id)} of the kind {quoted(kind)}; "
        "`effactor actors list` with that kind lists the ids"
    )


def _section(heading: str, entries: list[ListedEntry]) -> list[str]:
    if not entries:
        return [f"{heading}: none"]
    lines = [f"{heading}:"]
    for entry in entries:
        first_line, *error = lines_of_entry(entry)
        message = _message_of(entry)
        lines.append(f"  {first_line}")
        if message is not None:
            lines.append(f"      {message}")
        lines += [f"  {line}" for line in error]
    return lines


def _message_of(entry: ListedEntry) -> str | None:
    message = actor_queries.message_in(entry)
    return None if message is None else shown(message)


def _data_of_entry(entry: ListedEntry) -> dict[str, object]:
    data: dict[str, object] = entry.as_data()
    data |= {"at": time_of_entry(entry), "message": _message_of(entry)}
    del data["body"]  # it has the hidden fields
    return data


def _data_of_timer(timer: ListedTimer) -> dict[str, object]:
    return {"name": timer.name, "recurs": timer.recurs, **_data_of_entry(timer.entry)}
