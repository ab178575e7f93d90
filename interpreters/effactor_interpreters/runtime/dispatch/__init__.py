"""What runs the handlers of actors, and what happens while they wait.

Belongs here: drivers, threads for blocking handlers, asyncio tasks where they are needed, handlers
that go on after they were cancelled.
Does not belong here: which method handles a message (that is in `effactor.actors`); whose turn it
is (that is in `scheduling.scheduler`); what becomes of an actor that failed (that is in
`lifecycle.supervision`).
"""
