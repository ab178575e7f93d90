"""The engine of durable runs on SQLite and Postgres. Its tables are in storage/schema.sql.

A run is a row with an `owner`, an `epoch` and a time to `wake`. There is one mechanism: a replica
claims each run that has no owner and whose time has come. New runs, signals, timers, repairs and
takeovers only set these columns. Each change of the owner raises the epoch, and each write of an
owner checks it.

The modules with SQL have transactions, and do no I/O:

- `run_ownership`: replicas join and leave, and claim and release runs.
- `journal`: the owner of a run reads and stores its events.
- `inbox`: any process sends signals and cancellations.
- `commands`: any process creates, repairs, terminates and prunes runs.
- `children`: runs start runs, and get their exits.
- `marks`: the owner notes takeovers and repeated steps for readers.
- `service_name`: the tables belong to one service.
- `statuses`: any process reads what runs do.

The others run them:

- `engine` is the `Engine`. It waits for runs with `results`, and holds one of the
  `replica_leases`.
- For as long as it holds one, a `replica` claims runs, and gives each a `driver`.
- `engine_steps` performs the steps of child runs and limits.
- `step_turns` keeps steps that block from starving the event loop, and `thread_turns` lets a
  backlog wait for threads.
- `probation` finds the run that kills its process, and `polling` waits between two polls.
"""
