"""Database helpers that all views share."""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from effactor_interpreters.storage.transactions import Row, execute

if TYPE_CHECKING:
    from effactor_interpreters.storage.database import Database

PAGE_SIZE: Final = 25
"""How many rows a list shows per page."""

LAST_CHARACTER: Final = "\U0010ffff"
"""An upper bound for prefix queries: every id that starts with `prefix` sorts before
`prefix + LAST_CHARACTER`. No id contains this character.
"""


async def select(database: Database, sql: str, *values: object) -> Sequence[Row]:
    """Run one read-only statement."""
    return await database.read(partial(execute, sql, *values))
