"""Records and their codecs: what an app sends and reads, and how.

* `topics`: `AppTopic`, the result of `app.topic`: `send`, its types, its repartition topics
* `models`: `Record`, the base class of events
* `keys`: which types may be keys, their text, and which part of a tuple chooses the partition
* `decoding`: turns a message into a value; one that has none becomes a dead letter
* `serdes`: `Serde`, for Avro and the like; what happens while a schema registry is down
* `outgoing`: an event that is about to be sent; the key function of `group_by`
* `handling`: what an agent sends is held until its event is acknowledged, or dropped with it
* `batches`: the batches that were taken from the broker, and the position of an event in one
* `replies`: asks over topics: the envelope, matching a reply with its ask, the timeout
* `reply_rules`: to which topics a worker may send a reply, and which it refuses
"""
