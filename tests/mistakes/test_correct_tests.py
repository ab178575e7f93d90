"""The second half of the generator of mistakes: correct tests, in common styles, get no warning.

Each generated file combines a way to run a workflow, a kind of fake, a way to share the fakes, and
a decorator. In each, a purchase does not need the fake of the refund.
"""

from itertools import product
from pathlib import Path
from typing import Final

import pytest
from race_sessions import output_of

pytestmark = pytest.mark.process

# NUMBER differs in each file, so that the tests of one file do not use the fakes of another.
HEAD: Final = """
from unittest import mock
import pytest
from effactor import Actor, free_call, free_sleep, free_wait_for_signal, program
from effactor.interpreters import dry_run, explore, simulate
from effactor.testing import crash_sweep

async def charge_NUMBER(cents): raise OSError("the real bank")
async def refund_NUMBER(cents): raise OSError("the real bank")
def log(): ...

@program
def order(is_returned):
    yield from free_call(charge_NUMBER, 5)
    if is_returned:
        yield from free_call(refund_NUMBER, 5)

def make_fakes():
    return {real: FAKE for real in (charge_NUMBER, refund_NUMBER)}

def run(sim, workflow, fakes):
    for real, fake in fakes.items():
        sim.answer(real, fake)
    sim.run(workflow)
"""
RUNNERS: Final = [
    "run(sim, order(is_returned), fakes)",
    "assert explore(lambda sim: run(sim, order(is_returned), fakes)).ok",
    "assert simulate(lambda sim: run(sim, order(is_returned), fakes)).ok",
    "dry_run(order(is_returned), answers=fakes)",
]
PLAIN_FAKES: Final = ["None", "(lambda cents: None)"]
MOCKS: Final = [
    "mock.Mock(return_value=None)",
    "mock.MagicMock(side_effect=lambda cents: None)",
    "mock.create_autospec(lambda cents: None, return_value=None)",
]
DECORATORS: Final = ["", '@mock.patch(__name__ + ".log", lambda: None)']
SHARED_FIXTURE: Final = """
@pytest.fixture(scope="module")
def fakes():
    return make_fakes()

DECORATOR
def test_purchase(SIM fakes, is_returned=False):
    RUN

DECORATOR
def test_return(SIM fakes, is_returned=True):
    RUN
"""
PARAMETRIZED: Final = """
@pytest.mark.parametrize("is_returned", [True, False], ids=["return", "purchase"])
DECORATOR
def test_order(SIM is_returned):
    fakes = make_fakes()
    RUN
"""
ONLY_A_GUARD: Final = """
DECORATOR
def test_purchase(SIM is_returned=False):
    fakes = make_fakes()
    RUN
    fakes[refund_NUMBER].assert_not_called()
"""
SIGNALS: Final = """
@program
def deliver(name, delay):
    if delay is not None:
        yield from free_sleep(delay)
        yield from free_wait_for_signal(name)

@pytest.mark.parametrize(
    ("name", "delay"), [("early", 5), ("late", 0), pytest.param("late", None, id="purchase")]
)
def test_delivery(name, delay):
    options = {"cancel": False, "late_signals": False, "max_downtime": 0}
    assert crash_sweep(deliver(name, delay), signals={name: None}, **options).ok
"""
PATCHED_HOOK: Final = """
def sign_off(): raise OSError("the real directory")

class Session(Actor[str]):
    def on_receive(self, message): ...
    def on_stopped(self): sign_off()

@pytest.fixture
def directory():
    with mock.patch(__name__ + ".sign_off"):
        yield

def test_after_sim(sim, directory): sim.spawn(Session)
def test_before_sim(directory, sim): sim.spawn(Session)
"""
METHODS: Final = """
class Bank:
    def refund(self): ...
    def wire(self): ...

bank = Bank()

def test_purchase(sim):
    sim.answer(bank.refund, None)
    sim.answer(bank.wire, None)

def test_return(sim):
    sim.answer(bank.refund, None)
    sim.run(free_call(bank.refund))

def test_transfer():
    dry_run(free_call(bank.wire), answers={bank.wire: None})
"""
REALLY_UNUSED: Final = """
@pytest.mark.parametrize("number", range(3))
def test_purchase(sim, number):
    run(sim, order(False), make_fakes())
"""


