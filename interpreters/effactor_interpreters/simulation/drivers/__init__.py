"""Patch database drivers so that they work in a simulation, or refuse to run them.

A driver that uses Python's sockets, as asyncpg and redis-py do, needs nothing to reach the
simulated network. The modules here are for the rest:

* `installation`: patches each driver as soon as it is imported
* `pools`: a pool that outlives a run begins each run, and each replica, without connections
* `shared_clients`: the attributes of SQLAlchemy, asyncpg and redis-py that hold such pools
* `sqlite_locks`: statements of `sqlite3` are steps, and wait for locks on virtual time
* `sqlite_attempts`: tries one statement, to learn whether SQLite would wait
* `aiosqlite`: the thread of a connection is scheduled by the simulator
* `anyio`: each run gets its own pool of worker threads
* `libpq`: psycopg, whose socket is in C, is relayed to the simulated network
* `psycopg2`: uses the same relays
* `django`: its connections are per run, and its async views use the simulated loop
* `uvicorn`: an idle web server lets virtual time skip
* `refused`: other drivers in C, which would reach their server unnoticed; Starlette's `TestClient`;
  other interpreters
* `time_travel`: a test sees the date that freezegun or time-machine has set, or fails

Does not belong here: the protocols of Postgres and Redis (they are in `servers`); other
patches of the standard library (they are in `sandbox`).
"""
