"""Run `pytest --races` in a process of its own, and read its table and its reports."""

import os
import re
from pathlib import Path

from plugin_sessions import AUTO
from sessions import ENVIRONMENT, PYTEST, WARM_PYTEST, plugin_options
from warm_python import WarmPython

_WARM_PYTHON = WarmPython("pytest", "effactor_interpreters.testing.races.session")


def _options() -> tuple[str, ...]:
    return "-c", os.devnull, "--rootdir=.", "--confcutdir=.", *plugin_options(), *AUTO


def command(*arguments: str) -> list[str]:
    """Return the command line of a session that reads no configuration."""
    return [*PYTEST, *_options(), *arguments]


def output_of(folder: Path, *arguments: str, **variables: str) -> str:
    """Run a session, and return what it prints, with its exit status at the end."""
    # In CI, pytest would repeat each report in its short summary.
    variables = os.environ | ENVIRONMENT | {"CI": "", "BUILD_NUMBER": ""} | variables
    result = _WARM_PYTHON.run([*WARM_PYTEST, *_options(), *arguments], folder, variables)
    print(result.stdout, result.stderr)  # noqa: T201 - for the report of a failure
    return f"{result.stdout}{result.stderr}exit status {result.returncode}"


def table_in(output: str) -> str:
    """Return the table at the end, with each row in one line."""
    return re.sub(r"\n {14}", "  ", output.rpartition("= races =")[2])


def reason_for(pair: str, output: str, title: str = "not raced") -> str:
    """Return the reason under which the table lists a pair; empty if there is none."""
    found = re.search(rf"(?m)^{title}: (.*)\n(?: .*\n)* +{re.escape(pair)}  ", table_in(output))
    return " ".join(found[1].split()) if found else ""


def baseline_in(output: str) -> list[str]:
    """Return the lines that a session offers for `effactor_accepted_races`."""
    offered = re.split(r"\n(?=\S)", output.partition("\neffactor_accepted_races =")[2])[0]
    return [line.strip() for line in offered.strip().splitlines()]


def kinds_in(output: str, only: str = "", *, without: str = "^$") -> dict[str, str]:
    """Read the kind of each pair, also of the folded ones. The two patterns select among them."""
    kinds: dict[str, str] = {}
    kind = ""
    for line in table_in(output).splitlines():
        if row := re.match(r"(data|error|accepted|response|ok) +(.+?)  +\d+ schedule", line):
            kind = row[1]
            kinds.setdefault(row[2], kind)
        elif folded := re.match(r" +also (.+?)  ", line):
            kinds.setdefault(folded[1], kind)
    return {
        routes: kind
        for routes, kind in kinds.items()
        if re.search(only, routes) and not re.search(without, routes)
    }


def failed_tests(output: str) -> list[str]:
    """List the names of the tests that have failed, or have had an error."""
    return re.findall(r"(?m)^(?:FAILED|ERROR) \S+::(\S+)", output)


def report_on(routes: str, output: str) -> str:
    """Return the report of the first finding of a pair."""
    _, *rest = re.split(rf"\nrace \(\w+\): {re.escape(routes)}\n", output)
    assert rest, f"no finding of {routes} was reported"
    return re.split(r"\n(?:race \(|_+ |=+ )", rest[0])[0]
