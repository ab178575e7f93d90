"""Where the messages of an actor wait: their order, what happens when there is no room, the stash.

Belongs here: the queue of an actor with settings, and taking messages out of a mailbox that stays
open.
Does not belong here: `MemoryMailbox` and other settings, and their inboxes (they are in
`effactor.actors`); the plain mailbox, a deque (that is in `actors.plain`); the mailbox of an actor
that stops (that is in `scheduling.states`).
"""
