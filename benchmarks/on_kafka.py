"""Stream agents on Kafka, against faust-streaming and quixstreams: processor time of one worker.

`make bench` gets the server and the other libraries. EFFACTOR_TEST_KAFKA=host:port names another
server. Each sample is a new process and a new group, which reads a backlog from its beginning.
"""

import json
import subprocess
import sys
from importlib import import_module
from pathlib import Path
from runpy import run_path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple
from uuid import uuid4

from benchmarks.call_counts import Calls
from benchmarks.measuring import (
    COUNT_MARGIN,
    RATIO_MARGIN,
    Comparison,
    Effort,
    Row,
    at_least,
    at_most,
)

TOPIC = "kafka"

HERE: Final = Path(__file__).parent
EVENTS: Final = 1_200_000  # memory is read after 100,000 and after 1,000,000
KEYS: Final = 1000
WHAT: Final = {"read": "read into a model", "table": "add to a table, exactly once"}
NEW_KEYS: Final = "add to a table, exactly once, with keys that never repeat"
RECORDS: Final = "change a record in a table, exactly once"
BATCHES: Final = "change records, with stream.batch only in effactor"
TABLE_ROUNDS: Final = 7  # the figure of quixstreams varies by half between rounds
BASELINES: Final = {
    ("read", "faust"): 18,
    ("read", "quixstreams"): 1.2,
    ("table", "faust"): 14,
    ("table", "quixstreams"): 0.8,
}


class Backlog(NamedTuple):
    """The events for one kind of value in a table."""

    what: str
    events: int
    keys: int


OTHER_VALUES: Final = {
    "windows": Backlog("add to a tumbling window", 100_000, KEYS),
    "numbers": Backlog("change a list of 1,000 numbers", 50_000, 100),
    "dataclasses": Backlog("change a list of 1,000 dataclasses", 10_000, 100),
}
COUNTED_EVENTS: Final = 100_000
TINY_EVENTS: Final = 100  # the fewest that have a warm-up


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


class Workers(NamedTuple):
    """Runs workers on one server. *peers* is the Python that has the other libraries."""

    server: str
    peers: Path

    def run(self, library: str, work: str, topic: str, events: int) -> Any:
        """Return the JSON that a worker reports."""
        python = sys.executable if library == "effactor" else self.peers
        arguments = python, "-P", HERE / "kafka_workers.py", library, work, self.server, topic
        command = [*map(str, arguments), str(events)]
        with TemporaryDirectory() as folder:
            return json.loads(subprocess.check_output(command, cwd=folder, timeout=900))


def compared(
    work: str, runs: dict[str, list[Any]], sizes: dict[str, int], baseline: float | None = None
) -> Row:
    _, other = runs
    times = Comparison({name: [it["seconds"] for it in runs[name]] for name in runs}, {})
    ours, theirs = (f"{1 / times.seconds(name):,.0f}" for name in runs)
    what = f"{work}, against {other}"
    ratios = [b["seconds"] / a["seconds"] for a, b in zip(*runs.values(), strict=True)]
    detail = f"{ours} against {theirs} events a second; {min(ratios):.2f} to {max(ratios):.2f}x"
    lost = sum(abs(it["total"] - sizes[name]) for name in runs for it in runs[name])
    ratio = times.ratio(other, "effactor")
    target = None if baseline is None else at_least(baseline, RATIO_MARGIN)
    return Row(TOPIC, what, ratio, "x", detail, target, lost=lost)


def records(workers: Workers, topic: str, events: int, rounds: int) -> list[Row]:
    """Compare single events, and lists of events, with the single events of quixstreams."""
    singly: list[Any] = []
    theirs: list[Any] = []
    in_batches: list[Any] = []
    for _ in range(rounds):
        singly.append(workers.run("effactor", "records", topic, events))
        theirs.append(workers.run("quixstreams", "records", topic, events))
        in_batches.append(workers.run("effactor", "batches", topic, events))
    sizes = {"effactor": events, "quixstreams": events}
    return [
        compared(RECORDS, {"effactor": singly, "quixstreams": theirs}, sizes),
        compared(BATCHES, {"effactor": in_batches, "quixstreams": theirs}, sizes),
    ]


