"""How well the simulator finds and explains a race among 10 to 30 workflows.

* `planted`: the generator of tests, which knows the culprits and the fix
* `styles`: a test as programs, tasks, threads or durable runs
* `timed`: races that need a timer or a late reply, as programs and as tasks
* `figures`: the searches, the check of their reports, and the rows of the table
"""
