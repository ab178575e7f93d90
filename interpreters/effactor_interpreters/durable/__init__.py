"""The durable interpreter: a program with an id continues where it was after a crash.

Each group imports only from itself and the groups below it. The API:

* `client`: `DurableClient`, the same calls for synchronous code
* `interpreter`: `Durable`, its argument checks, and defaults such as the lease; chooses the engine
  for an address
* `pages`: runs in a browser and in a notebook
* `checking`: `Durable.check`, which replays the unfinished runs before a deployment
* `ended_checking`: for `check`, replays a run that has ended, and compares its outcome
* `actor_checking`: for `check`, decodes what persistent actors have stored, and counts the problems
* `step_checking`: for `check`, decodes the checkpoints and records of steps that a run may repeat
* `system_runs`: the open `Durable`s of a system, for its shutdown, its dump and the gauges

The engines:

* `sql`, `temporal`: the engines. They store events, and connect `Machine` with `Performer`.
* `transactions`: steps that commit to the user's own database exactly once
* `step_codec`: on Temporal, serializes a step for another worker
* `step_catalog`: which functions a serialized step may call
* `engine`: the engine interface and `RunStatus`; logs failed runs and unread signals
* `pruning`: what `prune` has deleted, and which replies of actors it keeps for runs

What all engines share:

* `machine`: one run, without I/O. Events go in, and steps come out.
* `performing`: performs those steps
* `records`: events, steps and calls, as they are stored
"""
