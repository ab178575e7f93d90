"""The outbox: the tells, publishes, run starts and timers that a persistent actor's handler makes.

They are stored in the handler's commit, and delivered afterwards, at least once.

* `holding`: collects them while the handler runs; what is stored, sent from memory, or refused
* `receivers`: encodes and sends each kind of entry, and knows which receivers this process has
* `unencoded_broadcasts`: finds the topics of the entries that were stored before version 0.1
* `track_delivery`: sends the entries from one sender to one receiver, in order; the pauses
  between attempts, and after how many failures or crashes an entry is set aside; the next tick of
  a periodic timer
* `limits`: how many tracks a process delivers at once, for one receiver and for one class; how
  often it retries a receiver that keeps failing
* `relay`: the leases of one store's tracks; takes over from a process that has died; how long a
  shutdown keeps delivering
* `relays`: gives each store of a system its relay

Does not belong here: the tables and their protocol (they are in storage/outbox/entries.py).
"""
