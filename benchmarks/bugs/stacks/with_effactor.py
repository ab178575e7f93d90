"""Search one of the races that frontrun searches too."""

import time
from threading import Thread

from benchmarks.bugs.stacks.thread_races import Bank, Search, ThreadRace
from effactor.interpreters import explore


def search(race: ThreadRace, url: str, schedules: int, *, is_fixed: bool) -> Search:
    """The time of the result includes shrinking and the report."""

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
