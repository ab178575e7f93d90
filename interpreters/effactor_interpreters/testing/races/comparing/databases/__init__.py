"""Take snapshots of small test databases, and restore snapshots of Postgres and Redis.

Each class has a connection of its own, which it opens when it is first needed. Its methods work in
a simulation and under a running event loop, and block until the server has answered.

* `snapshots`: `Snapshot`; the interface of a database; the row limit
* `postgres`, `sqlite`, `redis`: one class for each kind of database
* `locations`: chooses the class for a URL or a path

Invariants:

* `restore` is atomic for the rows, and fires no trigger. It rewrites only the tables that differ,
  in the order in which their rows were read.
* Lock timeouts are short, because the test that holds the lock is itself waiting for us.

Rejected: TRUNCATE, and a copy from a template database. Both wait for each open transaction, and
fixtures keep some open.
"""
