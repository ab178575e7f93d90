"""`crash_sweep`: crash, delay and cancel durable runs at each of their points, and check them.

* `sweep`: the public function, its defaults and its verdict; whether cancellation is tried
* `subject`: the programs under test, their releases, and the calls of `setup` and `check`
* `search`: chooses the crashes, downtimes, late signals, cancellations and outages to try
* `trials`: the description of one trial, and its token
* `execution`: runs one trial (the crash, the next process and the check), and describes a failure
* `world`: the simulation and the database of a trial; what each transaction has stored
* `points`: the places at which a process may crash, limited in number for a step that polls
* `awaits`: notices the awaits inside of a step, even those that never suspend
* `lost_answers`: which error a step gets in place of its lost answer
* `outages`: lets a step fail in all its attempts, as in a cleanup, and resumes the stuck run
* `history`: what the runs of a trial have done, such as steps that ran twice
* `audit`: replays the journals, to find bodies that read a clock, use `random` or call `hash()`
* `coverage`: the lines, recoveries and timeouts that no trial has reached
* `hooks`: temporarily takes over Python's hooks from a profiler, debugger or coverage tool

Belongs here: what only the sweep needs.
Does not belong here: the simulator and `Durable`, which the sweep runs unchanged; how a process
dies (that is in `simulation.faults.replicas`).
"""
