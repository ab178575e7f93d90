"""The laws notice errors: each of these deliberate ones in the engine breaks a law.

A mutant is one change to the packages, made in a process of its own where the laws run.
"""

import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import cast

import pytest

pytestmark = pytest.mark.campaign

HERE = Path(__file__).parent
ENGINE = "effactor_interpreters.fibers."


@dataclass(frozen=True)
class Mutant:
    """One change: in *module*, *old* becomes *new*, and then *breaks*.

    Laws whose names begin with *topic* are checked first: one is known not to hold then.
    """

    breaks: str
    topic: str
    module: str
    old: str
    new: str

    def __str__(self) -> str:
        return self.breaks


MUTANTS = [
    # ------------------------------------------------------------ frames
    Mutant(
        "a finalizer is skipped on an interrupt",
        "resources",
        ENGINE + "frames",
        "(frame_kind != ON_INTERRUPT or kind == INTERRUPT)",
        "(frame_kind == ON_INTERRUPT) == (kind == INTERRUPT)",
    ),
    Mutant(
        "a finalizer is skipped after success",
        "resources",
        ENGINE + "frames",
        "return EVALUATE, finalizer, _begin_cleanup(fiber, SUCCESS, value, frames)",
        "return EVALUATE, Pure(None), _begin_cleanup(fiber, SUCCESS, value, frames)",
    ),
    Mutant(
        "a finalizer runs twice after a bad end",
        "resources",
        ENGINE + "frames",
        "fiber.frames = _begin_cleanup(fiber, kind, error, frames)",
        "fiber.frames = (ENSURE, payload, _begin_cleanup(fiber, kind, error, frames))",
    ),
    Mutant(
        "an interrupt that waited for a finalizer is forgotten",
        "resources",
        ENGINE + "frames",
        "if not fiber.interrupted or fiber.masked:",
        "if True:",
    ),
    Mutant(
        "lash recovers from defects",
        "functor",
        ENGINE + "frames",
        "elif kind == FAILURE:\n            recovery",
        "elif kind in {FAILURE, DEFECT} and frame_kind != EXIT:\n            recovery",
    ),
    Mutant(
        "attempt answers defects",
        "errors",
        ENGINE + "frames",
        "        elif kind == FAILURE:\n            recovery",
        "        elif kind == FAILURE or (kind, frame_kind) == (DEFECT, ATTEMPT):\n"
        "            recovery",
    ),
    Mutant(
        "catch does not look at the class",
        "errors",
        ENGINE + "frames",
        "if frame_kind == CATCH and is_one_of(error, payload.classes):",
        "if frame_kind == CATCH:",
    ),
    Mutant(
        "lash gets answers too",
        "functor",
        ENGINE + "frames",
        "(LASH, node.function, frames)",
        "(LASH, node.function, (0, node.function, frames))",
    ),
    Mutant(
        "a handler stays in force after its program has answered",
        "monad",
        ENGINE + "frames",
        "if kind == EFFECTS:\n        fiber.effects = payload",
        "if kind == EFFECTS:\n        pass",
    ),
    Mutant(
        "a handler stays in force after its program has failed",
        "monad",
        ENGINE + "frames",
        "elif frame_kind == EFFECTS:\n            fiber.effects = payload",
        "elif frame_kind == EFFECTS:\n            pass",
    ),
    Mutant(
        "the end of an inner uninterruptible program ends the outer one",
        "resources",
        ENGINE + "frames",
        "elif kind == MASK:\n        fiber.masked -= 1",
        "elif kind == MASK:\n        fiber.masked = 0",
    ),
    Mutant(
        "an acquisition can be interrupted",
        "resources",
        ENGINE + "frames",
        "return node.acquire, (ACQUIRE, node, frames)",
        "fiber.masked -= 1\n    return node.acquire, (ACQUIRE, node, frames)",
    ),
    Mutant(
        "a scope is not closed after a bad end",
        "resources",
        ENGINE + "frames",
        "kind, error, frames = close(fiber, payload, kind, error, frames)",
        "pass",
    ),
    # ------------------------------------------------------------ fibers
    Mutant(
        "map calls its function twice",
        "functor",
        ENGINE + "fiber",
        "if kind == MAP:\n                            value = payload(value)",
        "if kind == MAP:\n                            value = payload(payload(value))",
    ),
    Mutant(
        "a second run of a block resumes the first one's generator",
        "interpreter",
        ENGINE + "fiber",
        "node.function.begin(*node.args, **node.kwargs)",
        "node.function.function.__dict__.setdefault("
        "node, node.function.begin(*node.args, **node.kwargs))",
    ),
    Mutant(
        "a failure that passes through finally becomes a defect",
        "resources",
        ENGINE + "frames",
        "fiber.mark_as_failure(raised)",
        "pass",
    ),
    Mutant(
        "what a loser was given is lost",
        "concurrency: an interrupted get does not lose the item of the queue",
        ENGINE + "fiber",
        "if kind == GIVEN:\n                value.take_back()\n",
        "if kind == GIVEN:\n                pass\n",
    ),
    Mutant(
        "an interrupt that came before a turn is forgotten",
        "concurrency: race does not start programs after the first result",
        ENGINE + "fiber",
        "if self.interrupted and not self.masked:\n            if kind == FORKED and type",
        "if kind == INTERRUPT:\n            if kind == FORKED and type",
    ),
    Mutant(
        "what a handler performs is not left to those further out",
        "monad",
        ENGINE + "fiber",
        "frames = (EFFECTS, self.effects, frames)",
        "frames = (EFFECTS, replacement.handlers, frames)",
    ),
    # ------------------------------------------------------------ groups
    Mutant(
        "losers are not interrupted",
        "interpreter: bind equals two separate runs",
        ENGINE + "parallel",
        "interrupt(self.branches())",
        "pass",
    ),
    Mutant(
        "losers are not awaited",
        "resources: a nested uninterruptible section does not end the outer section",
        ENGINE + "parallel",
        "if self.running or self.leaving:",
        "if self.decided is None and self.running:",
    ),
    Mutant(
        "results are in order of completion",
        "concurrency: zip with pure returns a pair",
        ENGINE + "parallel",
        "self.results[number] = outcome.value",
        "self.results = [*self.results[1:], outcome.value]",
    ),
    Mutant(
        "the limit of concurrency is ignored",
        "concurrency: gather never runs more programs than its limit",
        ENGINE + "parallel",
        "while len(self.running) < self.limit:",
        "while True:",
    ),
    Mutant(
        "the defect of a loser is lost",
        "concurrency: race raises the defect of an interrupted program",
        ENGINE + "parallel",
        "self._defects.append(outcome.defect)",
        "pass",
    ),
    # ------------------------------------------------------------ time and forks
    Mutant(
        "a timeout does not interrupt",
        "concurrency: a timeout interrupts the program and then fails",
        ENGINE + "timeouts",
        "self.child.interrupt()",
        "self._ended(FailedWith(None))",
    ),
    Mutant(
        "a scope does not interrupt its forks",
        "concurrency: a scope interrupts its forks at its end and waits for them",
        ENGINE + "fork_and_join",
        "fork.fiber.interrupt()",
        "pass",
    ),
    Mutant(
        "a scope does not await its forks",
        "concurrency: a scope interrupts its forks at its end and waits for them",
        ENGINE + "fork_and_join",
        "if fork.when_ended(self):",
        "if False:",
    ),
    Mutant(
        "a scope releases in order of acquisition",
        "resources",
        ENGINE + "scopes",
        "list(self.finalizers.values())",
        "list(reversed(self.finalizers.values()))",
    ),
    # ------------------------------------------------------------ programs
    Mutant(
        "retry is off by one",
        "schedules",
        "effactor.schedules._kinds",
        "return Decision(0.0, state - 1) if state else None",
        "return Decision(0.0, state - 1) if state > 1 else None",
    ),
    Mutant(
        "a delay is not waited for",
        "schedules",
        "effactor.programs._retries",
        "if sleep.seconds > 0:",
        "if sleep.seconds > 1:",
    ),
    Mutant(
        "tap changes the answer",
        "monad",
        "effactor.programs._program",
        "return FlatMap(self.function(answer), Always(Pure(answer)))",
        "return self.function(answer)",
    ),
    Mutant(
        "pickle mixes up the parts",
        "values",
        "effactor.programs._structure",
        "return nodes[leaf.index] if",
        "return nodes[0] if",
    ),
]


