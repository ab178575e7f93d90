"""The `effactor` command. It needs the `cli` extra, which installs click and rich.

A module that declares commands imports what they need inside its functions, so that `--help` loads
no interpreter. The work of a large command has modules of its own.

* `_main`: the entry point, the list of subcommands, and how errors are printed
* `_console`: the exit statuses; printing, colors, control characters, logs and progress
* `_targets`: imports a MODULE:NAME argument, also from the current folder
* `_workflow_calls`: parses the call in `runs signal --start`, and finds a workflow by name
* `_tracebacks`: removes library frames from a traceback
* `_run`: `effactor run`, which runs one program on asyncio; its `--input` file
* `_runs`: `effactor runs`, whose commands inspect, follow, signal and repair durable runs
* `_run_reports`, `_run_changes`, `_run_check`: the work of those commands; when a change asks for
  confirmation
* `_ages`: reads an age such as 12h, or a date
* `_run_databases`: opens the DATABASE argument; rejects a database that is missing or has no tables
* `_journal_view`: the lines and the diagram of `effactor runs show`
* `_simulate`: `effactor simulate` and `effactor replay`
* `_topics`: Kafka's consumer groups, lag and dead letters
* `_migrations`: the SQL that creates the Postgres tables
* `_mailbox`: the dead letters of a Redis mailbox
* `_move`: moves a SQLite file to Postgres; the copy is in `storage/move.py`
* `_actors`, `_actor_reports`: list persistent actors, and show one
* `_actor_stores`: opens the STORE argument of the commands for actors
* `_outbox`: the undelivered messages of persistent actors
* `_ui`: serves the web page of durable runs, and chooses its port; the page is in `durable/pages/`
* `_worker`: runs an app of stream agents; the worker for durable runs is in `effactor.django`
* `_dry_run`, `_flow`, `_flow_files`: `effactor dry-run`; `effactor flow`, and its files
"""