def calls_for_a_record(workers: Workers, effort: Effort) -> Row:
    """Count function calls, which depend far less on the machine than times do."""
    events = effort.size(COUNTED_EVENTS, tiny=TINY_EVENTS)
    topic = filled(workers.server, events)
    ours = Calls(*workers.run("effactor", "calls", topic, events)["calls"])
    theirs = Calls(*workers.run("quixstreams", "calls", topic, events)["calls"])
    what = "function calls to change a record, against quixstreams"
    detail = (
        f"{sum(ours):.0f} against {sum(theirs):.0f}; "
        f"without built-ins {ours.of_python:.0f} against {theirs.of_python:.0f}"
    )
    target = at_most(128 / 124, COUNT_MARGIN)
    return Row(TOPIC, what, sum(ours) / sum(theirs), "x as many", detail, target)


def other_values(workers: Workers, work: str, effort: Effort) -> Row:
    backlog = OTHER_VALUES[work]
    events = effort.size(backlog.events, tiny=TINY_EVENTS)
    topic = filled(workers.server, events, keys=effort.size(backlog.keys, tiny=2))
    runs: dict[str, list[Any]] = {"effactor": [], "quixstreams": []}
    for _ in range(max(1, effort.repetitions // 3)):
        for library, found in runs.items():
            found.append(workers.run(library, work, topic, events))
    return compared(backlog.what, runs, dict.fromkeys(runs, events))


async def rows(effort: Effort) -> list[Row]:
    """Measure a third as often as elsewhere: a run must be long enough to include commits."""
    node = run_path(str(HERE.parent / "tests" / "support" / "kafka_node.py"))
    many = effort.times(EVENTS)
    sizes = {"effactor": many, "faust": many // 10, "quixstreams": many}
    results: dict[tuple[str, str], list[Any]] = {(w, name): [] for w in WHAT for name in sizes}
    few = many // 4  # both keep each new key, quixstreams on disk
    with_new_keys: dict[str, list[Any]] = {"effactor": [], "quixstreams": []}
    rounds = max(1, effort.repetitions // 3)
    with node["any_kafka"]() as server:
        topics = {size: filled(server.address, size) for size in (many, many // 10)}
        new_keys = filled(server.address, few, keys=few)
        workers = Workers(server.address, node["PEERS"])
        for _ in range(rounds):
            for (work, name), found in results.items():
                found.append(workers.run(name, work, topics[sizes[name]], sizes[name]))
            for name, found in with_new_keys.items():
                found.append(workers.run(name, "table", new_keys, few))
        table_rounds = TABLE_ROUNDS if rounds > 1 else 1
        for _ in range(rounds, table_rounds):
            for name in ("effactor", "quixstreams"):
                results["table", name].append(workers.run(name, "table", topics[many], many))
        of_values = [
            *records(workers, topics[many], many, table_rounds),
            calls_for_a_record(workers, effort),
            *(other_values(workers, work, effort) for work in OTHER_VALUES),
        ]

    def against(work: str, other: str) -> Row:
        theirs = results[work, other]
        runs = {"effactor": results[work, "effactor"][: len(theirs)], other: theirs}
        return compared(WHAT[work], runs, sizes, BASELINES[work, other])

    def growth(work: str) -> Row:
        used = [it["memory"] for it in results[work, "effactor"]]
        more = median(late - early for early, late in used) / 1e6
        detail = f"{median(early for early, _ in used) / 1e6:.0f} MB after {many // 12:,} events"
        what = f"memory after {many * 10 // 12:,} events: {WHAT[work]}"
        return Row(TOPIC, what, more, "MB more", detail, at_most(10))

    others = "faust", "quixstreams"
    return [
        *(against(work, other) for work in WHAT for other in others),
        *of_values,
        compared(NEW_KEYS, with_new_keys, dict.fromkeys(with_new_keys, few), 1.3),
        *map(growth, WHAT),
    ]
