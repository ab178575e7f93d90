"""Middleware: how it is called around the handlers of an actor.

Belongs here: the way of a message in an envelope through middleware to its handler.
Does not belong here: the base class `Middleware` (that is in `effactor.actors`); the middleware
that effactor ships (that is in `effactor.middleware`); messages without an envelope
(`dispatch.driver` calls their handlers).
"""
