"""The live world: time, timers, randomness and message delivery on asyncio.

Belongs here: time, timers, randomness and delivery on asyncio; signals; the end of the event loop.
Does not belong here: how actors behave, and `ActorSystem` (they are in `runtime`); `shutdown` on
request (that is in `runtime.lifecycle`).
"""
