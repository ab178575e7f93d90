"""What outlives a process: values as tagged JSON, and the databases that store them.

Persistent actors (in the runtime) and durable workflows both use it.

* `values` encodes and decodes what is stored.
* `transactions` is how SQL is written once for all databases; `schema.sql` has the tables.
* `database` is the interface that runs transactions. `sqlite` and `postgres` implement it.
* `store` has the SQL of persistent actors, and `outbox` that of what they send. That of durable
  runs is in durable/sql.
* `urls` tells the address of a server from a path, and `django_databases` reads those of Django.
* `user_connections` runs our statements in a transaction of the user.
* `sqlite_files` opens SQLite files, and `forks` keeps a child from its parent's connections.
"""
