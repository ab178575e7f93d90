"""The code that runs handlers: drivers, middleware, and real tasks as a fallback.

Handlers:

* `driver`: takes batches of messages from a mailbox; passes on replies and errors
* `receiving`: handles a message's context variables, span, cancellation and time to live
* `middleware`: the chain of middleware; refuses a `next_fn` that is not awaited, or overlaps
* `handler_calls`: the call of the handler itself, on the loop, in a thread, or as a stream
* `message_keys`: the idempotency key that a handler gets from the id of its message
* `shared_commits`: which waiting messages of a persistent actor share a commit, and for how long
* `slow_handlers`: the warning that a handler blocks the event loop (`slow=`)
* `task_fallback`: real asyncio tasks, on Pythons on which a cell cannot be the current task

The calls of programs:

* `task_calls`: runs the awaitable of `free_call` in a task, and waits for a cancelled one
* `task_outcomes`: keeps a task factory from taking a failure that is handled for an unhandled one

Does not belong here: which method handles a message (that is in `effactor.actors`); whose turn it
is (that is in `turns`); what becomes of an actor that failed (that is in `lifecycle`); dispatchers
and `free_thread` (they are in `threads`).
"""
