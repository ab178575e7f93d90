"""The durable interpreter: a program with an id continues where it was after a crash.

- `interpreter` is the public API. It uses an `engine`: `sql` or `temporal`.
- `state_machine` is a run without I/O: `events` go in, and `steps` come out. It gives the
  `requests` of the program their `positions` and `timers`, and `journal_comparison` compares a
  replay with the journal. `signal_values` makes signals fit their declared types.
- `run_programs` builds child runs and limits from `run_steps`, which each engine performs itself.
  `permits` keeps the limits in a database.
- `performer` performs one step in an actor system, `restarts` repairs a failed run, and `checking`
  replays the unfinished runs before a deployment.
- `metrics` counts what this process does with runs, and `system_runs` reads the gauges of all
  processes. `traces` links the spans of runs, signals and children.
- `pages` shows runs in a browser and in a notebook.
- On SQLite and Postgres, `sql.driver` connects machine and performer through `sql.journal`.
- On Temporal, `temporal.workflow` connects them. `step_codec` encodes steps for other workers, and
  `step_catalog` lists what these may call.
"""
