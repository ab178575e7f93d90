"""Reads all values that persistent actors have stored: states, timers, outbox entries and replies.

Invariants:

* It only reads. Each page is a short statement of its own, so the service can work meanwhile.
* A page has only small values. A large value is read by itself, so the memory is bounded.
"""

import ast
from collections.abc import AsyncIterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from effactor_interpreters.storage.outbox.entries import TIMER_PREFIX
from effactor_interpreters.storage.transactions import Row, execute

if TYPE_CHECKING:
    from effactor_interpreters.storage.database import Database

type Noun = Literal["states", "timers", "outbox entries", "replies"]
type Receiver = Literal["program", "topic", "other"]

PAGE_ROWS: Final = 500
LONGEST_IN_PAGE: Final = 4_000  # characters, so that a page has at most 2 million


class StoredValue(NamedTuple):
    """One row.

    Attributes:
        noun: What such rows are called.
        actor: The key of the actor that has stored it.
        text: The encoded value. In a damaged row, it may be bytes or None.
        receiver: Whether it is an outbox entry that starts a durable run, or one for a topic.
        message_id: For a reply, the stored id of its message.
    """

    noun: Noun
    actor: str
    text: object
    receiver: Receiver
    message_id: str = ""

    @property
    def kind(self) -> str:
        """The persistent name of its actor."""
        name, tab, _digest = self.actor.partition("\t")
        if tab:  # `as_key` has quoted the beginning of a long or unprintable name
            name = ast.literal_eval(name)
        return name.partition("/")[0]


class _Table(NamedTuple):
    """A table with values. All attributes are SQL.

    Attributes:
        text_key: The first columns of the primary key. The very first is the key of an actor.
        number_key: Its other columns.
    """

    name: str
    text_key: tuple[str, ...]
    number_key: tuple[str, ...]
    value: str
    noun: str
    condition: str = "true"
    receiver: str = "'other'"


_TABLES: Final = (
    _Table("effactor_actors", ("name",), (), "state", "'states'", "state IS NOT NULL"),
    _Table(
        "effactor_outbox",
        ("sender", "receiver"),
        ("version", "n"),
        "body",
        f"CASE WHEN receiver LIKE '{TIMER_PREFIX}%' THEN 'timers' ELSE 'outbox entries' END",
        # An entry that was set aside does not wait for a deploy, and `effactor outbox` lists it.
        condition="coalesce(state, '') <> 'set_aside'",
        receiver=(
            "CASE WHEN receiver LIKE 'program %' THEN 'program' "
            "WHEN receiver LIKE 'topic %' THEN 'topic' ELSE 'other' END"
        ),
    ),
    _Table("effactor_replies", ("name", "id"), (), "body", "'replies'"),
)


async def all_values(database: Database) -> AsyncIterator[StoredValue]:
    """Yield the rows of each table in the order of its primary key."""
    for table in _TABLES:
        async for value in _values_of(table, database):
            yield value


async def _values_of(table: _Table, database: Database) -> AsyncIterator[StoredValue]:
    columns = (*table.text_key, *table.number_key)
    key = ", ".join(columns)
    # On SQLite, a damaged key may be a blob, which we leave out, or a text that is not UTF-8. We
    # read that as bytes, which would sort after all texts, so we cast it back.
    given_key = ", ".join(
        f"CAST(${number} AS text)" if column in table.text_key else f"${number}"
        for number, column in enumerate(columns, 1)
    )
    conditions = [table.condition, *(f"{column} {{IS_TEXT}}" for column in table.text_key)]
    source = f"FROM {table.name} WHERE {' AND '.join(conditions)}"
    small = f"CASE WHEN length({table.value}) <= {LONGEST_IN_PAGE} THEN {table.value} END"
    page = f"SELECT {table.noun}, {table.receiver}, {small}, {key} {source}"
    order = f"ORDER BY {key} LIMIT {PAGE_ROWS}"
    next_page = f"{page} AND ({key}) > ({given_key}) {order}"
    one_value = f"SELECT {table.value} {source} AND ({key}) = ({given_key})"
    rows = await database.read(partial(execute, f"{page} {order}"))
    while True:
        for noun, receiver, text, *row_key in rows:
            actor = row_key[0]
            if isinstance(actor, bytes):
                actor = actor.decode(errors="replace")
            # A large value may have been deleted since we read its page.
            found: Sequence[Row] = [[text]]
            if text is None:
                found = await database.read(partial(execute, one_value, *row_key))
            message_id = str(row_key[1]) if noun == "replies" else ""
            for [whole] in found:
                yield StoredValue(noun, actor, whole, receiver, message_id)
        if len(rows) < PAGE_ROWS:
            return
        rows = await database.read(partial(execute, next_page, *rows[-1][-len(columns) :]))
