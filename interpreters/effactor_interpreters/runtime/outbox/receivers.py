"""`Receivers`: encodes outgoing messages and run starts as outbox entries, and delivers them.

Each entry has a `Need`: what a process must have to deliver it. A process claims only the entries
whose need it meets, so the others wait for a process that does. No process meets a need of a kind
that a later release has added. So an entry that earlier releases would misread gets a new kind.
"""

from __future__ import annotations

import json
import math
import re
import sys
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, Protocol, final

from effactor._internal.arguments import to_seconds
from effactor._internal.quoting import error_text, quoted
from effactor.actors._envelope import SendOptions
from effactor.actors._errors import AskFailed
from effactor.actors._message import is_declared
from effactor.actors._ref import ActorRef
from effactor.actors._virtual import ROOT, VirtualId, is_actor_class, kind_of
from effactor.programs._names import name_of
from effactor.topics._errors import Undecodable
from effactor.topics._topic import Topic
from effactor_interpreters.runtime.actors.finding import no_actor_error, receiver
from effactor_interpreters.runtime.actors.virtual_actors import activations_of
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.persistence.persistent_classes import is_stable
from effactor_interpreters.runtime.state.dead_letters import LATE
from effactor_interpreters.runtime.topics.subscriptions import StoredPublisher
from effactor_interpreters.runtime.topics.system_topics import topics_of
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.outbox import NewEntry
from effactor_interpreters.storage.records import record_from
from effactor_interpreters.storage.timers import NewTimer, TimerId

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from effactor.programs._program import Program
    from effactor.topics._topic import Key
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.held_sends import TimerRequest
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.state.world import World
    from effactor_interpreters.storage.outbox import OutboxEntry

_REMEMBERED_TOPICS: Final = 10_000
_STORED_OPTIONS: Final = ("id", "correlation_id", "priority", "cancellation")


class StartEncoder(Protocol):
    """Lists the programs of a `Durable`, and encodes the calls that start them."""

    def names(self) -> Collection[str]:
        """Return the names of the programs."""
        ...

    def first_call(
        self, where: str, program: object, world: World, trace: dict[str, str] | None
    ) -> Sequence[str]:
        """Encode a program call as strings, starting with the program's name.

        Raise `ValueError` if the program is not registered.
        """
        ...


class RunStarter(Protocol):
    """The interface through which the outbox starts runs on an open `Durable`."""

    @property
    def programs(self) -> StartEncoder:
        """The programs that this `Durable` can start."""
        ...

    async def start(self, run: str, encoded: list[str]) -> None:
        """Start a run, unless a run with this id exists. Return once the run is stored."""


class Need(NamedTuple):
    """The receiver that a process must be able to reach in order to deliver an entry.

    Attributes:
        kind: What `name` identifies: an actor's path, a Redis mailbox's address, a class of virtual
            actors, a topic, or a program.
        class_name: An optional hint for a process that does not know `name` yet. It is the virtual
            actor's class, that of its virtual ancestor, or a class whose module defines the topic.
        timer: For a timer, whether it rings once or periodically. Otherwise it is empty.
    """

    kind: Literal["actor", "address", "virtual", "topic", "program"]
    name: str
    class_name: str = ""
    timer: Literal["", "once", "periodic"] = ""

    @classmethod
    def of(cls, text: str) -> Need:
        """Parse a `Need` from its stored JSON form."""
        return record_from(cls, json.loads(text))

    def way_out(self) -> str:
        """Return advice that tells the user how to provide the missing actor, topic or program."""
        cls = re.split("[.:]", self.class_name)[-1] or "TheClass"
        where = " in its parent's on_started" if self.name.startswith(ROOT) else ""
        return {
            "actor": f"spawn the actor {self.name}{where}",
            "address": f"let the system reach the server of {self.name}",
            "virtual": (
                f"name the class of the virtual actors {self.name} in actors=, as in "
                f"VirtualActorRegistry(system, actors=[{cls}])"
            ),
            "topic": f"subscribe or publish to the topic {self.name}",
            "program": f"enter a Durable with the program {self.name}",
        }.get(self.kind, "start a process with the later release of effactor that has stored them")


