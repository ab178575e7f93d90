"""The web page of durable runs on SQLite and Postgres, and the picture of a run in a notebook.

Requests:

* `mounting`: the public `ui`, and the checks of its arguments
* `app`: the routes; calls `allow`; refuses forms of other origins; the security headers
* `loopback`: the token and the host name that `effactor ui` demands
* `actions`: signal, resume, fail, cancel, terminate: which fit a run; a repeated form acts once

What each view reads:

* `run_list`: the list of runs, its order and its filters
* `causes`: groups stuck, retrying and failed runs by their cause
* `one_run`: the page of a run, with the place where the code no longer fits
* `stored_actors`, `limits`, `replicas`: persistent actors; permits; the processes that run
* `rounds`: the round, the waiting signals and the failed rounds of an id
* `schedules`: finds the runs that wait in a `free_cron`
* `queries`: what these share: the size of a page

How it is shown:

* `timeline`: the rows of a run, its axis of time, and the folding of repeated rounds
* `value_trees`, `times`: stored values that open to their parts; durations and dates
* `rendering`: fills the `templates`; escapes and redacts each text
* `history`: `Durable.history`: a run as text, and for a notebook

Invariants:

* A view only reads, so a role that may only select can use it.
* No class of the user's is loaded: values are shown from their JSON.
* The work for a list does not grow with the number of its page, which begins after a key.
* Texts are made outside of transactions, which may run in a context that does not redact.
"""
