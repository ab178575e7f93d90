"""What the interpreters tell the running pytest test, whoever has called them.

The pytest plugin imports this module in each session, so it imports nothing else of effactor.
"""

import sys
import threading
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Final
from warnings import warn


class UnusedFake(str):
    """The warning that no run has used an answer or a signal that the test has provided.

    Tests share their fakes, so only a whole session of pytest can tell whether that is a mistake.

    Attributes:
        fake: Identifies the fake in all tests and processes.
    """

    __slots__ = ("fake",)
    fake: str

    @staticmethod
    def of(fake: str, text: str) -> UnusedFake:
        warning = UnusedFake(text)
        warning.fake = fake
        return warning


class Warnings:
    """The warnings of several runs, each once.

    A warning such as "no run has used this answer" is only true if it is true of all runs. So a run
    can refute a warning of the earlier and the later runs.
    """

    def __init__(self) -> None:
        self._texts: dict[str, None] = {}
        self.refuted: set[str] = set()

    def add(self, texts: Iterable[str], refuted: Iterable[str] = ()) -> None:
        self._texts |= dict.fromkeys(texts)
        self.refuted.update(refuted)

    def __iter__(self) -> Iterator[str]:
        return (text for text in self._texts if text not in self.refuted)


@dataclass(slots=True)
class Complaint:
    """A mistake that is reported when the test has passed, unless it is cancelled before.

    Attributes:
        report: Raises `AssertionError` or reports a warning; None if the complaint is cancelled.
    """

    report: Callable[[], None] | None

    def cancel(self) -> None:
        self.report = None


def _print_to_stderr(line: str) -> None:
    if sys.stderr is not None:  # it is None under pythonw
        print(line, file=sys.stderr, flush=True)  # noqa: T201


@dataclass(frozen=True, slots=True)
class Terminal:
    """Where a search tells the waiting user of a failure, before the report is ready.

    Attributes:
        write_line: Shows a line at once, even if the output of tests is captured.
        no_failures: The exceptions that end a search but are no failure, such as that of a skip.
        quiet_steps: An analysis shows no progress before its reruns have about this many steps.
    """

    write_line: Callable[[str], object] = _print_to_stderr
    no_failures: tuple[type[BaseException], ...] = ()
    quiet_steps: int = 0


_TERMINAL_OF_SCRIPTS: Final = Terminal(quiet_steps=2_000)
"""A script that finds a small race prints the same on a slow machine as on a fast one."""


@dataclass(slots=True)
class Remarks:
    """What the runs, searches and sweeps of one test have to say besides their results."""

    terminal: Terminal = field(default_factory=Terminal)
    warnings: Warnings = field(default_factory=Warnings)
    complaints: dict[object, Complaint] = field(default_factory=dict[object, Complaint])

    def report_complaints(self) -> None:
        __tracebackhide__ = True
        for complaint in self.complaints.values():
            if complaint.report is not None:
                complaint.report()


class _EagerStep(threading.local):
    is_running: bool = False


eager_step: Final = _EagerStep()
"""Django's eager worker says here whether this thread performs a step. `--races` reads it, too."""

_remarks: ContextVar[Remarks | None] = ContextVar("remarks", default=None)
"""The pytest plugin sets this variable for each test, and the functions below add to it."""


@contextmanager
def collect_remarks() -> Generator[Remarks]:
    """Yield an object that receives the remarks of all runs in the block."""
    remarks = Remarks()
    token = _remarks.set(remarks)
    try:
        yield remarks
    finally:
        _remarks.reset(token)


@contextmanager
def without_complaints() -> Generator[None]:
    """Drop the complaints of the block, because other tests may use its results."""
    test = _remarks.get()
    with collect_remarks() as remarks:
        if test is not None:
            remarks.warnings = test.warnings
            remarks.terminal = test.terminal
        yield


def current_terminal() -> Terminal:
    """Return the terminal of the running test, or else stderr."""
    remarks = _remarks.get()
    return _TERMINAL_OF_SCRIPTS if remarks is None else remarks.terminal


def report_warnings(warnings: Iterable[str], refuted: Iterable[str] = ()) -> None:
    """Show warnings in pytest's summary, if a test is running."""
    remarks = _remarks.get()
    if remarks is not None:
        remarks.warnings.add(warnings, refuted)


def report_or_warn(warnings: Iterable[str], refuted: Iterable[str]) -> None:
    """Like `report_warnings`, for a function whose result does not show its warnings.

    Outside of a test, the caller of that function gets them as `RuntimeWarning`.
    """
    if _remarks.get() is not None:
        report_warnings(warnings, refuted)
        return
    for text in warnings:
        warn(text, RuntimeWarning, stacklevel=3)


def complain_later(report: Callable[[], None], key: object = None) -> Complaint:
    """Call *report* when the running test has passed, unless the complaint is cancelled before.

    All calls in one test that give the same *key* share the complaint of the first call.
    """
    complaint = Complaint(report)
    remarks = _remarks.get()
    if remarks is None:
        return complaint
    return remarks.complaints.setdefault(key or object(), complaint)
