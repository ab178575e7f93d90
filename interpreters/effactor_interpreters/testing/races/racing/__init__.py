"""Chooses pairs of recorded requests, races them, and reports what it finds.

* `pairs`: which requests are raced with each other, also across tests, and from which state
* `later_rows`: adds to that state the rows that the test has added later, such as a second user
* `pair_race`: races one pair; the reasons why a pair is not raced
* `pair_runs`: one run of a pair, in a forked process; the time limit
* `run_state`: the patches in that process
* `separate_memory`: gives each simulated worker its own variables, to confirm a finding
* `workers`: races an `async def` with a blocking driver as two workers of a server would run it
* `classifier`: turns a concurrent run into a finding, even if a crash was only logged
* `owners`: which endpoint or middleware made a write
* `stale_reads`: finds the query whose result became outdated
* `findings`: when two findings are the same; parses `effactor_accepted_races`
* `report`, `fixes`: a finding's report; the suggested fix, with example code for each ORM
"""
