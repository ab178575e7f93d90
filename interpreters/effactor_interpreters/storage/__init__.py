"""What outlives a process: values as tagged JSON, and their stores in SQLite and Postgres.

Persistent actors (in the runtime) and durable programs both use it. All but `store` is imported
only when a system has a store.

* `values` encodes and decodes what is stored.
* `store` is the interface for persistent actors. `database` (SQLite) and `postgres` implement it.
* The `.sql` files have the schemas: of the journal of durable runs, and of persistent actors.
* `sqlite_files` opens SQLite files, and `forks` keeps a child from its parent's connections.
"""
