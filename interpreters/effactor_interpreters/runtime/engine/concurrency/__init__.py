"""Programs that run at once, and programs that wait for each other.

Belongs here: what `gather`, `race`, `fork`, timeouts, queues, semaphores and deferreds do in
every interpreter.
Does not belong here: the rules of queues and semaphores (that is in `effactor.coordination`);
actors that handle several messages at once (that is in `actors.router`).
"""
