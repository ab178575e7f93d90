"""`FaustSwitch`: decides where the agents of an app begin, if Faust has run that app before.

Faust has one consumer group, which is named like the app. We have a group for each agent. The app's
first start writes one record, a `SwitchPoint`, to the topic `APP-from-faust`. A group that has no
offset for a partition takes its starting offset from that record.

- A start is the first if there is no such record, and no agent's group has offsets.
- A start that is refused writes nothing. We never change Faust's group or its topics.
- The record is stored before any agent joins its group. So after a crash, either all agents have
  their starting offsets, or none has.
- The record names the agents, so an agent that is added later begins as any new agent does.
- The record is used only while Faust's group has offsets. If Faust has run again, and our groups
  have no offsets, the next start is a first start again.

Rejected: copying Faust's offsets to each group. After a crash between two groups, the second would
look like an agent that was added later. A slow worker could set back a group that has already
worked. And the topics of `through` are not known before the agent runs.

Faust's names for groups and topics come from `_prepare_id`, `_prepare_channel` and `group_by` in:
https://github.com/faust-streaming/faust/blob/v0.15.3/faust/types/settings/settings.py
https://github.com/faust-streaming/faust/blob/v0.15.3/faust/agents/agent.py
https://github.com/faust-streaming/faust/blob/v0.15.3/faust/streams.py
"""

import asyncio
import re
from collections.abc import AsyncGenerator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from time import monotonic
from typing import TYPE_CHECKING, Final, final

import msgspec

from effactor._internal.context_managers import asynccontextmanager
from effactor.topics._broker import StartingAgent
from effactor.topics._metadata import NO_METADATA
from effactor.topics._topic import topic
from effactor_interpreters.brokers.kafka.errors import log
from effactor_interpreters.brokers.kafka.poll_and_commit import TOPIC_IN_CLIENT_ID
from effactor_interpreters.brokers.kafka.scan import TopicScan

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.committed_offsets import Offsets
    from effactor_interpreters.brokers.kafka.connection import Connection
    from effactor_interpreters.brokers.kafka.records import KafkaRecord

_KEY: Final = "switch-point/1"  # the number is the format of the record
_HOW_TO_DRAIN: Final = (
    "pause the producers, let Faust run until its group has no lag, stop all its workers with "
    "SIGTERM, and start this app again"
)


@dataclass(frozen=True)
class TopicAtSwitch:
    """A topic's id, Faust's offsets in it, and the ends of its partitions, at the first start."""

    id: str
    committed: dict[int, int]
    ends: dict[int, int]


@dataclass(frozen=True)
class SwitchPoint:
    """The stored decision of an app's first start.

    Attributes:
        topics: The topics that Faust or an agent reads, by name.
        without_tables: The groups that continue at Faust's offsets.
        with_tables: The other groups.
        recounts: Whether those count again from the oldest record. Otherwise they continue
            at Faust's offsets too.
    """

    topics: dict[str, TopicAtSwitch]
    without_tables: list[str]
    with_tables: list[str]
    recounts: bool

    @property
    def committed(self) -> Offsets:
        """Faust's offsets at the first start."""
        return {name: each.committed for name, each in self.topics.items() if each.committed}


