"""A mailbox, and a registry of virtual actors, that keep their data on Redis."""

from typing import TYPE_CHECKING

from effactor._internal.lazy import public_names

if TYPE_CHECKING:
    from effactor_interpreters.redis.mailbox import RedisMailbox
    from effactor_interpreters.redis.registry_store import RedisRegistryStore

__all__ = ["RedisMailbox", "RedisRegistryStore"]

# Maps each name to its module, which is imported on first use to keep this import fast.
_LAZY_NAMES = {
    "RedisMailbox": "effactor_interpreters.redis.mailbox",
    "RedisRegistryStore": "effactor_interpreters.redis.registry_store",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _LAZY_NAMES)
