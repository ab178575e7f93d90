"""The outbox: what a handler of a persistent actor tells, publishes or starts.

It is stored in the handler's commit, and delivered afterwards, at least once.

* `holding` collects it while the handler runs, and decides what can be stored.
* `receivers` encodes and sends each kind of entry, and knows which receivers this process has.
* `courier` holds the channels of one store, and claims those of a process that has died.
* `channel_delivery` sends the entries of one channel, retries them, and sets them aside.
* `couriers` connects them to a system.

Does not belong here: the tables and their protocol (they are in storage/outbox.py).
"""