@final
class FaustSwitch:
    """The switch of one app, as one process sees it.

    Attributes:
        forwarded: Each group with a topic to which it forwards its own events. That topic has
            Faust's copies of those events, so a group that counts again begins at its end.
    """

    def __init__(self, connection: Connection, app_id: str) -> None:
        self.forwarded: Final[set[tuple[str, str]]] = set()
        self._connection = connection
        self._admin = connection.admin
        self._offsets = connection.committed_offsets
        self._app_id = app_id  # also the name of Faust's group
        self._where = f"App({app_id!r})"
        self._topic = replace(topic(f"{app_id}-from-faust", str, compact=True), external=True)
        self._point: SwitchPoint | None = None

    @asynccontextmanager
    async def starting(self, agents: Sequence[StartingAgent]) -> AsyncGenerator[None]:
        """Check that the app may start, and store where it begins unless the block raises."""
        point = await self._decide_despite_failover(agents) if agents else None
        yield
        self._point = None if point is None else await self._store(point)

    async def faust_groups(self) -> list[str]:
        """Return the groups that have the app's id as their name, with any `version=` of Faust."""
        pattern = re.compile(rf"{re.escape(self._app_id)}(-v\d+)?")
        return [name for name in await self._admin.list_groups() if pattern.fullmatch(name)]

    # ------------------------------------------------------------ where a group begins

    def includes(self, group: str) -> bool:
        """Return whether *group* belongs to an agent that has moved from Faust."""
        point = self._point
        return point is not None and (group in point.without_tables or group in point.with_tables)

    async def starts(self, group: str, name: str, topic_id: str) -> dict[int, int]:
        """Return where *group* begins in a topic. Other partitions begin at their oldest record."""
        point = self._point
        assert point is not None
        found = point.topics.get(name)
        if found is None or found.id != topic_id:
            return {}
        if group in point.without_tables or not point.recounts:
            starts = found.committed
            how = f"continues at the offsets of Faust's group {self._app_id}, {starts}"
            if missing := sorted(found.ends.keys() - starts.keys()):
                how += f"; Faust has none for the partitions {missing}, so these are read in full"
        elif (group, name) not in self.forwarded:
            starts = {}
            how = "counts again from the oldest record, and repeats its sends and calls"
        else:
            starts = found.ends
            how = "begins at the end, because it forwards the events of Faust's copies again"
        if not await self._offsets.committed(group, name):
            log.warning("in the topic %s, the group %s %s", name, group, how)
        return starts

    # ------------------------------------------------------------ deciding, which writes nothing

    async def _decide_despite_failover(self, agents: Sequence[StartingAgent]) -> SwitchPoint | None:
        """Retry while groups have no coordinator, as in a new cluster or after a server's crash."""
        deadline = monotonic() + self._connection.settings.abort_timeout
        while monotonic() < deadline:
            try:
                return await self._decide(agents)
            except ConnectionError as error:
                log.info("%s; trying again", error)
            await asyncio.sleep(0.5)
        return await self._decide(agents)

    async def _decide(self, agents: Sequence[StartingAgent]) -> SwitchPoint | None:
        # Another worker stores the record, and then commits offsets. We read in the opposite order,
        # so that we cannot see its offsets and miss its record.
        has_run = await self._has_offsets(agents)
        stored = await self._read()
        if stored is None:
            return None if has_run else await self._decide_first_start(agents)
        if not await self._confirm_stopped():
            return stored
        current: Offsets = {}
        for name in stored.topics:
            with suppress(PermissionError):  # the app no longer needs rights for Faust's topics
                current[name] = await self._offsets.committed(self._app_id, name)
        if not any(current.values()):
            return None
        if all(current[name].items() <= stored.topics[name].committed.items() for name in current):
            return stored
        if not has_run:
            return await self._decide_first_start(agents)
        log.warning(
            "%s: Faust has run again since the switch; the agents continue at their own offsets, "
            "so both handle the events of that time",
            self._where,
        )
        return stored

    async def _has_offsets(self, agents: Sequence[StartingAgent]) -> bool:
        for agent in agents:
            for name in agent.topics:
                with suppress(PermissionError):  # the agent's group reports the missing right
                    if await self._offsets.committed(agent.group, name):
                        return True
        return False

    async def _decide_first_start(self, agents: Sequence[StartingAgent]) -> SwitchPoint | None:
        inputs = {name for agent in agents for name in agent.topics}
        groups = await self.faust_groups()
        own = {self._app_id, *(agent.group for agent in agents)}
        await self._refuse_versions([group for group in groups if group not in own], inputs)
        # Faust's workers commit when they stop, so we read the offsets after this check.
        if not await self._confirm_stopped() or self._app_id not in groups:
            return None
        committed = (await self._offsets.of_groups([self._app_id], None))[self._app_id]
        if not committed:
            return None
        for name in await self._internal_topics(agents, inputs, committed):
            if name not in inputs:
                await self._refuse_unhandled(name, committed.get(name, {}))
        owners = [agent for agent in agents if agent.has_tables]
        self._require_choice(owners)
        topics: dict[str, TopicAtSwitch] = {}
        for name in sorted({*inputs, *committed}):
            with suppress(LookupError):  # the app will create this topic
                layout = await self._admin.describe(name)
                ends = await self._admin.offsets(name)
                topics[name] = TopicAtSwitch(layout.id, committed.get(name, {}), ends)
        return SwitchPoint(
            topics,
            without_tables=[agent.group for agent in agents if not agent.has_tables],
            with_tables=[agent.group for agent in owners],
            recounts=self._connection.settings.start == "earliest",
        )

    async def _refuse_versions(self, groups: list[str], inputs: set[str]) -> None:
        newest_first = sorted(groups, key=lambda group: -int(group.rpartition("-v")[2]))
        for group in newest_first:
            for name in sorted(inputs):
                if await self._offsets.committed(group, name):
                    raise ValueError(
                        f"{self._where}: the group {group!r} has read {name!r}, and Faust gives "
                        f"that name to this app if it has version=; write App({group!r}) to "
                        "continue where Faust has stopped, or delete that group if it is obsolete"
                    )

    async def _confirm_stopped(self) -> bool:
        """Raise if Faust's workers are running. Return False if we may not look at their group."""
        try:
            members = await self._admin.members(self._app_id)
        except PermissionError as error:
            log.warning(
                "%s; if Faust has run this app, its agents may repeat what Faust has handled", error
            )
            return False
        hosts = [it.host.lstrip("/") for it in members if TOPIC_IN_CLIENT_ID not in it.client_id]
        if hosts:
            raise RuntimeError(
                f"{self._where}: workers of Faust are still running in the group {self._app_id!r}, "
                f"on {', '.join(sorted(set(hosts)))}, so events would be handled twice. To drain "
                f"them, {_HOW_TO_DRAIN}. A killed worker counts until its session times out"
            )
        return True

    async def _internal_topics(
        self, agents: Sequence[StartingAgent], inputs: set[str], committed: Offsets
    ) -> list[str]:
        """Return the topics that Faust has made for `group_by`, and for agents without a topic.

        Faust has no offsets in a topic of which it has handled nothing, so we also search by name.
        """
        # Faust names the topic of an agent as we name the agent's group.
        own_topics = [agent.group for agent in agents if f"{agent.group}.events" in agent.topics]
        sources = [f"{agent.name}-{name}" for agent in agents for name in agent.topics]
        prefixes = tuple(f"{source}-" for source in [*own_topics, *sources])
        found: list[str] = []
        for name in sorted(await self._connection.tasks.in_thread(self._admin.list_topics)):
            is_of_app = name in committed or name.startswith(prefixes)
            if name in own_topics or (is_of_app and name.endswith("-repartition")):
                found.append(name)
            elif name.endswith("-repartition") and any(f"{each}-" in name for each in inputs):
                log.warning(
                    "%s: the topic %s seems to belong to another app of Faust; if it belongs to an "
                    "agent that was renamed, its events stay unhandled",
                    self._where,
                    name,
                )
        return found

    async def _refuse_unhandled(self, name: str, committed: dict[int, int]) -> None:
        # We read the records, because the lag also counts the markers of Faust's transactions.
        unhandled: set[int] = set()

        def receive(partition: int, records: list[KafkaRecord]) -> bool:
            if records:
                unhandled.add(partition)
            return not records

        firsts = await self._admin.offsets(name, "earliest")
        starts = {number: max(first, committed.get(number, 0)) for number, first in firsts.items()}
        ends = await self._admin.offsets(name)
        await TopicScan(self._connection, name, starts, ends, receive).run()
        if unhandled:
            raise RuntimeError(
                f"{self._where}: Faust's group {self._app_id!r} has unhandled events in the "
                f"partitions {sorted(unhandled)} of {name!r}, which only Faust reads. To drain "
                f"that topic, {_HOW_TO_DRAIN}. To drop those events, delete the topic"
            )

    def _require_choice(self, owners: Sequence[StartingAgent]) -> None:
        if owners and self._connection.settings.start is None:
            names = ", ".join(repr(agent.name) for agent in owners)
            raise ValueError(
                f"{self._where}: Faust has run this app in the group {self._app_id!r}, and its "
                f"tables cannot be taken over, so choose where the agents with tables ({names}) "
                'begin. With broker=KafkaBroker(url, start="earliest"), they count again from the '
                "oldest record, which repeats their calls and sends, also to other agents. With "
                'start="now", they begin with empty tables where Faust has stopped; remove that '
                "option afterwards. Agents without a table continue at Faust's offsets either way"
            )

    # ------------------------------------------------------------ the stored record

    async def _read(self) -> SwitchPoint | None:
        try:
            await self._admin.describe(self._topic.name)  # `latest` would create the topic
        except LookupError, PermissionError:
            return None
        found = (await self._connection.latest(self._topic)).get(_KEY)
        if found is None:
            return None
        return msgspec.json.decode(self._topic._decode(found), type=SwitchPoint)

    async def _store(self, point: SwitchPoint) -> SwitchPoint:
        """Store *point*, unless a worker has stored this switch already. Return the valid point.

        Two workers may both find no record, and both write. Then each has looked up its offsets
        before either has started, so neither record skips an event that was sent after a start.
        """
        stored = await self._read()
        if stored is not None and stored.committed == point.committed:
            return stored
        text = msgspec.json.encode(point).decode()
        record = self._connection.prepare(self._topic, text, _KEY, None, None, NO_METADATA)
        await self._connection.publisher.publish(record)
        return point
