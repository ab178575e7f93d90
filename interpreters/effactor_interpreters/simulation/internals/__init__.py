"""The simulator's low-level hooks into Python, which know nothing about events or actors.

* `patches`: replaces attributes, also names copied by `from time import time`
* `library_sets`: gives the sets of libraries a stable order
* `collector`: keeps the garbage collector from starting during a run
* `forking`: forks a child, cuts it off from the sockets and files of its parent, and ends it
* `unwinding`: ends the coroutines that a run leaves behind
* `current`: which simulation runs, and in which thread
* `asyncio_internals`: the private names of asyncio that the simulator uses, and their check
* `owner`: an actor as the owner of what it starts
* `handles`: a callback of the simulated loop

Does not belong here: what the replaced functions do (that is in `sandbox` and `drivers`).
"""
