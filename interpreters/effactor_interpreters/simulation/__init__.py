"""The simulator: it runs actors and programs on virtual time, and chooses the order of events.

A package imports at run time only from those below it. From the top:

* `exploration`: many runs of a scenario: `explore`, `replay`
* `shrinking`: the smallest failing run, and what its failure depends on
* `scenario`: one run: `simulate`, `Simulation`, properties such as `always`
* `reports`: a failure as text, as a sequence diagram, as an HTML page
* `strategies`: which schedule to try next: random, POS, DPOR, systematic
* `world`: virtual time, steps, the clocks of actors, when a run has settled, who waits for whom
* `drivers`: what SQLAlchemy, asyncpg, psycopg, redis-py and aiosqlite need to run unchanged
* `servers`: real Postgres and Redis behind the simulated network
* `faults`: crashes, partitions, lost messages, full mailboxes
* `choices`: the choices of a run, the token that replays them, the conditions of a run
* `footprints`: what each step of a run read and wrote
* `sandbox`: clocks, randomness and I/O of the standard library: made virtual, or refused
* `events`: what may happen next, and the order in which messages arrive

Does not belong here: how actors behave (that is in `runtime`, which live systems use too); faults
as users write them (they are in `effactor.faults`); the plugin for pytest (that is in `testing`).
"""
