"""What each step of a run read and wrote, from which `dpor` knows which orders are equivalent.

* `footprint`: what steps can share, and when two steps conflict; objects that are not tracked
* `recorder`: notes the reads and writes of each step during a run
* `tracked_collections`: a system's actors, subscriptions and dead letters, which report each use

Does not belong here: the trace that people read (it is in `effactor.traces`); finding races (that
is in `strategies.races`); what a failure depends on (that is in `shrinking.causes`).
"""
