"""The SQL of the outbox, which keeps what persistent actors have sent until it is delivered.

* `entries`: the messages that persistent actors have sent, and the leases for delivering them
* `needs`: what a process must have to deliver an entry of the outbox
* `track_keys`: shortens the texts of a track that would overflow an index of Postgres
* `timers`: the timers of persistent actors, which are outbox entries that are due later
* `message_secrets`: the ids of what a handler sends, which stay the same after a restore

Does not belong here: the delivery itself (that is in `runtime.outbox`).
"""
