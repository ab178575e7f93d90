"""Each feature through each interface, small and large, beside what a user would pick instead.

The other topics measure a few operations closely. This one measures many roughly, to find the use
that nobody has timed. Its rows have no targets.

* `features`: a table of workflows, each also written with asyncio alone; the actors
* `interpreters`: runs that table live, in the simulator, as dry runs and as durable runs
* `methods`: a table of what coroutines and threads call
* `nodes`: a simulated node on TCP, with latency
* `commands`: a table of commands, each in a new process
* `timing`: compares two functions, and chooses how often to call them
* `figures`: the topic's rows
"""
