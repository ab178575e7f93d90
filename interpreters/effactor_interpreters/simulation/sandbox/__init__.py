"""What user code gets from Python in a simulation: virtual clocks, seeded randomness, and no I/O.

Belongs here: patches of the standard library, the event loop for `async def` handlers, calls that
would block the simulation, and the error of a call that leaves it (`escapes`).
Does not belong here: what `free_call` does (that is in `stepping.outside`); the clocks of single
actors, and the random numbers behind the patches (they are in `world`); the private names of
asyncio (they are in `internals`).
"""
