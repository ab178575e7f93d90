"""Carry out faults in a simulated run: crashes, partitions, lost messages, full mailboxes.

* `injection`: injects faults as a token, a plan or the search dictates, and heals them
* `budget`: whether the limits of `Faults` and its `recoverable` allow another fault
* `offers`: which faults would make a difference now, and so are offered to the search
* `events`: the ways to split actors into a partition; the faults that are currently in effect
* `actions`: what a fault does to a message, a mailbox, an actor or the network
* `crashes`: crashes and restarts an actor, and fails the asks that it was handling
* `replicas`: kills and pauses the process of a system; what belongs to it; when its lease ends

Does not belong here: `Faults` and other values that users write (they are in `effactor.faults`);
the faults of a run as its token stores them (they are in `choices.script`); wrong clocks (they are
in `world.actor_clocks`); `sim.crash` and the like (they are in `scenario.simulation`); which
of the offered faults a random run takes (that is in `stepping.random_faults`).
"""
