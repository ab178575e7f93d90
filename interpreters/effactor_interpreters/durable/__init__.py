"""The durable interpreter: a program with an id continues where it was after a crash.

- `interpreter` is the public API. It stands on an `engine`: `sql_engine` or `temporal`.
- `machine` is a run without I/O: `events` go in, and `steps` come out. It gives the `requests` of
  the program their `positions` and `timers`, and `recorder` compares a replay with the journal.
- `performer` performs one step in an actor system, and `restarts` repairs a failed run.
- On SQLite, `driver` connects machine and performer through the `journal`.
- On Temporal, `workflow` connects them, and `travel` encodes steps.
"""
