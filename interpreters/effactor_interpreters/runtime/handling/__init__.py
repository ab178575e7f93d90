"""What runs the handlers of actors: drivers, middleware, threads, and real tasks as a fallback.

Does not belong here: which method handles a message (that is in `effactor.actors`); whose turn it
is (that is in `turns`); what becomes of an actor that failed (that is in `lifecycle`).
"""
