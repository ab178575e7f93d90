"""Brokers, which carry the messages of topics: in memory, or on Kafka."""

from typing import TYPE_CHECKING

from effactor._internal.lazy import public_names

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.broker import KafkaBroker
    from effactor_interpreters.brokers.memory import MemoryBroker

__all__ = ["KafkaBroker", "MemoryBroker"]

# Maps each name to its module, which is imported on first use to keep this import fast.
_LAZY_NAMES = {
    "KafkaBroker": "effactor_interpreters.brokers.kafka.broker",
    "MemoryBroker": "effactor_interpreters.brokers.memory",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _LAZY_NAMES)
