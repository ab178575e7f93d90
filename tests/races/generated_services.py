"""The oracle of `pytest --races`: race the twins of generated services, and judge the output.

    python tests/support/run_module.py races.generated_services FIRST_SEED COUNT [--keep DIR]

prints each service that gets a wrong result, and then the figures.
"""

import os
import re
import subprocess
from argparse import ArgumentParser
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp
from typing import Final, NamedTuple
from xml.etree import ElementTree as ET

from postgres_node import PostgresNode, new_postgres
from races.service_drawing import Service, Twin, draw_service
from races.service_sources import (
    FIRST_ROUTE,
    SECOND_ROUTE,
    sequential_tests,
    service_source,
    threaded_test,
)
from races.service_templates import DJANGO_CONFTEST
from sessions import ENVIRONMENT, MODULE, PYTEST

CALCULATE: Final = "an-update-is-lost"
LOCK_ROW: Final = "an-update-is-lost-that-the-database-cannot-calculate"
ONCE: Final = "a-coupon-or-a-token-is-accepted-twice"
LOCK: Final = "the-last-item-is-sold-twice"
UNIQUE: Final = "a-row-is-created-twice-or-an-integrityerror-answers-500"
WRITE_FIRST: Final = "on-sqlite-database-is-locked"

_BATCH: Final = 12
"""So many services share a session."""

_SECONDS_PER_TWIN: Final = 180


def _field(report: str, label: str) -> str:
    found = re.search(rf"(?m)^  {label}: +(.*(?:\n {{4,}}.*)*)", report)
    return " ".join(found[1].split()) if found else ""


class Report(NamedTuple):
    """A race that has failed a test."""

    test: str
    fix: str
    section: str


def is_right_fix(report: Report, service: Service) -> bool:
    """Tell whether the advice makes the faulty twin correct."""
    if report.section == WRITE_FIRST:
        has_transaction = service.framework != "django" or service.is_atomic or service.commits_late
        return service.database == "sqlite" and has_transaction
    if service.kind == "lost update" and service.is_variant and "+ 1" in report.fix:
        return False
    sections = {
        "lost update": [CALCULATE, LOCK_ROW, LOCK],
        "limit": [CALCULATE, ONCE, LOCK] if service.is_variant else [LOCK],
        "name": [UNIQUE],
        "overlap": [LOCK],
    }
    return report.section in sections.get(service.kind, [ONCE, LOCK])


class Outcome(NamedTuple):
    """What a session says about a twin.

    Attributes:
        headings: The lines of the table under which, or in which, its routes are named.
        baseline: That of the whole session.
    """

    reports: list[Report]
    headings: list[str]
    baseline: str
    folder: Path

    def has_line(self, *kinds: str) -> bool:
        """Tell whether the table lists one of its pairs as one of these."""
        return any(heading.startswith(kinds) for heading in self.headings)

    @property
    def verdict(self) -> str:
        """One of `red`, `not raced`, `green` and `unlisted`."""
        if self.reports:
            return "red"
        if self.has_line("not raced:"):
            return "not raced"
        return "green" if self.has_line("ok ", "response ") else "unlisted"


def _read_outcome(folder: Path, twin: Twin) -> Outcome:
    reports: list[Report] = []
    results = ET.parse(folder / "results.xml")  # noqa: S314 - our own session has written it
    for failure in [*results.iter("failure"), *results.iter("error")]:
        texts = re.split(r"(?m)^race \(\w+\): ", failure.text or "")[1:]
        assert texts, f"a test in {folder} has failed without a race:\n{failure.text}"
        for text in texts:
            section = _field(text, "see").partition("#")[2]
            reports.append(Report(_field(text, "test"), _field(text, "fix"), section))
    output = (folder / "output.txt").read_text(encoding="utf-8")
    table, _, rest = output.rpartition("= races =")[2].partition("\neffactor_accepted_races =")
    blocks = re.split(r"\n(?=\S)", table)
    return Outcome(
        [each for each in reports if f"test_{twin.name}.py" in each.test],
        [block.partition("\n")[0] for block in blocks if f"/{twin.name}/" in block],
        re.split(r"\n(?=\S)", rest)[0],
        folder,
    )


class Result(NamedTuple):
    """The outcomes of both twins."""

    service: Service
    faulty: Outcome
    correct: Outcome

    def problems(self) -> list[str]:
        """List all that is short of perfect."""
        problems: list[str] = []
        for name, outcome, wanted in (
            ("faulty", self.faulty, "red"),
            ("correct", self.correct, "green"),
        ):
            if outcome.verdict != wanted:
                reasons = [each for each in outcome.headings if each.startswith("not raced:")]
                problems += [f"the {name} twin is {outcome.verdict}", *reasons]
            is_refusal_recognized = self.service.refusal != HTTPStatus.OK
            if is_refusal_recognized and any("_visit] twice" in each for each in outcome.headings):
                problems.append(f"a refusal of the {name} twin is an operation")
        if len(self.faulty.reports) > 1:
            problems.append(f"{len(self.faulty.reports)} reports")
        for report in self.faulty.reports:
            if not report.fix:
                problems.append("no fix")
            elif not is_right_fix(report, self.service):
                problems.append(f"wrong fix {report.section}")
        return problems

    def __str__(self) -> str:
        return f"{'; '.join(self.problems())} | {self.service} | {self.faulty.folder.name}"


class Figures(NamedTuple):
    """Counts over many services. *missed* are the faulty twins that are not even `not raced`."""

    services: int
    red: int
    missed: int
    correct_but_red: int
    reported_repeatedly: int
    findings: int
    fixes: int
    right_fixes: int