def correct_files(stride: int = 1) -> list[str]:
    """Return every *stride*-th combination of styles, and the files that are written by hand."""
    styles = [
        *product([SHARED_FIXTURE, PARAMETRIZED], PLAIN_FAKES + MOCKS),
        *product([ONLY_A_GUARD], MOCKS),
    ]
    files: list[str] = []
    for (tests, fake), runner, decorator in product(styles, RUNNERS, DECORATORS):
        text = (HEAD + tests).replace("FAKE", fake).replace("DECORATOR", decorator)
        text = text.replace("SIM", "sim," if runner.startswith("run") else "")
        files.append(text.replace("RUN", runner))
    return [*files[::stride], HEAD + SIGNALS, HEAD + PATCHED_HOOK, HEAD + METHODS]


def session_of(files: list[str], folder: Path, *options: str) -> str:
    for number, text in enumerate(files):
        source = text.replace("NUMBER", str(number)).replace("FAKE", "None")
        (folder / f"test_{number}.py").write_text(source, encoding="utf-8")
    return output_of(folder, "-q", "--effactor-schedules=2", *options)


SELECTIONS: Final = [
    "-n2",
    "-k purchase",
    "-n2 -k purchase",
    "test_0.py::test_purchase",
    "test_0.py --deselect=test_0.py::test_return",
]
SAMPLE: Final = 9
"""A stride that reaches each runner and each decorator."""


@pytest.mark.parametrize(
    ("options", "stride"),
    [
        ("", 1),
        *((options, SAMPLE) for options in SELECTIONS),
        *(pytest.param(options, 1, marks=pytest.mark.campaign) for options in SELECTIONS),
    ],
)
def test_a_correct_suite_ends_with_its_counts_alone(
    tmp_path: Path, options: str, stride: int
) -> None:
    output = session_of(correct_files(stride), tmp_path, *options.split())
    schedules, count, status = output.rpartition("[100%]\n")[2].splitlines()
    assert "simulated test" in schedules
    assert "warning" not in count
    assert status == "exit status 0"


@pytest.mark.parametrize("options", ["", "-n2"])
def test_a_fake_that_no_test_uses_is_named_once(tmp_path: Path, options: str) -> None:
    output = session_of([HEAD + REALLY_UNUSED, correct_files()[0]], tmp_path, *options.split())
    [warning] = [line for line in output.splitlines() if "no run has used" in line]
    assert warning.startswith(
        "test_0.py::test_purchase[0]: no run has used the answer for refund_0"
    )
    assert "delete" not in warning


def test_only_the_failed_test_names_a_fake_that_it_has_not_reached(tmp_path: Path) -> None:
    output = session_of([HEAD + REALLY_UNUSED + "    assert number != 1"], tmp_path)
    [warning] = [line for line in output.splitlines() if "no run has used" in line]
    assert warning.startswith("test_0.py::test_purchase[1]")


@pytest.mark.parametrize(
    "skip", ["def test_return(): pytest.skip()", "pytest.importorskip('bank')"]
)
def test_a_test_that_was_skipped_may_use_the_fake(tmp_path: Path, skip: str) -> None:
    assert "no run has used" not in session_of([HEAD + REALLY_UNUSED, HEAD + skip], tmp_path)


def test_a_file_that_was_not_selected_may_use_the_fake(tmp_path: Path) -> None:
    files = [HEAD + REALLY_UNUSED, correct_files()[0]]
    assert "no run has used" not in session_of(files, tmp_path, "test_0.py")
