"""What actors and the runtime send each other, and where replies go.

Belongs here: envelopes, system messages such as start and stop, reply objects, dead letters, what
an exception of a handler means to the sender.
Does not belong here: `Message`, `SendOptions` and others that users write (they are in
`effactor.actors`); where messages wait (that is in `mailbox`); how an ask is sent (that is
in `asking`).
"""
