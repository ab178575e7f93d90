"""The outbox: what a handler of a persistent actor tells, publishes or starts.

It is stored in the handler's commit, and delivered afterwards, at least once.

* `holding` collects it while the handler runs, and decides what can be stored.
* `receivers` encodes and sends each kind of entry, and knows which receivers this process has.
* `courier` delivers the entries of one store, also those of a process that has died.
* `part` connects them to a system.

Does not belong here: the tables and their protocol (they are in storage/outbox.py).
"""
