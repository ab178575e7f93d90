"""Topics in an actor system: who receives what is published.

* `subscriptions`: delivers to the subscribers that `route` of `effactor.topics` has chosen (start
  reading here)
* `subscriber_gaps`: fails an actor that has missed messages of a topic
* `system_topics`: connects a system to its broker, and disconnects it at the shutdown
* `postgres_broker`: the broker that a system makes for itself from a Postgres URL
* `operations`: what `free_publish` and `free_subscribe` do
* `group_consumer`: gives the messages of a consumer group to an actor; when it acknowledges them
* `group_retries`: attempts, pauses and dead letters, for all consumers of groups
* `lanes`: concurrency within a partition, with the messages of each key in order
* `message_loops`: `system.messages`, which yields published messages for an `async for`

Does not belong here: the brokers that users create (they are in `effactor_interpreters.brokers`),
and the values and rules of topics (they are in `effactor.topics`).
"""
