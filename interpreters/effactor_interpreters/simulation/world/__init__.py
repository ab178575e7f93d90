"""The shared state of a simulated run, and the code that creates its events.

* `clock`, `actor_clocks`: the true virtual time; what each actor reads, with skew and drift
* `untried_delays`: notices where a delay that ends at no timer's deadline could change a run
* `randomness`: the seeded random numbers of programs, handlers and names
* `counters`: the numbers of steps and events, which give an event its order and its key
* `participants`: who acts now, and in which process; the names of tasks in reports
* `ownership`: which actor owns a task, callback, timer, thread or socket
* `delivery`: turns messages and replies into events; what a stop does to undelivered messages
* `scheduling`: turns timers, wake-ups and callbacks into events
* `transit`: holds packets and messages back until their latency has passed
* `record`: what has happened so far, for the trace
* `signal_log`: the signals and inbox messages, which diagrams show although the trace lacks them
* `findings`: fails a run for a message that was changed after it was sent, or for an error that no
  caller has received
* `commits`: which SQL statements count as a commit, and so as a point of a crash sweep

Does not belong here: the kinds of events (they are in `events`); the step in which one happens, and
`SimulatedWorld`, which puts all parts together (they are in `stepping`); the clocks and randomness
of the standard library (they are in `sandbox`).
"""
