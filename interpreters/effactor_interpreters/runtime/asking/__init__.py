"""How an ask is sent, and how long it waits.

Belongs here: asks on the sender's stack, timeouts and deadlines, cancellation tokens, deadlocks,
asks and tells from other threads.
Does not belong here: the reply objects (they are in `messages.replies`); replies of several items
(that is in `streamed_replies`); running the handler (that is in `dispatch`); several asks at once
(that is in `context.orchestration` and `fibers.parallel`).
"""
