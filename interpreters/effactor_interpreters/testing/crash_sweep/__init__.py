"""`crash_sweep`: crash, delay and cancel a durable run at each of its points, and check it.

`sweep` is the public function. `search` chooses the `trials`, and `execution` runs one of them in
two simulated `processes`. `audit` replays the journals that the trials have left.

Belongs here: what only the sweep needs.
Does not belong here: the simulator and `Durable`, which the sweep runs unchanged.
"""
