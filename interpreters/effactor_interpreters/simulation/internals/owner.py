"""`Owner`: an actor, as the owner of the tasks, callbacks, timers, threads and sockets it starts.

`world.ownership` has the rules. This class is here because each of those things refers to it.
"""

from dataclasses import dataclass, field


@dataclass(slots=True, eq=False)
class RunningCallback:
    """Holds the owner of the callback that the loop is running. Each run has one instance."""

    owner: Owner | None = None


@dataclass(slots=True, eq=False)
class Owner:
    """One life of an actor, from its constructor to its crash. A supervisor's restart is no crash.

    Attributes:
        path: The path by which faults and reports know the actor. For a worker, it is the path of
            the pool. It is the test's path while the first constructor runs, because the actor gets
            its name later.
        remains: What the crashed actor has left behind. We keep it until the run ends, because
            freeing it would run `finally` blocks and `__del__` methods.
        ended_work: Describes each task and thread that the crash has ended.
    """

    path: str
    running_callback: RunningCallback
    has_crashed: bool = False
    remains: list[object] = field(default_factory=list[object])
    ended_work: list[str] = field(default_factory=list[str])
