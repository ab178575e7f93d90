"""The live world: time, timers, randomness and message delivery on asyncio.

* `world`: `LiveWorld`; the warning that a call has blocked the event loop
* `signals`: SIGTERM and SIGINT for `serve`, and SIGUSR1 for a dump
* `loop_end`: ends a system whose event loop closes without a shutdown, and warns of it
* `virtual_loop`, `virtual_world`: a loop whose clock moves only on request, and a world on it with
  its store in memory, for the eager worker of Django's tests
* `cores`: how many cores the process may use, also in a container

Does not belong here: how actors behave, and `ActorSystem` (they are in `runtime`); `shutdown` on
request (that is in `runtime.lifecycle`).
"""
