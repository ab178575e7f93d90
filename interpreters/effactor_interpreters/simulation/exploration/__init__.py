"""Run a scenario many times: under new schedules, or again from a token.

* `explore`: `explore`, its defaults, `Verdict` and `SimulationFailure`; the share of runs that are
  audited
* `search_loop`: proposes and runs schedules until one fails, or a limit is reached
* `processes`: shares the schedules of a search among processes, and counts their runs in order
* `helper_process`: forks one such process, and makes sure that it ends
* `trials`: runs or repeats one schedule; the warm-up; turns the garbage collector off
* `audit`: runs a schedule twice to find nondeterminism, and guesses its cause
* `announcing`: prints a failure whose analysis is slow, and the progress of that analysis
* `reduction`: tries to reproduce a failure without delays, and in asyncio's order
* `replay`: `replay` of a token, strict or guided, also after the program has changed
* `watching`: repeats a run with tracing, to collect details for the reports
* `interruption`: the exception that ends a search from outside

Does not belong here: a single run, `simulate` (that is in `scenario.run`); which schedule to try
next (that is in `strategies`); how a failing run is made smaller (that is in `shrinking`).
"""
