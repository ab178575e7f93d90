"""What the simulator needs of Python itself, below all that knows of events or actors.

Belongs here: how attributes are replaced (`patches`), which simulation runs in which thread
(`current`), all private names of asyncio (`asyncio_internals`), a callback of the loop (`handles`).
Does not belong here: what the replaced functions do (that is in `sandbox` and `drivers`).
"""
