"""Brokers, which carry published messages.

Each broker is a public `Broker` with an internal `BrokerBackend`, which does the work.

* `memory`: `MemoryBroker`, the default broker; stores messages for consumer groups and handles full
  topics
* `memory_changelog`: the changelog of a table in that broker
* `kafka`: `KafkaBroker`

Does not belong here: who receives a message within an actor system (that is in `runtime.topics`);
which member of a consumer group gets which partition (that is in `effactor.topics`).
"""
