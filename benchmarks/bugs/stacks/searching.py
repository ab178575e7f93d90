"""The searches of effactor in one stack, with its default settings."""

import re
import time
from dataclasses import dataclass
from typing import Final

from benchmarks.bugs.stacks.catalogue import Outcome, Stack
from benchmarks.bugs.stacks.two_payments import SYMPTOM
from benchmarks.bugs.stacks.wallet import Wallet
from effactor.errors import EscapedEffect
from effactor.interpreters import explore, replay

_NO_OVERLAP: Final = re.compile("overlap|interleav")


@dataclass(frozen=True)
class Result:
    """What the searches have shown.

    Attributes:
        runs: Up to the failure, or all of them if there was none.
        report: The verdict that has decided the outcome.
        seconds: Processor time of the search for the bug, with shrinking and its report.
    """

    outcome: Outcome
    runs: int
    report: str
    seconds: float


def search(stack: Stack, address: str, schedules: int) -> Result:
    """Search for the bug, replay it, and search the fix. The process must be a new one."""
    wallet = Wallet(stack.database, address)
    test = stack.make_test(wallet)
    began = time.process_time()
    bug = explore(test, schedules, servers=wallet.servers, reset=wallet.reset)
    seconds = time.process_time() - began

    def result(outcome: Outcome, report: object = bug) -> Result:
        return Result(outcome, bug.runs, str(report), seconds)

    if bug.failure is None:
        return result(Outcome.NO_OVERLAP if _NO_OVERLAP.search(str(bug)) else Outcome.WRONG)
    error = bug.failure.error
    if isinstance(error, EscapedEffect) and "ASGITransport" in error.advice:
        return result(Outcome.REFUSED)
    again = replay(test, bug.failure.token, servers=wallet.servers, reset=wallet.reset)
    if SYMPTOM not in str(error) or SYMPTOM not in str(again.error):
        return result(Outcome.WRONG)
    wallet.is_fixed = True
    fix = explore(test, schedules, servers=wallet.servers, reset=wallet.reset)
    return result(Outcome.FOUND) if fix.ok else result(Outcome.WRONG, fix)
