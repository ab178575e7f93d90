"""The searches of effactor in one stack, with its default settings."""

from __future__ import annotations

import re
import time
from dataclasses import dataclass
from threading import Thread
from typing import Final

from benchmarks.stacks.catalogue import Outcome, Stack
from benchmarks.stacks.thread_races import Bank, Search, ThreadRace
from benchmarks.stacks.two_payments import SYMPTOM
from benchmarks.stacks.wallet import Wallet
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


def search_threads(race: ThreadRace, url: str, schedules: int, *, is_fixed: bool) -> Search:
    """Search a race that frontrun searches too. The time includes shrinking and the report."""

    def test() -> None:
        bank = Bank(url, is_fixed)
        threads = [Thread(target=race.work, args=(number, bank)) for number in (1, 2)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert race.holds(bank)

    began = time.process_time()
    verdict = explore(test, schedules, servers=[url], reset=Bank(url, is_fixed).reset)
    is_decided = verdict.failure is None or isinstance(verdict.failure.error, AssertionError)
    return Search(verdict.ok if is_decided else None, verdict.runs, time.process_time() - began)
