"""What each step of a run read and wrote, from which `dpor` knows which orders are equivalent.

Belongs here: what steps can share (actors, names, clocks, inboxes), how they access it, and when
two steps conflict.
Does not belong here: the trace that people read (it is in `effactor.traces`); finding races (that
is in `strategies.races`); what a failure depends on (that is in `shrinking.causes`).
"""
