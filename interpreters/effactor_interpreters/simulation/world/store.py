"""The store of a simulation: the real SQL on a database in memory, which survives all crashes."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, TypeVar

from typing_extensions import override

from effactor_interpreters.storage.database import Database

if TYPE_CHECKING:
    from collections.abc import Callable
    from sqlite3 import Connection

A = TypeVar("A")


class SimulatedDatabase(Database):
    """Each transaction is a step of its own, so that a crash can come before it or after it."""

    is_file = False

    def __init__(self, path: str, used: Callable[[], None]) -> None:
        super().__init__(path)
        self._used = used  # tells the strategies that the order of transactions matters

    @override
    async def transact(self, function: Callable[[Connection], A], *, writes: bool = True) -> A:
        await asyncio.sleep(0)
        self._used()
        result = self.apply(function)
        await asyncio.sleep(0)
        return result

    @override
    async def close(self) -> None:
        """Stay open: a later system of the simulation reads what this one has stored."""
