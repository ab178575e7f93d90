"""The actor runtime, the same code for live and simulated runs.

It is one component. Its parts, with those first that build on the others:

* `virtual`: actors that are found by class and id, and started by their first message
* `system`: `ActorSystem`, its actors by path, what each operation of a program does, events
* `topics`: who receives what is published
* `context`: what `self.context` does for an actor, timers, `become`, ephemeral actors
* `actors`: the cells of actors: plain, configured, router, pool; begin with `actors/cell.py`
* `shutdown`: how a whole system ends
* `stream_sources`: where streams take their items from
* `streamed_replies`: replies of several items, taken one by one
* `asking`: how an ask is sent, timeouts, deadlocks, calls from other threads
* `dispatch`: what runs handlers: drivers, threads, asyncio tasks
* `lifecycle`: start, supervision, restart limits, stop, death watch
* `mailbox`: where messages wait, what happens when it is full, the stash
* `middleware`: how middleware is called around handlers
* `messages`: envelopes, system messages, replies, dead letters
* `scheduling`: the run queue, the states of a cell, the cell as asyncio's current task
* `world`: the interface to time, timers, randomness and message delivery

Does not belong here: how a program is run (that is in `fibers`); what differs between live and
simulated runs (that is in `live` and `simulation`); what describes programs and actors (that is in
the package `effactor`).
"""
