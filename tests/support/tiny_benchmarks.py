"""The commands that run each benchmark in a tiny size: what follows `python -m`."""

from typing import Final


def _topics(names: str) -> list[str]:
    return [f"benchmarks --tiny --only {name}" for name in names.split()]


COMMANDS: Final = [
    *_topics("service asks tells production memory blocking load programs combinators"),
    *_topics("workflows effects calls others engine starting neighbors runs"),
    "benchmarks.neighbors --tiny --only spawn",
    *_topics("simulator search-processes long-runs heartbeats clusters raft"),
    "benchmarks.bugs.actorbugs --only lost_update --seeds 1",
    "benchmarks.bugs.heartbeats late_report --seeds 0 --limit 2",
    "benchmarks.bugs.clusters split_brain --seeds 0 --limit 2",
    "benchmarks.bugs.large_tests programs tasks threads 'durable runs' timed --tiny",
    "benchmarks.bugs.published_bugs --only one_writer --seeds 1 --limit 100",
    *_topics("durable busy-runs checkpoints inboxes on_postgres commits replicas"),
    *_topics("values check jobs queues progress temporal wide"),
    *_topics("transactions django run_pages"),
    *_topics("databases stacks"),
    "benchmarks.bugs.databases --tiny --part fixes",
    "benchmarks.bugs.stacks --tiny --part stacks",
    *_topics("topics streams processes"),
    *_topics("hosts"),
]

COMMANDS_ON_KAFKA: Final = _topics("kafka tables")
