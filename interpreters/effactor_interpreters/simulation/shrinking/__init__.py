"""Make a failing run smaller, and find out what its failure depends on.

* `shrink`: leaves out faults, delays and deviations; when two failures are the same
* `outlines`: guesses that remove most deviations of a random run at once
* `budget`: the limit on the steps or the time of all reruns
* `racers`: experiments that show which workflows a failure needs, and which of their steps race
* `overtaking`: experiments with single events, for the runs that have heartbeats
* `fault_timing`: the window into which a fault must fall; whether a rerun has moved a fault
* `causes`: which steps a failure depends on (the causal slice), and the nearest run that passes

Does not belong here: how a failure is shown to people (that is in `reports`); where failing tokens
are kept (that is in `testing.regressions`).
"""
