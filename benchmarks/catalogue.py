"""The topics of `python -m benchmarks`. Each is a module with a function `rows`."""

import asyncio
import gc
from importlib import import_module
from typing import Final

from benchmarks.measuring import Effort, Row

MODULES: Final = {
    "service": "service",
    "asks": "asks",
    "tells": "tells",
    "production": "production",
    "memory": "memory",
    "blocking": "blocking",
    "load": "load",
    "programs": "programs",
    "combinators": "combinators",
    "workflows": "workflows",
    "effects": "effects",
    "calls": "calls",
    "others": "others",
    "engine": "engine",
    "streams": "streams",
    "topics": "topics",
    "simulator": "simulator",
    "search-processes": "search_processes",
    "heartbeats": "bugs.heartbeats.figures",
    "clusters": "bugs.clusters.figures",
    "raft": "bugs.raft.figures",
    "long-runs": "long_runs",
    "starting": "starting",
    "neighbors": "neighbors",
    "wide": "wide.figures",
    "processes": "processes",
    "hosts": "hosts",
    "durable": "durable",
    "busy-runs": "busy_runs",
    "checkpoints": "checkpoints",
    "values": "stored_values",
    "check": "checking",
    "inboxes": "inboxes",
    "runs": "runs",
    "on_postgres": "on_postgres",
    "commits": "commits",
    "replicas": "replicas",
    "transactions": "transactions",
    "jobs": "jobs",
    "queues": "queues",
    "temporal": "on_temporal",
    "progress": "progress",
    "run_pages": "run_pages",
    "django": "in_django",
    "stacks": "bugs.stacks",
    "databases": "bugs.databases",
    "tables": "tables",
    "kafka": "on_kafka",
}
"""The module of each topic, in the order in which they run."""


def measure(topic: str, effort: Effort) -> list[Row]:
    """Import a topic and measure it. Use a new process, which has imported no other topic."""
    module = import_module(f"benchmarks.{MODULES[topic]}")
    # Else the collection before each sample spends longer on the imported modules than the sample.
    gc.collect()
    gc.freeze()
    rows: list[Row] = asyncio.run(module.rows(effort))
    return rows
