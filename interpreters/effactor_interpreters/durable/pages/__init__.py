"""The web page of durable runs on SQLite and Postgres, and the picture of a run in a notebook.

- `mounting` has the public `ui`. `app` answers requests. `loopback` guards the command's page.
- `run_list`, `causes`, `one_run`, `stored_actors`, `limits`, `schedules` and `replicas` each read
  what one view shows. `timeline` and `value_trees` make the rows and values of a run.
- `actions` signals, and applies the four verbs.
- `rendering` fills the `templates`. `history` is a run for a notebook.

Invariants:

* A view only reads, so a role that may only select can use it.
* No class of the user's is loaded: values are shown from their JSON.
* The work for a list does not grow with the number of its page, which begins after a key.
* Texts are made outside of transactions, which may run in a context that does not redact.
"""
