"""`CallNumbers`: keeps apart the checkpoints whose arguments have the same `CoarseDigest`.

The key of such a checkpoint has that digest and a number. Counting the calls would give a repeated
loop that skips its first item the key and the outcome of that item. So before a call begins, we
store which number it has taken. That costs one more write for each new call.

Each number is a row in the table of checkpoints, under the `work` of its group. Its `within` is the
exact path of its call, so that one listing returns all numbers.

Invariants:

* A number belongs to one call, and a call has one number: in each attempt, in each process, and
  also after the workflow has rejected the step's result.
* A new call takes the lowest free number. So calls that come in the same order have the same keys
  as in version 0.3, which counts them, and either version can continue the other's step.

Rejected: the exact digest in the key. A call that is in flight during an upgrade or a rollback has
left no row, so nothing could notice that it gets a new key.

Rejected: a new format for runs. A rollback would hold up all runs, for a value that few have.
"""

import asyncio
import json
from collections.abc import Callable
from datetime import datetime
from typing import TYPE_CHECKING, final

from effactor._steps.checkpoints import CheckpointId
from effactor_interpreters.storage.checkpoints import CheckpointRow
from effactor_interpreters.storage.transactions import as_text

if TYPE_CHECKING:
    from effactor_interpreters.durable.performing.checkpoints import CheckpointTable


@final
class CallNumbers:
    """The numbers of one group of calls, during one attempt of the step at *position*."""

    def __init__(
        self, table: CheckpointTable, group: str, position: str, now: Callable[[], datetime]
    ) -> None:
        self._table = table
        self._group = group
        self._position = position
        self._now = now
        self._lock = asyncio.Lock()  # or all concurrent calls would try each number
        self._is_listed = False
        self._numbers: dict[str, int] = {}  # by the exact path of their call

    async def number_of(self, call: CheckpointId) -> int:
        """Return the number of *call*, and store it first if the call is new."""
        async with self._lock:
            if not self._is_listed:
                rows = await self._table.list_checkpoints(self._group)
                self._numbers = {row.within: int(row.path) for row in rows}
                self._is_listed = True
            while call.path not in self._numbers:
                number = len(self._numbers)
                self._numbers[await self._claim(number, call)] = number
            return self._numbers[call.path]

    async def _claim(self, number: int, call: CheckpointId) -> str:
        """Try to give *number* to *call*, and return the path of the call that has it.

        That is another call if its write has succeeded although it was cancelled.
        """
        row = CheckpointRow(
            work=self._group,
            path=str(number),
            within=call.path,
            name=as_text(f"number of {call.name}"),
            step=self._position,
            at=self._now().timestamp(),
            number=number,
            body=json.dumps({"$ok": call.path}),
        )
        owner: str = json.loads(await self._table.write(row))["$ok"]
        return owner
