"""The web UI for durable runs on SQLite and Postgres, and the display of a run in a notebook.

Requests:

* `mounting`: the public `ui` function, and its argument checks
* `site`: calls `allow`; the security headers; refuses cross-origin forms, and acts once on others
* `app`: all routes, and the views of runs
* `run_forms`: the confirmations and results of actions on runs
* `actor_pages`: the views of actors; retries and discards the messages that were set aside
* `loopback`: the token and the host name that `effactor ui` requires
* `actions`: decides whether a run can be signaled, resumed, failed, cancelled or terminated; a
  resubmitted form acts only once
* `signal_json`: parses the value that an operator types for a signal

What each view reads:

* `run_list`: the list of runs, its order and its filters
* `causes`: groups stuck, retrying and failed runs by their cause
* `failed_steps`: the step whose error has ended a run, or that the run is about to retry
* `one_run`: a run's page, including the place where the code no longer matches the journal
* `limits`, `replicas`: permits; the worker processes. Actors are read by `storage.actor_queries`.
* `rounds`: the current round, the waiting signals and the failed rounds of an id
* `schedules`: finds the runs that wait in a `free_cron`
* `queries`: shared helpers, and the page size

Presentation:

* `timeline`: a run's rows and time axis; collapses repeated rows
* `value_trees`, `times`: stored values as expandable trees; durations and dates
* `rendering`: renders the `templates`; escapes and redacts each text
* `history`: `Durable.history`, which shows a run as text, and for a notebook

Invariants:

* A view only reads, so it works with a read-only database role.
* The user's classes are never loaded: values are shown from their JSON.
* Lists use keyset pagination, so later pages cost no more than the first page.
* Texts are built outside of transactions, which may run in a context that does not redact.
"""
