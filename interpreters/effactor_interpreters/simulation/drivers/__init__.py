"""Let the drivers of databases run unchanged in a simulation, or refuse them.

A driver that uses Python's sockets, as asyncpg and redis-py do, needs nothing to reach the
simulated network. The modules here are for the rest:

* `pools`, `shared_clients`: a pool that outlives a run begins each run without connections
* `sqlite`: the calls of aiosqlite are steps, in place of its thread
* `libpq`: psycopg, whose socket is in C, is relayed to the simulated network
* `psycopg2`: uses the same relays
* `django`: its connections are per run, and its async views use the simulated loop
* `uvicorn`: an idle web server lets virtual time skip
* `refused`: other drivers in C, which would reach their server unnoticed; Starlette's `TestClient`

Does not belong here: the protocols of Postgres and Redis (they are in `servers`); patches of the
standard library (they are in `sandbox`).
"""