type Noticed = dict[Mutant | None, tuple[str | None, str]]


@pytest.fixture(scope="module")
def noticed(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Noticed:
    """Tell for none, and for each mutant of the selected tests, which law does not hold."""
    mutants = [
        cast("Mutant", item.callspec.params["mutant"])
        for item in request.session.items
        if isinstance(item, pytest.Function)
        if "noticed" in item.fixturenames and hasattr(item, "callspec")
    ]
    done = subprocess.run(
        [sys.executable, str(HERE / "reduced.py")],
        # Coverage would look for the lines of mutants in the packages.
        env={
            **{name: value for name, value in os.environ.items() if "COVERAGE" not in name},
            "PYTHONPATH": os.pathsep.join(sys.path),
        },
        cwd=tmp_path_factory.mktemp("laws"),
        input=json.dumps(
            [[mutant.topic, mutant.module, mutant.old, mutant.new] for mutant in mutants]
        ),
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    laws = [json.loads(line) for line in done.stdout.splitlines()]
    assert len(laws) == 1 + len(mutants), done.stderr
    return {mutant: (law, done.stderr) for mutant, law in zip([None, *mutants], laws, strict=True)}


def test_the_laws_hold_without_a_mutation(noticed: Noticed) -> None:
    broken_law, _ = noticed[None]
    assert broken_law is None


@pytest.mark.parametrize("mutant", MUTANTS, ids=str)
def test_a_law_breaks_if(mutant: Mutant, noticed: Noticed) -> None:
    law, errors = noticed[mutant]
    assert law is not None, f"no law has noticed that {mutant}\n{errors}"
    print(f"{mutant}: {law}")  # noqa: T201 - shown by pytest -s: who has noticed it
