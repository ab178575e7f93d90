"""The actor runtime, the same code for live and simulated runs.

Each folder imports only from the folders below it in this list, even for type annotations:

* `interface`: everything that libraries may use, besides `ActorSystem`
* `virtual`: the registry of virtual actors
* `system`: `ActorSystem`, `self.context`, what each operation of a program does, events, metrics
* `outbox`: delivers what the handlers of persistent actors have sent
* `topics`: who receives what is published
* `actors`: the methods of a ref, the kinds of cells, routers and pools, spawning and finding, death
  watch, the activation of virtual actors
* `threads`: dispatchers, `free_thread`, sends from other threads, an event loop in a thread
* `asking`: asks and their timeouts, deadlocks, streamed replies, channels, the sources of streams
* `handling`: what runs handlers and `free_call`, including drivers and middleware
* `lifecycle` and `persistence`: start, supervision, restart, stop, join, shutdown; persistent
  actors and their stores
* `backlog`: the stash, timers that a shutdown holds back, cancelled and expired asks
* `state`: the shared objects, with their behavior: `Cell`, `System`, envelopes, replies, mailboxes,
  a thread's turn, dead letters, the count of restarts; the interfaces `World`, `Hosts` and `Part`
* `turns`: the state machine of a cell, asyncio's current task, and the run queue

Only within `state` do modules refer to each other's types in both directions. A feature with state
of its own is a `Part`.

Does not belong here: how a program is run (that is in `fibers`); what differs between live and
simulated runs (that is in `live` and `simulation`); what describes programs and actors (that is in
the package `effactor`).

The runtime uses a few terms of its own:

* A *cell* is the runtime's object for one actor, as in Akka: instance, mailbox and state.
* A *driver* is a reusable generator that calls handlers and steps their coroutines.
* A *turn* is the time for which a cell has a driver, to handle one or more messages.
* The *world* provides time, randomness and message delivery, either real or simulated.
* A *reply object* is what the sender of an ask waits on. Like a future, it is *settled* once.
* A *bare* message has no envelope.
* An ask is handled *inline* if the handler is called directly, on the sender's stack.
* An actor that handles messages concurrently has a *front* cell, which holds the mailbox, and
  several *routee* cells, which run the handlers.
"""
