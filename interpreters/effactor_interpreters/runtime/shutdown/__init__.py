"""How a whole actor system ends: `ActorSystem.shutdown`.

Belongs here: the phases of a shutdown, refusing messages from outside, detecting that no message is
under way.
Does not belong here: how a single actor stops (that is in `lifecycle`); handlers that go on after
they were cancelled (that is in `dispatch.suspension`).
"""
