"""Find races without assertions, by comparing concurrent runs with sequential runs.

Concurrent operations must have the same outcome as some serial (sequential) order of them. This
test oracle comes from Line-Up (Burckhardt et al., PLDI 2010). To *race* two requests is to run them
concurrently in the simulator, with many orders of their SQL statements.

The plugin of `pytest --races`:

* `start`: runs before pytest is configured; turns off pytest-xdist's workers
* `session`: the hooks; when child processes are forked and run; the default number of schedules
* `progress`: the progress bar, and the lines of progress for a log
* `summary`: the summary table
* `ledger`: the pairs that the session has tried and reported; how often a pair is retried

Its layers, each of which imports only from those below it:

* `racing`: chooses pairs of requests, races them, and reports the findings
* `capture`: records the requests of a test, with their users and connections
* `comparing`: `explore_races`, which compares concurrent runs with sequential runs

Does not belong here: how a statement becomes a step (that is in `simulation.servers`).
"""