def figures_of(results: Sequence[Result]) -> Figures:
    """Count."""
    fixes = [
        is_right_fix(report, each.service)
        for each in results
        for report in each.faulty.reports
        if report.fix
    ]
    return Figures(
        services=len(results),
        red=sum(each.faulty.verdict == "red" for each in results),
        missed=sum(each.faulty.verdict not in ("red", "not raced") for each in results),
        correct_but_red=sum(each.correct.verdict == "red" for each in results),
        reported_repeatedly=sum(len(each.faulty.reports) > 1 for each in results),
        findings=sum(len(each.faulty.reports) for each in results),
        fixes=len(fixes),
        right_fixes=sum(fixes),
    )


def _batches(services: Iterable[Service]) -> Iterator[list[Service]]:
    """Group those with the same ORM and database."""
    waiting: dict[tuple[bool, str], list[Service]] = {}
    for service in services:
        key = service.framework == "django", service.database
        waiting.setdefault(key, []).append(service)
        if len(waiting[key]) == _BATCH:
            yield waiting.pop(key)
    yield from waiting.values()


def _twins(*services: Service) -> list[Twin]:
    return [Twin(service, is_correct) for service in services for is_correct in (False, True)]


@dataclass(frozen=True)
class Oracle:
    """Runs sessions, each with its sources and its output in a new folder below *root*."""

    root: Path
    server: PostgresNode

    def _run(self, twins: Sequence[Twin], tests: Callable[[Twin], str], baseline: str = "") -> Path:
        first = twins[0].service
        folder = Path(mkdtemp(prefix=f"from{first.seed}-", dir=self.root))
        files = {"pytest.ini": f"[pytest]\neffactor_accepted_races ={baseline}\n"}
        if first.framework == "django":
            files["conftest.py"] = DJANGO_CONFTEST
        for twin in twins:
            files[f"{twin.name}.py"] = service_source(twin)
            files[f"test_{twin.name}.py"] = tests(twin)
        for name, text in files.items():
            (folder / name).write_text(text, encoding="utf-8")
        url = self.server.new_database() if first.database == "postgres" else ""
        options = ["-q", "-rN", "--assert=plain", "--tb=short", "--junitxml=results.xml"]
        if tests is sequential_tests:
            options += ["-p", MODULE, f"--races={url}" if url else "--races"]
        with (folder / "output.txt").open("wb") as output:
            status = subprocess.call(
                [*PYTEST, *options],
                cwd=folder,
                env=os.environ | ENVIRONMENT | {"SERVICE_POSTGRES": url},
                stdout=output,
                stderr=output,
                timeout=_SECONDS_PER_TWIN * len(twins),
            )
        expected = (0, 1) if tests is sequential_tests else (0,)
        has_run = status in expected and (folder / "results.xml").exists()
        assert has_run, (folder / "output.txt").read_text(encoding="utf-8")
        return folder

    def race(self, services: Iterable[Service]) -> Iterator[Result]:
        """Run the tests of both twins with `--races`."""
        for batch in _batches(services):
            folder = self._run(_twins(*batch), sequential_tests)
            for service in batch:
                faulty, correct = (_read_outcome(folder, twin) for twin in _twins(service))
                yield Result(service, faulty, correct)

    def baseline_problems(self, results: Iterable[Result]) -> Iterator[str]:
        """Paste the baseline of the red twins, and give each a new route with the same bug."""
        baselines = {each.service: each.faulty.baseline for each in results if each.faulty.reports}
        for batch in _batches(baselines):
            twins = [Twin(service, is_correct=False, has_second_route=True) for service in batch]
            baseline = "".join(dict.fromkeys(baselines[service] for service in batch))
            folder = self._run(twins, sequential_tests, baseline)
            for twin in twins:
                failed = " ".join(each.test for each in _read_outcome(folder, twin).reports)
                if f"::test_{FIRST_ROUTE}_" in failed:
                    yield f"the accepted race fails a test | {twin.service} | {folder.name}"
                if f"::test_{SECOND_ROUTE}_" not in failed:
                    yield f"the baseline hides a new race | {twin.service} | {folder.name}"

    def thread_problems(self, services: Iterable[Service]) -> Iterator[str]:
        """List the twins on Postgres that real threads show not to be faulty, or not correct."""
        for batch in _batches(each for each in services if each.database == "postgres"):
            folder = self._run(_twins(*batch), threaded_test)
            for twin in _twins(*batch):
                verdict = (folder / f"{twin.name}.verdict").read_text(encoding="utf-8")
                if verdict != ("green" if twin.is_correct else "red"):
                    yield f"{twin.name} is {verdict} with threads | {twin.service} | {folder.name}"


def _show(line: object) -> None:
    print(line, flush=True)  # noqa: T201 - the output of the command


def main() -> None:
    """Run the command."""
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("first_seed", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("--keep", type=Path, help="the folder for sources and outputs")
    parser.add_argument("--baseline", action="store_true", help="also paste the baselines")
    arguments = parser.parse_args()
    seeds = range(arguments.first_seed, arguments.first_seed + arguments.count)
    with TemporaryDirectory() as temporary, new_postgres() as server:
        root = Path(arguments.keep or temporary).resolve()
        root.mkdir(parents=True, exist_ok=True)
        oracle = Oracle(root, server)
        results: list[Result] = []
        for result in oracle.race(map(draw_service, seeds)):
            results.append(result)
            if result.problems():
                _show(result)
        if arguments.baseline:
            for problem in oracle.baseline_problems(results):
                _show(problem)
    _show(figures_of(results))


if __name__ == "__main__":
    main()
