"""`ActorPages`: the search for persistent actors, one actor, and the messages that were set aside.

Invariants:

* No page costs more because the store has more actors. The exception is the search for the
  messages to one actor, which checks the whole outbox.
* A form retries or discards only the rows that it has listed, and only while they are set aside.
  Each change is logged, with its user.
"""

import secrets
from functools import partial
from typing import Final, Literal, NamedTuple, TypeAlias, final, get_args

from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from effactor._internal.quoting import quoted
from effactor.actors._virtual import ROOT, VirtualId
from effactor_interpreters.durable.pages.queries import PAGE_SIZE
from effactor_interpreters.durable.pages.site import (
    LARGEST_NUMBER,
    LOG,
    Form,
    PostedForms,
    Site,
    error_page,
)
from effactor_interpreters.storage import actor_queries
from effactor_interpreters.storage.actor_queries import ListedActor, WaitingMessages
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.outbox.entries import ListedEntry
from effactor_interpreters.storage.transactions import Transaction, as_key

_MessageVerb: TypeAlias = Literal["retry", "discard"]  # noqa: UP040
_MESSAGE_VERBS: Final[tuple[_MessageVerb, ...]] = get_args(_MessageVerb)

_LISTED_ENTRIES: Final = 100  # how many timers or messages one list shows
_MOST_CONFIRMED: Final = 1_000  # how many messages one form retries or discards


class _Found(NamedTuple):
    """A result of the search. *is_exact* means that the user has typed its whole id."""

    kind: str
    actor: ListedActor
    is_exact: bool


class _Outcome(NamedTuple):
    """How many messages a form has listed, and how many it has retried or discarded."""

    listed: int
    changed: int


