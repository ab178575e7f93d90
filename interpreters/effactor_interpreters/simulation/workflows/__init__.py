"""View a run as workflows that take turns, and control the order of those turns.

A *workflow* is a program, task, thread or durable run, with everything that actors, threads and
sockets do because of it. A *yield point* is an event before which a workflow can wait while others
run: its beginning, a reply, a timer, a tell or a wake-up. The search, the shrinking and the
explanation of a failure all work on the order of yield points, because a large test has thousands
of events, but only a few dozen workflows.

* `lineage`: which program, task or thread an event belongs to, and its ancestors
* `tracking`: which events are yield points, and their names, which are the same in each schedule
* `steering`: choosers that take the yield points in a planned order
* `swaps`: the binary search for the two steps whose order decides a failure

Does not belong here: which plans the search tries (that is in `strategies.pausing`); the
experiments that explain a failure (they are in `shrinking.racers`).
"""
