"""Topics: publish and subscribe."""

# The modules. Delivery to actors is in `runtime/topics/`, and the brokers are in `brokers/`.
#
# * `_topic`: `Topic`, its name, key and partitions; `Subscription` and `Prefix`, with the defaults
#   for attempts, pauses, the lease, and how many messages may wait for a subscriber; `route`, which
#   decides which subscriptions get a message
# * `_operations`: `free_publish`, `free_publish_gather`, `free_subscribe` and `free_unsubscribe`
# * `_consumer_group`: which member of a group gets which partition; leases; the size of a batch
# * `_broker`, `_changelog`: the interface that a broker implements; its records for tables
# * `_metadata`: timestamps and headers, and which headers are reserved
# * `_codecs`: `Codec`, which defines the types that can be sent and their names, including renamed
#   and registered types
# * `_renames`: the entries of `renames=`, and how they change the fields of an object
# * `_json`: the JSON of each type, and the declared types of signals
# * `_details`: compares a message with its decoded copy, and keeps what its JSON does not show
# * `_zones`: that detail of a `datetime` or a `time`, which is its zone and its fold
# * `_reasons`: the text that says which part of a message cannot be encoded, or would change
# * `_errors`: `Unencodable` and `Undecodable`

from effactor.topics._broker import (
    Broker,
    Group,
    MessageIterator,
    StoredDeadLetter,
)
from effactor.topics._codecs import Codec, Encoded
from effactor.topics._operations import (
    free_publish,
    free_publish_gather,
    free_subscribe,
    free_unsubscribe,
)
from effactor.topics._topic import Prefix, Subscription, Topic, route, topic

__all__ = [
    "Broker",
    "Codec",
    "Encoded",
    "Group",
    "MessageIterator",
    "Prefix",
    "StoredDeadLetter",
    "Subscription",
    "Topic",
    "free_publish",
    "free_publish_gather",
    "free_subscribe",
    "free_unsubscribe",
    "route",
    "topic",
]
