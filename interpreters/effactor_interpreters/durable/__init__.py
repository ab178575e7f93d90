"""The durable interpreter: a program with an id continues where it was after a crash.

- `interpreter` is the public API. It uses an `engine`: `sql` or `temporal`. `client` has its calls
  for code that blocks.
- `state_machine` is a run without I/O: `events` go in, and `steps` come out. It gives the
  `requests` of the program their `positions` and `timers`, and `journal_comparison` compares a
  replay with the journal. `signal_values` makes signals fit their declared types.
- `run_programs` builds child runs and limits from `run_steps`, which each engine performs itself.
  `permits` keeps the limits in a database.
- `uncaught` holds back the exceptions that a program does not catch, with a copy of the run from
  its `past_events`. `held_exceptions` has what is stored of one, and the answers of an operator.
- `performer` performs one step in an actor system, and `attempts` keeps its key under a `retry`.
  `checking` replays the unfinished runs before a deployment.
- `metrics` counts what this process does with runs, and `system_runs` reads the gauges of all
  processes. `traces` links the spans of runs, signals and children.
- `transactions` has the steps that commit to the user's own database exactly once.
- `pages` shows runs in a browser and in a notebook.
- On SQLite and Postgres, `sql.driver` connects machine and performer through `sql.journal`.
- On Temporal, `temporal.workflow` connects them. `step_codec` encodes steps for other workers, and
  `step_catalog` lists what these may call.
"""
