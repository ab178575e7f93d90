"""Tables: their in-memory stores, the changes that an event makes, and the changelogs.

* `table`: `Table` as users see it; which code may use it, inside and outside of its agent
* `app_tables`: all tables of one app, with their owners and replicas
* `changes`: which keys an event may use; commits its changes to all tables or to none
* `drafts`: holds or discards uncommitted changes, detects in-place changes, and writes one record
  per key
* `stores`: one partition of a table in memory, with its metadata; the definition of a table
* `values`: the values of a table as JSON, and which values are refused
* `class_attributes`: finds a field of a dataclass whose annotation was forgotten
* `assignment`: after a rebalance, decides which partitions are kept, dropped, or restored before an
  event
* `restores`: reads a changelog into stores, and logs the progress
* `replicas`: the copy of a `GlobalTable` in each worker
* `offsets`: detects events that were already applied, as after a reset of the group's offsets
* `registry`: metadata about tables, stored in the broker. It refuses a renamed agent, a second
  writer, a deleted changelog, and a changed partition count.
* `ticks`: internal messages that advance time for windows and joins
"""
