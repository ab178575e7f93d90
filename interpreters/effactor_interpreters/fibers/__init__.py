"""The program engine: it runs programs in the same way in every interpreter.

Belongs here: fibers, interrupts, scopes, concurrency, effects; `run_free` without a system, and
`step`.
Does not belong here: the nodes and operations as values (they are in `effactor.programs`); what
ask, tell and spawn do in an actor system (that is in `runtime`).
"""
