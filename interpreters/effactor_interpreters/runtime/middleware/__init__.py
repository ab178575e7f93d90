"""Middleware: how it is called around the handlers of an actor, and the ones that effactor ships.

Belongs here: the way of a message in an envelope through middleware to its handler; logging,
retries, a rate limit, timing.
Does not belong here: the base class `Middleware` (that is in
`effactor.actors._middleware`); messages without an envelope (`dispatch.driver` calls their
handlers).
"""
