"""Topics and consumer groups on Apache Kafka, through confluent-kafka.

Belongs here: the clients of a cluster, and messages as its records. Kafka's own groups, offsets,
transactions and compaction do the work. Only `broker` can be imported without confluent-kafka.

All state belongs to the event loop. Each consumer has a thread, which alone uses it, and which
reaches that state through `ConnectionTasks.on_loop`.

The connection:

* `broker`: `KafkaBroker`, its defaults, and the partition of a key
* `settings`: checks the arguments, and reads the file of `config`; the timeouts that follow
* `connection`, `cluster`: what one event loop has open, and the flush at its end; its clients, and
  the prefix of group ids for ACLs
* `clients`, `tasks`: makes the clients of confluent-kafka; their tasks and threads
* `errors`: errors of librdkafka in an operator's words, without secrets; the ACLs that are missing
* `retries`: the errors that pass by themselves, and how long a request is repeated

Topics:

* `catalog`: when a missing topic is created, and when not; which names Kafka refuses
* `creation`: the settings of a new topic, such as replication, compaction, retention
* `admin`, `committed_offsets`: requests about topics and groups; what a group has committed
* `records`: the format of records, including headers, tombstones, Faust's asks, dead letters and
  their topic
* `changelogs`: restores tables; when only the tail is read, and when a changelog is refused
* `dead_letters`: lists them, sends them again, and drops them

Writing:

* `publisher`: publishes outside of transactions, in order
* `transactions`: commits outputs with offsets, exactly once; the size of a transaction
* `writer`: configures producers; refuses a record that is too large, so that a bad one fails alone

Reading:

* `consumer_group`: shares the partitions of this process among its members; where a new group
  begins; how many records may wait
* `faust_switch`: where the agents of an app begin that Faust has run, and when it must not start
* `poll_and_commit`: a consumer group's thread, which commits offsets, handles rebalances, and
  rejoins after a failure
* `partitions`: counts attempts with the offset; finds the record that blocks the event loop
* `subscribers`, `reader`: subscribers without a group; the thread that follows their topics
* `scan`: reads partitions once, up to their end
"""
