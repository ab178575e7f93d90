"""The records that an app sends and reads, and their encoding.

* `topics`: `AppTopic`, the result of `app.topic`, with `send`, its types, its repartition topics
* `models`: `Record`, the base class of events
* `keys`: which types may be keys, their text, and which part of a tuple chooses the partition
* `decoding`: turns a message into a value, or into a dead letter if that fails
* `serdes`: `Serde`, for Avro and the like; what happens while a schema registry is down
* `outgoing`: an event that is about to be sent; the key function of `group_by`
* `handling`: buffers an agent's sends until its event is acknowledged, and drops them on failure
* `batches`: the batches that were taken from the broker, and an event's position in its batch
* `replies`: implements asks over topics, with their envelopes and timeouts, and matches replies to
  asks
* `reply_rules`: the topics to which a worker may send a reply
"""
