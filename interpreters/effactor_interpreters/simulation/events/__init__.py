"""What may happen next in a simulated run: messages, replies, timers, beginnings of programs.

* `events`: the kinds of events, and their default order
* `replica_paths`: on which replica the source or the target of an event runs
* `in_flight`: which messages and replies may overtake each other, also with `delivery="network"`
* `ready_events`: keeps those that may happen next from step to step
* `packets`: what arrives at a socket, over TCP or UDP
* `timers`: which timers may fire out of order, within `jitter` and `max_delay`
* `wake_ups`: which ready task or handler may resume, also with `order="asyncio"`; code that spins
  on `asyncio.sleep(0)`
* `turns`: the entries of the runtime's run queue as events
* `cycles`: which actor in a cycle of asks may get the `Deadlock`
* `quiescence`: detects that a simulated system is idle, which its shutdown waits for
* `not_tried`: the lines with which a result says what the simulator has left out

Does not belong here: which of them does happen (that is in `strategies`); faults as events (they
are in `faults.events`); the step in which an event happens (that is in `stepping`); what
`system.events` reports (that is in `effactor.events`).
"""
