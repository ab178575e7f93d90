"""How an ask is sent, and how long it waits.

Belongs here: asks on the sender's stack, timeouts, cancellation tokens, deadlocks, asks from other
threads, streamed replies, and the sources of streams.
Does not belong here: the reply objects (they are in `state`); running the handler (that is in
`handling`); several asks at once (that is in `system/orchestration.py` and in `fibers`).
"""