@final
class ActorPages:
    """The routes about persistent actors."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._forms = PostedForms[_Outcome]()

    def routes(self) -> list[Route]:
        return [
            self._site.view("/actors", self._search),
            self._site.view("/actor", self._actor),
            self._site.view("/set-aside", self._set_aside),
            self._site.view("/message", self._message),
            *(self._site.form(f"/{verb}", partial(self._act, verb)) for verb in _MESSAGE_VERBS),
        ]

    @property
    def _database(self) -> Database:
        store = self._site.durable._store
        return self._site.database if store is None else store.database

    async def count_set_aside(self) -> int:
        return await actor_queries.count_set_aside(self._database)

    async def count_waiting(self) -> WaitingMessages:
        return await actor_queries.count_waiting(self._database, self._site.engine.now())

    async def _allowed_verbs(self, request: Request) -> list[_MessageVerb]:
        return [verb for verb in _MESSAGE_VERBS if await self._site.user(request, verb)]

    # ------------------------------------------------------------ actors

    async def _search(self, request: Request) -> Response:
        given = request.query_params
        text = given.get("id", "").strip()
        chosen = given.get("name", "")
        kinds = await actor_queries.read_kinds(self._database)
        searched = [chosen] if chosen else kinds
        is_first_page = "after" not in given
        last_kind = given.get("after_name", "")
        found = await self._find(searched, text, last_kind, given.get("after", ""))
        unlisted: list[_Found] = []
        if is_first_page:
            unlisted = await self._find_held_without_state(searched, text)
            if text:
                unlisted += await self._find_by_name(searched, chosen, text, unlisted + found)
            if len(only := unlisted + found) == 1 and only[0].is_exact:
                return await self._page_of(request, only[0].kind, only[0].actor.id_to_find)
        return await self._site.page(
            "actors",
            kinds=kinds,
            chosen=chosen,
            text=text,
            found=found[:PAGE_SIZE],
            unlisted=unlisted[:PAGE_SIZE],
            has_more=len(found) > PAGE_SIZE,
            set_aside=await self.count_set_aside(),
            waiting=await self.count_waiting(),
        )

    async def _find(self, kinds: list[str], text: str, last_kind: str, after: str) -> list[_Found]:
        """Read the page that follows the actor *after* of *last_kind*, and one more actor."""
        now = self._site.engine.now()
        found: list[_Found] = []
        for kind in kinds:
            room = PAGE_SIZE + 1 - len(found)
            if kind < last_kind or room == 0:
                continue
            prefix = _prefix_of_id(kind, text)
            start = after if kind == last_kind else ""
            actors = await actor_queries.read_actors(self._database, kind, prefix, start, now, room)
            found += [_Found(kind, actor, actor.id == prefix) for actor in actors]
        return found

    async def _find_held_without_state(self, kinds: list[str], text: str) -> list[_Found]:
        now = self._site.engine.now()
        by_name: dict[str, _Found] = {}  # a row that does not show its kind is found for each kind
        for kind in kinds:
            prefix = _prefix_of_id(kind, text)
            held = await actor_queries.read_held_without_state(self._database, kind, prefix, now)
            by_name |= {each.name: _Found(kind, each, each.id == prefix) for each in held.actors}
        return list(by_name.values())

    async def _find_by_name(
        self, kinds: list[str], chosen: str, text: str, known: list[_Found]
    ) -> list[_Found]:
        """Find the actors that the index of stored states does not have under the beginning *text*.

        They have no state, or *text* is their path, or their key is a digest of their id.
        """
        database = self._database
        now = self._site.engine.now()
        bare_id = text.removeprefix("/")  # the path of a spawned actor begins with a slash
        name = text.removeprefix(ROOT)
        kind, _, actor_id = name.partition("/")
        named = [VirtualId(kind, actor_id), actor_queries.actor_named(name)] if actor_id else []
        named += await actor_queries.find_without_state(database, bare_id, PAGE_SIZE)
        if as_key(bare_id) != text:
            named += [VirtualId(kind, bare_id) for kind in kinds]
        receivers = [
            each
            for each in await actor_queries.read_receivers_of_set_aside(database)
            if each in named or each.id.startswith(_prefix_of_id(each.kind, text))
        ][:PAGE_SIZE]

        seen = {VirtualId(each.kind, each.actor.id) for each in known}
        by_name: dict[str, _Found] = {}
        for each in dict.fromkeys(named + receivers):
            if each in seen or chosen not in {"", each.kind}:
                continue
            actor = await actor_queries.find_actor(database, *each, now)
            if actor is None and each in receivers:
                actor = actor_queries.without_row(*each)
            prefix = _prefix_of_id(each.kind, text)
            if actor is not None and not (actor.has_state and actor.key.startswith(prefix)):
                by_name[actor.name] = _Found(each.kind, actor, each in named or each.id == prefix)
        return list(by_name.values())

    async def _actor(self, request: Request) -> Response:
        given = request.query_params
        return await self._page_of(request, given.get("name", ""), given.get("id", ""))

    async def _page_of(self, request: Request, kind: str, actor_id: str) -> Response:
        database = self._database
        now = self._site.engine.now()
        limit = _LISTED_ENTRIES + 1
        stored = await actor_queries.find_actor(database, kind, actor_id, now)
        actor = stored or actor_queries.without_row(kind, actor_id)
        timers = await actor_queries.read_timers(database, actor, now, limit)
        sent = await actor_queries.read_messages_from(database, actor, now, limit)
        addressed = await actor_queries.read_messages_to(database, kind, actor, now, limit)
        if not (stored or timers or sent or addressed):
            return error_page(
                404,
                f"the actor {kind}/{actor_id} is unknown: the database has no state, timer or "
                "message of it; it is not persistent, has never had a message, or was deleted",
            )
        return await self._site.page(
            "actor",
            kind=kind,
            actor=actor,
            timers=timers,
            sent=sent,
            addressed=addressed,
            listed=_LISTED_ENTRIES,
            verbs=await self._allowed_verbs(request),
            shows_all="open" in request.query_params,
        )

    # ------------------------------------------------------------ messages that were set aside

    async def _set_aside(self, request: Request) -> Response:
        now = self._site.engine.now()
        return await self._site.page(
            "set_aside",
            count=await self.count_set_aside(),
            waiting=await self.count_waiting(),
            entries=await actor_queries.read_set_aside(self._database, now, _LISTED_ENTRIES),
            verbs=await self._allowed_verbs(request),
        )

    async def _message(self, request: Request) -> Response:
        entries = await self._read_addressed(request)
        if not entries:
            return error_page(404, "this message has been delivered or discarded")
        verbs = await self._allowed_verbs(request)
        return await self._site.page("message", entries=entries[:_LISTED_ENTRIES], verbs=verbs)

    async def _act(self, verb: _MessageVerb, request: Request) -> Response:
        user = await self._site.require(request, verb)
        if request.method != "POST":
            return await self._site.page(
                "confirm_messages",
                verb=verb,
                entries=await self._read_to_confirm(request),
                most=_MOST_CONFIRMED,
                # A message that is set aside again looks as before, but its form is no repetition.
                nonce=secrets.token_hex(8),
            )
        act = partial(self._perform, user, verb)
        outcome, is_repetition = await self._forms.act_once(request, user, act)
        return await self._site.page(
            "messages_changed",
            verb=verb,
            outcome=outcome,
            is_repetition=is_repetition,
            waiting=await self.count_waiting(),
        )

    async def _read_addressed(self, request: Request) -> list[ListedEntry]:
        """Read the entries with the id in the address. If that names a row, read only that one."""
        database = self._database
        now = self._site.engine.now()
        message = request.query_params.get("message", "")
        row = request.query_params.get("row", "")
        entries = await database.read(lambda: _with_ids([message], database.now(now)))
        return [entry for entry in entries if row in {"", entry.row_digest}]

    async def _read_to_confirm(self, request: Request) -> list[ListedEntry]:
        """Read the set-aside entries that the address names, or else the oldest ones."""
        if not request.query_params.keys() & {"message", "row"}:
            now = self._site.engine.now()
            return await actor_queries.read_set_aside(self._database, now, _MOST_CONFIRMED)
        return [entry for entry in await self._read_addressed(request) if _needs_operator(entry)]

    async def _perform(self, user: str, verb: _MessageVerb, form: Form) -> _Outcome:
        ids = {row: message for row, message in form if row != "nonce"}
        database = self._database
        now = self._site.engine.now()
        changed = await database.write(lambda: _change(verb, ids, database.now(now)))
        for message in ids.values():
            LOG.warning("%s has asked to %s the message %s", quoted(user), verb, quoted(message))
        return _Outcome(len(ids), changed)


def _prefix_of_id(kind: str, text: str) -> str:
    """Return the part of a search that concerns the id. It may begin with the actor's kind."""
    return text.removeprefix(f"{ROOT}{kind}/").removeprefix(f"{kind}/")


def _needs_operator(entry: ListedEntry) -> bool:
    return entry.state in {"set_aside", "damaged"}


def _with_ids(ids: list[str], now: float) -> Transaction[list[ListedEntry]]:
    return outbox.list_entries(LARGEST_NUMBER, now, outbox.with_ids(ids))


def _change(verb: _MessageVerb, ids: dict[str, str], now: float) -> Transaction[int]:
    """Retry or discard the rows that are still set aside. *ids* maps their digests to their ids."""
    entries = yield from _with_ids(list(ids.values()), now)
    chosen = [entry for entry in entries if entry.row_digest in ids and _needs_operator(entry)]
    if not chosen:  # `outbox.retry` would take that for all messages
        return 0
    chosen_ids = [entry.id for entry in chosen]
    rows = [entry.row for entry in chosen]
    if verb == "retry":
        return (yield from outbox.retry(chosen_ids, now, rows))
    return (yield from outbox.discard(chosen_ids, rows))
