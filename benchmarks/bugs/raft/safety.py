"""The safety properties of figure 3 in Ongaro and Ousterhout's paper on Raft."""

import asyncio
from collections.abc import Sequence
from typing import NamedTuple


class Entry(NamedTuple):
    term: int
    command: str


class Commit(NamedTuple):
    """An entry, and the term in which a server first committed it."""

    entry: Entry
    term: int


class Safety:
    """Hears of all elections and commits of a run, and lists the violations."""

    def __init__(self) -> None:
        self.leaders: dict[int, str] = {}
        self.commits: list[Commit] = []
        self.violations: list[str] = []
        self._has_elected = asyncio.Event()

    async def next_leader(self) -> str:
        """Wait for an election, unless one has ended since the last call."""
        await self._has_elected.wait()
        self._has_elected.clear()
        return self.leaders[max(self.leaders)]

    def on_elected(self, name: str, term: int, log: Sequence[Entry]) -> None:
        self._has_elected.set()
        if self.leaders.setdefault(term, name) != name:
            self.violations.append(f"term {term} has two leaders")
        # Votes can be late, so a leader need not have what later terms have committed.
        required = [commit.entry for commit in self.commits if commit.term < term]
        if list(log[: len(required)]) != required:
            self.violations.append(f"the leader of term {term} lacks a committed entry")

    def on_committed(self, term: int, entries: Sequence[Entry]) -> None:
        if any(old.entry != new for old, new in zip(self.commits, entries, strict=False)):
            self.violations.append("two different entries are committed at one index")
        self.commits += [Commit(entry, term) for entry in entries[len(self.commits) :]]
