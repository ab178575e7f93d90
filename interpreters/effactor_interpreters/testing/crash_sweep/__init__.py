"""`crash_sweep`: crash, delay and cancel durable runs at each of their points, and check them.

`sweep` is the public function. `search` chooses the `trials`. `execution` runs one of them in its
`world`, and counts the `points` of its processes. `audit` replays the journals that the trials have
left.

Belongs here: what only the sweep needs.
Does not belong here: the simulator and `Durable`, which the sweep runs unchanged; how a process
dies (that is in `simulation.faults.replicas`).
"""
