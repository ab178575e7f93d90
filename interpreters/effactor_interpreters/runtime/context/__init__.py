"""What `self.context` does for an actor.

Belongs here: its methods that ask others, set timers, spawn, and change the actor's handlers;
`become` and `schedule_once` of programs, too; ephemeral actors, which exist for one ask.
Does not belong here: the contracts of these methods (they are in `effactor.actors`); `stash` (that
is in `mailbox`); `watch` (that is in `lifecycle.termination`); the list of timers that are still to
fire (that is in `system.system`).
"""