def _virtual_ancestor(path: str) -> VirtualId | None:
    """Return the virtual actor below which an actor was spawned, if there is one."""
    parts = path.removeprefix(ROOT).split("/")
    if not path.startswith(ROOT) or not parts[2:]:
        return None
    return VirtualId.at(ROOT + "/".join(parts[:2]))


class _StoredTell(NamedTuple):
    """The body of an entry for an actor. *expires* is in seconds since 1970."""

    path: str
    message: object
    options: dict[str, Any]
    expires: float | None


class _StoredTimer(NamedTuple):
    """The body of a timer's entry. *interval* is in seconds, or None if the timer rings once."""

    path: str
    message: object
    options: dict[str, Any]
    interval: float | None


class _StoredPublish(NamedTuple):
    """The body of an entry for a topic."""

    message: object
    key: Key | None
    skipped: list[str]


class _StoredStart(NamedTuple):
    """The body of an entry that starts a run."""

    run: str
    call: list[str]


@final
class Receivers:
    """Finds the actors, topics and programs that one system can deliver entries to.

    Attributes:
        starters: The open `Durable`s.
    """

    def __init__(self, system: System) -> None:
        self.starters: list[RunStarter] = []
        self._system = system
        # For each program name, the encoder for requests to start a run of that program.
        self._encoders: dict[str, StartEncoder] = {}
        # The most recently added encoder. We pass it any program that no encoder knows, so that it
        # raises the usual `ValueError` for an unregistered program.
        self._latest_encoder: StartEncoder | None = None
        self._topics: dict[str, Topic[Any]] = {}  # topics that handlers published to, oldest first

    # ------------------------------------------------------------ making entries

    def need_of(self, cell: Cell) -> Need | None:
        """Return what a process needs to have to deliver a stored message to this actor.

        Return None if a later process would have no way to find the actor.
        """
        system = self._system
        path = cell.ref.path
        if cell.system is not system:
            return None
        if path.startswith(ROOT) and cell.parent is None:
            return self._need_of_virtual(VirtualId.at(path).kind)
        if not is_stable(path, cell.parent):
            return None
        if not path.startswith("/"):
            return Need("address", path)
        return Need("actor", path) if system.cells.get(path) is cell and cell.is_alive else None

    def _need_of_virtual(self, kind: str) -> Need:
        activations = activations_of(self._system)
        cls = activations.kinds.get(kind)
        if cls is None or activations.factories.get(cls, cls) is not cls:
            # Omit the class name, because this actor may need a custom factory. Given the name,
            # another process would instantiate the class directly and bypass the factory.
            return Need("virtual", kind)
        return Need("virtual", kind, encoding_of(self._system).values.stored_name(cls) or "")

    def tell_entry(self, need: Need, path: str, message: object, options: SendOptions) -> NewEntry:
        """Encode a message for an actor, or raise `Unencodable`."""
        message_id = options.id or self._system.world.identity()
        options = replace(options, id=message_id)
        fields = {name: getattr(options, name) for name in _STORED_OPTIONS}
        fields["headers"] = {**self._system.carrier.headers(), **options.headers}
        expires = None
        if options.time_to_live is not None:  # time spent in the outbox counts towards the limit
            expires = self._system.world.now().timestamp() + to_seconds(options.time_to_live)
        return self._entry(need, path, message_id, _StoredTell(path, message, fields, expires))

    def new_timer(self, actor: Cell, timer: TimerRequest, correlation_id: str | None) -> NewTimer:
        """Encode a timer of a persistent *actor*, or raise `Unencodable`."""
        system = self._system
        values = encoding_of(system).values_of_actors
        path = actor.ref.path
        # A spawned actor that is stopping has no need, but its timer is for its next start.
        need = self.need_of(actor) or Need("actor", path)
        if need.kind == "actor" and (ancestor := _virtual_ancestor(path)):
            need = need._replace(class_name=self._need_of_virtual(ancestor.kind).class_name)
        if timer.recurs:
            need = need._replace(timer="periodic")
            # The ticks do not belong to the trace of the request that has started them.
            stored = _StoredTimer(path, timer.message, {"headers": {}}, float(timer.seconds))
            digest = values.loose_digest([stored.interval, timer.message])
        else:
            need = need._replace(timer="once")
            options = {"headers": system.carrier.headers(), "correlation_id": correlation_id}
            stored = _StoredTimer(path, timer.message, options, None)
            digest = ""
        timer_id = TimerId.new(path, digest, system.world.identity())
        due = system.world.now().timestamp() + timer.seconds
        name = timer.name or timer_id.tick
        return NewTimer(name, due, timer_id, json.dumps(need), values.dumps(list(stored)))

    def publish_entry(
        self, sender: Cell, topic: Topic[Any], message: object, key: Key | None, skipped: list[str]
    ) -> NewEntry:
        """Encode a message for the subscribers that are not *skipped*, or raise `Unencodable`."""
        self._topics.pop(topic.name, None)
        self._topics[topic.name] = topic
        if len(self._topics) > _REMEMBERED_TOPICS:
            del self._topics[next(iter(self._topics))]
        class_name = encoding_of(self._system).values.stored_name(type(sender.actor)) or ""
        need = Need("topic", topic.name, class_name)
        entry_id = self._system.world.identity()
        publish = _StoredPublish(message, key, skipped)
        return self._entry(need, f"topic {topic.name}", entry_id, publish)

    def add_programs(self, programs: StartEncoder) -> None:
        """Register the programs of a `Durable`, which need not be open."""
        self._latest_encoder = programs
        self._encoders.update(dict.fromkeys(programs.names(), programs))

    def start_entry(self, run: str, call: Program[Any, Any, Any]) -> NewEntry | None:
        """Encode the start of a run. Return None if the system has never had a `Durable`.

        Raises:
            ValueError: If no `Durable` has the program.
        """
        name = name_of(call)
        starter = self._starter(name)
        encoder = starter.programs if starter else self._encoders.get(name, self._latest_encoder)
        if encoder is None:
            return None
        trace = self._system.carrier.headers()
        encoded = list(encoder.first_call("free_start", call, self._system.world, trace))
        start = _StoredStart(run, encoded)
        return self._entry(Need("program", encoded[0]), f"program {name}", run, start)

    def _entry(
        self, need: Need, receiver_name: str, entry_id: str, parts: Sequence[object]
    ) -> NewEntry:
        body = encoding_of(self._system).values_of_actors.dumps(list(parts))
        return NewEntry(receiver_name, json.dumps(need), entry_id, body)

    # ------------------------------------------------------------ finding receivers

    def meets(self, need: Need) -> bool:
        """Return whether this process can currently reach the receiver that *need* describes."""
        match str(need.kind):
            case "actor":
                cell = self._system.cells.get(need.name)
                return cell is not None and cell.is_alive
            case "address":
                return True
            case "virtual":
                return self._try_register_class(need)
            case "topic":
                return self._topic(need) is not None
            case "program":
                return self._starter(need.name) is not None and not self._system.closing
            case _:  # an unknown kind of receiver, stored by a newer version of effactor
                return False

    def start_virtual_ancestor(self, need: Need) -> None:
        """If a missing actor belongs to a virtual actor, start that parent, which may spawn it."""
        ancestor = _virtual_ancestor(need.name)
        if ancestor is None or self._system.closing:
            return
        if self._try_register_class(Need("virtual", ancestor.kind, need.class_name)):
            with suppress(Exception):  # if its constructor fails, we report the waiting timer
                receiver(self._system, ActorRef[Any].at(ancestor.path))

    def _try_register_class(self, need: Need) -> bool:
        activations = activations_of(self._system)
        if need.name in activations.kinds:
            return True
        cls = self._class_of(need)
        if cls is None or not is_actor_class(cls) or kind_of(cls) != need.name:
            return False
        try:
            activations.register_class("outbox", cls, cls)
        except TypeError:
            # The constructor has gained required arguments since the entry was stored.
            return False
        return True

    def _topic(self, need: Need) -> Topic[Any] | None:
        known = self._topics.get(need.name) or topics_of(self._system).subscribed_topic(need.name)
        if known is not None:
            return known
        cls = self._class_of(need)
        module = None if cls is None else sys.modules.get(cls.__module__)
        variables: list[Any] = [] if module is None else list(vars(module).values())
        for value in variables:
            if type(value) is Topic and value.name == need.name:
                self._topics[need.name] = value
        return self._topics.get(need.name)

    def _class_of(self, need: Need) -> type[Any] | None:
        if not need.class_name:
            return None
        return encoding_of(self._system).values.loaded_class(need.class_name)

    def _starter(self, program: str) -> RunStarter | None:
        return next((each for each in self.starters if program in each.programs.names()), None)

    # ------------------------------------------------------------ sending entries

    async def send(self, need: Need, body: str) -> None:
        """Deliver one entry, and raise if that fails.

        Return only once the message has been handled or stored on a server, or the run has been
        stored.
        """
        parts = encoding_of(self._system).values_of_actors.loads(body)
        if need.kind == "program":
            starter = self._starter(need.name)
            assert starter is not None  # the caller has just checked `meets(need)`
            await starter.start(*record_from(_StoredStart, parts))
        elif need.kind == "topic":
            await self._publish(need, *record_from(_StoredPublish, parts))
        else:
            await self._tell(*record_from(_StoredTell, parts))

    async def send_timer(self, entry: OutboxEntry) -> float | None:
        """Like `send`, for a timer. Return its interval in seconds, or None if it rings once."""
        parts = encoding_of(self._system).values_of_actors.loads(entry.body)
        timer = record_from(_StoredTimer, parts)
        await self._tell(timer.path, timer.message, timer.options | {"id": entry.id}, None)
        return timer.interval

    async def _publish(
        self, need: Need, message: object, key: Key | None, skipped: list[str]
    ) -> None:
        topic = self._topic(need)
        assert topic is not None  # the caller has just checked `meets(need)`
        subscriptions = topics_of(self._system)
        topic = subscriptions.with_system_codec(topic)
        stored = subscriptions.broker.publish(topic, message, key, StoredPublisher(tuple(skipped)))
        if stored is not None:
            await stored

    async def _tell(
        self, path: str, message: object, fields: dict[str, Any], expires: float | None
    ) -> None:
        system = self._system
        time_to_live = None if expires is None else expires - system.world.now().timestamp()
        if time_to_live is not None and time_to_live <= 0:
            reason = "the message waited longer than its time to live"
            system.dead_letter(message, self._full_path(path), reason, LATE)
            return
        known = {name: fields[name] for name in _STORED_OPTIONS if name in fields}
        options = SendOptions(**known, headers=fields["headers"], time_to_live=time_to_live)
        ref: ActorRef[Any] = ActorRef[Any].at(path)
        cell = receiver(system, ref)
        if cell is None:
            raise no_actor_error(system, ref, message)
        # This is the address of a mailbox on a server. The server stores the message, so a plain
        # tell is safe.
        if not path.startswith("/"):
            await cell.tell(message, options)
            return
        try:
            # Ask instead of telling. A crash would lose the mailbox, so we must keep the entry
            # until the handler has finished.
            await cell.ask_nowait(message, math.inf, options)
        except (AskFailed, StoreFailed):
            raise
        except Exception as error:
            if not is_declared(message, error):
                system.world.report_failure(cell, message, error)  # log it like any failed tell
                raise
            text = "%s has refused %s, which a persistent actor sent with tell: %s"
            system.log.warning(text, cell.full_path, quoted(message), error_text(error))

    def dead_letter(self, need: Need, body: str, reason: str) -> None:
        """Record a dead letter for an entry that we have stopped retrying."""
        message: object = None
        target = need.name
        try:
            parts = encoding_of(self._system).values_of_actors.loads(body)
        except Undecodable as error:
            parts = None
            message = error.data.decode()  # unlike the body, it has no hidden fields
        if parts is not None and need.kind in {"topic", "program"}:
            message = parts[0]
        elif parts is not None:
            path, message, *_options = parts
            target = self._full_path(path)
        self._system.dead_letter(message, target, reason)

    def _full_path(self, path: str) -> str:
        return f"/{self._system.name}{path}" if path.startswith("/") else path
