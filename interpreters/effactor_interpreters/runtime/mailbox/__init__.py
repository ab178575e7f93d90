"""Where the messages of an actor wait: their order, what happens when there is no room, the stash.

Belongs here: the queue of an actor with settings, and what guards it against a user's inbox.
Does not belong here: `MemoryMailbox` and other settings, and their inboxes (they are in
`effactor.actors._mailboxes`); the plain mailbox, a deque (that is in `actors.plain`); the
mailbox of an actor that stops (that is in `kernel.closed_mailbox`).
"""
