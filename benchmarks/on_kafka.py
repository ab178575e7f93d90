"""Stream agents on Kafka, against faust-streaming and quixstreams: processor time of one worker.

`make bench` gets the server and the other libraries. EFFACTOR_TEST_KAFKA=host:port names another
server. Each sample is a new process and a new group, which reads a backlog from its beginning.
"""

from __future__ import annotations

import json
import subprocess
import sys
from importlib import import_module
from pathlib import Path
from runpy import run_path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, Final
from uuid import uuid4

from benchmarks.measuring import Comparison, Effort, Row

TOPIC = "kafka"

HERE: Final = Path(__file__).parent
EVENTS: Final = 1_200_000  # memory is read after 100,000 and after 1,000,000
KEYS: Final = 1000
WHAT: Final = {"read": "read into a model", "table": "add to a table, exactly once"}
NEW_KEYS: Final = "add to a table, exactly once, with keys that never repeat"
RECORDS: Final = "change a record in a table, exactly once"
TABLE_ROUNDS: Final = 7  # the figure of quixstreams varies by half between rounds
TARGETS: Final = {
    ("read", "faust"): 10,
    ("read", "quixstreams"): 1,
    ("table", "faust"): 9,
    ("table", "quixstreams"): 1,
}


def filled(server: str, events: int, *, keys: int = KEYS, partitions: int = 4) -> str:
    """Return the name of a new topic with small JSON events."""
    kafka: Any = import_module("confluent_kafka")
    admin: Any = import_module("confluent_kafka.admin")
    name = uuid4().hex
    settings = {"bootstrap.servers": server}
    client = admin.AdminClient(settings)
    client.create_topics([admin.NewTopic(name, partitions)])[name].result()
    producer = kafka.Producer({**settings, "partitioner": "murmur2_random"})
    for number in range(events):
        key = f"customer {number % keys}"
        producer.produce(name, json.dumps({"customer": key, "amount": 1}), key)
        if not number % 50_000:
            producer.flush()
    producer.flush()
    return name


def sample(python: object, *arguments: object) -> Any:
    command = [str(each) for each in (python, "-P", HERE / "kafka_workers.py", *arguments)]
    with TemporaryDirectory() as folder:
        return json.loads(subprocess.check_output(command, cwd=folder, timeout=900))


async def rows(effort: Effort) -> list[Row]:
    """Measure a third as often as elsewhere: a run must be long enough to include commits."""
    node = run_path(str(HERE.parent / "tests" / "support" / "kafka_node.py"))
    many = effort.times(EVENTS)
    sizes = {"effactor": many, "faust": many // 10, "quixstreams": many}
    results: dict[tuple[str, str], list[Any]] = {(w, name): [] for w in WHAT for name in sizes}
    few = many // 4  # both keep each new key, quixstreams on disk
    with_new_keys: dict[str, list[Any]] = {"effactor": [], "quixstreams": []}
    with_records: dict[str, list[Any]] = {"effactor": [], "quixstreams": []}
    rounds = max(1, effort.repetitions // 3)
    with node["any_kafka"]() as server:
        topics = {size: filled(server.address, size) for size in (many, many // 10)}
        new_keys = filled(server.address, few, keys=few)

        def run(name: str, work: str, topic: str, size: int) -> Any:
            python = sys.executable if name == "effactor" else node["PEERS"]
            return sample(python, name, work, server.address, topic, size)

        for _ in range(rounds):
            for (work, name), found in results.items():
                found.append(run(name, work, topics[sizes[name]], sizes[name]))
            for name, found in with_new_keys.items():
                found.append(run(name, "table", new_keys, few))
        for number in range(TABLE_ROUNDS if rounds > 1 else 1):
            for name, found in with_records.items():
                found.append(run(name, "records", topics[many], many))
                if number >= rounds:
                    results["table", name].append(run(name, "table", topics[many], many))

    def against(work: str, other: str) -> Row:
        theirs = results[work, other]
        runs = {"effactor": results[work, "effactor"][: len(theirs)], other: theirs}
        return compared(WHAT[work], runs, sizes, TARGETS.get((work, other)))

    def compared(
        work: str, runs: dict[str, list[Any]], sizes: dict[str, int], target: int | None
    ) -> Row:
        _, other = runs
        times = Comparison({name: [it["seconds"] for it in runs[name]] for name in runs}, {})
        ours, theirs = (f"{1 / times.seconds(name):,.0f}" for name in runs)
        what = f"{work}, against {other}"
        ratios = [b["seconds"] / a["seconds"] for a, b in zip(*runs.values(), strict=True)]
        detail = f"{ours} against {theirs} events a second; {min(ratios):.2f} to {max(ratios):.2f}x"
        lost = sum(abs(it["total"] - sizes[name]) for name in runs for it in runs[name])
        ratio = times.ratio(other, "effactor")
        return Row(TOPIC, what, ratio, "x", detail, target, lost=lost)

    def growth(work: str) -> Row:
        used = [it["memory"] for it in results[work, "effactor"]]
        more = median(late - early for early, late in used) / 1e6
        detail = f"{median(early for early, _ in used) / 1e6:.0f} MB after {many // 12:,} events"
        what = f"memory after {many * 10 // 12:,} events: {WHAT[work]}"
        return Row(TOPIC, what, more, "MB more", detail, 10, at_least=False)

    others = "faust", "quixstreams"
    return [
        *(against(work, other) for work in WHAT for other in others),
        compared(RECORDS, with_records, sizes, 1),
        compared(NEW_KEYS, with_new_keys, dict.fromkeys(with_new_keys, few), None),
        *map(growth, WHAT),
    ]
