"""The actor runtime, the same code for live and simulated runs.

Each folder imports only from those after it in this list, also for types:

* `interface`: all that libraries may use, besides `ActorSystem`
* `virtual`: the registry of virtual actors
* `system`: `ActorSystem`, `self.context`, what each operation of a program does, events, metrics
* `outbox`: delivers what the handlers of persistent actors have sent
* `topics`: who receives what is published
* `actors`: the methods of a ref, the kinds of cells, routers and pools, spawning and finding, death
  watch, the activation of virtual actors
* `asking`: asks and their timeouts, deadlocks, streamed replies, channels, the sources of streams
* `handling`: what runs handlers and `free_call`: drivers, middleware, threads and their number
* `lifecycle` and `persistence`: start, supervision, restart, stop, join, shutdown; persistent
  actors and their stores
* `state`: `Cell` and `System` as data, envelopes, replies, mailboxes, the stash, dead letters, the
  count of restarts, `World`, `Hosts`, `Part`
* `turns`: the state machine of a cell, asyncio's current task, and the run queue

Only the modules of `state` name each other's types in both directions. A feature with state of its
own is a `Part`.

Does not belong here: how a program is run (that is in `fibers`); what differs between live and
simulated runs (that is in `live` and `simulation`); what describes programs and actors (that is in
the package `effactor`).
"""
