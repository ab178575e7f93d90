"""`Topics`: the part that gives a system its broker and its subscriptions."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, final

from typing_extensions import override

from effactor._arguments import check_type
from effactor.topics._broker import Broker
from effactor_interpreters.runtime.parts import Part, Reading
from effactor_interpreters.runtime.topics.subscriptions import Subscriptions

if TYPE_CHECKING:
    from effactor_interpreters.runtime.system.system import System

_LAG: Final = "effactor.group.lag"
_TOPIC: Final = "messaging.destination.name"
_GROUP: Final = "messaging.consumer.group.name"


def topics_of(system: System) -> Subscriptions:
    """Return the subscriptions of a system, which are made at their first use."""
    topics = system.parts.get(Topics)
    return topics.subscriptions or topics.connect()


@final
class Topics(Part):
    """Connects a system to its broker, and disconnects it at the shutdown.

    Attributes:
        subscriptions: None until they are needed: they take an event loop, and most systems have
            no topics.
    """

    def __init__(self, system: System, broker: Broker | None) -> None:
        hint = ""
        if isinstance(broker, type):
            hint = f"; write {broker.__name__}()"
        elif isinstance(broker, str):
            hint = "; write RedisBroker(url)"
        check_type("ActorSystem", "broker", broker, Broker | None, "a Broker", hint)
        self.subscriptions: Subscriptions | None = None
        self._system = system
        self._given_broker = broker

    def connect(self) -> Subscriptions:
        """Return the subscriptions, and make them if there are none yet."""
        self._system.bind()  # which may call this method, through `bound`
        if self.subscriptions is None:
            self.subscriptions = Subscriptions(self._system, self._given_broker)
        return self.subscriptions

    @override
    def bound(self) -> None:
        if self._given_broker is not None:
            self.connect()  # from now on other processes reach the system

    @override
    async def start(self) -> None:
        if self._given_broker is not None:
            await self.connect().broker.start()

    @override
    def closing(self) -> None:
        if self.subscriptions is not None:
            self.subscriptions.end()

    @override
    def closed(self) -> None:
        if self.subscriptions is not None:
            self.subscriptions.ended()

    @override
    async def finish(self) -> None:
        if self.subscriptions is not None:
            await self.subscriptions.finish()

    @override
    async def gauge(self, name: str) -> list[Reading]:
        if name != _LAG or self.subscriptions is None:
            return []
        readings: list[Reading] = []
        for topic, group_name in list(self.subscriptions.groups):
            group = await self.subscriptions.broker.group(topic, group_name)
            if group:
                readings.append(
                    Reading(sum(group.behind), {_TOPIC: group.topic, _GROUP: group.name})
                )
        return readings
