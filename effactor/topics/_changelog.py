"""`Changelog`: where a broker keeps the entries of a table, and the pages in which it is read."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple, final

DETAILS_FOLLOW: Final = b"\0"
"""In an entry, this byte stands between the JSON of a value and its details (see `_details`).

No JSON has it. On Kafka the details are a header, so that the record's value stays plain JSON.
"""


@final
@dataclass(frozen=True, slots=True)
class Changelog:
    """The stored form of a table: in each partition, the last value of each key.

    Attributes:
        name: Its name; on Kafka, that of a compacted topic.
        partitions: Its number of partitions, if it has to be created. That number never changes.
        source: Name of the topic from whose events the table is made. A changelog is replicated
            like that topic.
    """

    name: str
    partitions: int
    source: str = ""


@final
class ChangelogPage(NamedTuple):
    """Some entries of one partition of a changelog. Later pages replace what earlier ones said.

    Attributes:
        partition: Number of the partition.
        entries: The encoded values by key. None removes a key.
        is_first: Whether the partition is read from its beginning, so that the receiver must
            discard its earlier entries.
        is_last: Whether the receiver now has all that was committed when the reading began.
        remaining: About how many entries are still to be read, for reports of progress.
    """

    partition: int
    entries: Mapping[str, bytes | None]
    is_first: bool = False
    is_last: bool = False
    remaining: int = 0


type ReceivePage = Callable[[ChangelogPage], bool]
"""A callback that receives a page on the event loop. It returns False to abandon the partition."""
