"""`WarnedRuns`: lets a process log a warning only once for each run."""

from typing import Final, final

_REMEMBERED_RUNS: Final = 10_000


@final
class WarnedRuns:
    """The ids of the latest runs that have got one kind of warning."""

    def __init__(self) -> None:
        self._runs: dict[str, None] = {}

    def __contains__(self, run: str) -> bool:
        return run in self._runs

    def add(self, run: str) -> None:
        self._runs[run] = None
        if len(self._runs) > _REMEMBERED_RUNS:
            del self._runs[next(iter(self._runs))]
