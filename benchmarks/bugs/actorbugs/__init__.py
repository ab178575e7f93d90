"""ActorBugBench: small programs with a concurrency bug each, and their fixed twins.

`python -m benchmarks.bugs.actorbugs` counts the schedules until each strategy finds each bug.
"""

from benchmarks.bugs.actorbugs.bug import Bug, Kind, Scenario
from benchmarks.bugs.actorbugs.catalogue import BUGS

__all__ = ["BUGS", "Bug", "Kind", "Scenario"]
