"""`crash_sweep`: crash, delay and cancel durable runs at each of their points, and check them.

`sweep` is the public function. `crash_and_restart` runs one of the `trials` in simulated
`processes`, whose `points` it counts. `audit` replays the journals that the trials have left.

- For one program, `search` chooses the trials, and `program_execution` runs them.
- For a client with several runs, `client_search` and `client_execution` do.

Belongs here: what only the sweep needs.
Does not belong here: the simulator and `Durable`, which the sweep runs unchanged.
"""
