"""What a signal remembers of the call that has sent it: its key, and a `start=` that must wait.

Like its secret, each mark is one more entry in the signal's link, so it moves with the signal
between the inbox and the journal. A signal that a process of format 6 has stored has no marks.
"""

import re
from typing import Final, NamedTuple

from effactor_interpreters.durable.records.events import JournalEvent, Reaction, to_json
from effactor_interpreters.durable.records.signal_secrets import headers_in

KEY_HEADER: Final = "effactor-key"
START_HEADER: Final = "effactor-start"
_KEY_ROW: Final = re.compile(r"([0-9]{1,18})/(.*)", re.DOTALL)


class KeyRow(NamedTuple):
    """Identifies a row of `effactor_signal_keys`. The number tells two uses of a key apart."""

    number: int
    key: str


def with_key(link: str, row: KeyRow) -> str:
    return to_json(headers_in(link) | {KEY_HEADER: f"{row.number}/{row.key}"})


def key_in(link: str) -> KeyRow | None:
    match = _KEY_ROW.fullmatch(headers_in(link).get(KEY_HEADER, ""))
    return None if match is None else KeyRow(int(match[1]), match[2])


def signals_set_aside(event: JournalEvent) -> list[int]:
    """Return the event numbers of the signals that the reaction to *event* has set aside."""
    if '"set_aside"' not in event.reaction:  # this spares almost all reactions their decoding
        return []
    return [int(number) for number in Reaction.loads(event.reaction).set_aside]


def with_start(link: str, digest: str) -> str:
    return to_json(headers_in(link) | {START_HEADER: digest})


def start_in(link: str) -> str | None:
    """Return the digest of the signal's `start=`, if it has arrived during a round."""
    return headers_in(link).get(START_HEADER)
