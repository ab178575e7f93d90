"""`ValueTree`: a stored value as texts that open to those of its parts.

Invariants:

* Each text comes from `storage.values.display`, which leaves out hidden fields.
* A text is redacted before it is shortened. A value in which something was redacted does not open:
  a pattern such as `card='...'` would not match the field alone.
"""

from __future__ import annotations

import json
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from typing import Final

from effactor._internal.quoting import one_line, redacted
from effactor_interpreters.storage.values import shown
from effactor_interpreters.storage.values.display import parts_of_data, text_of_data

_LONGEST_TEXT: Final = 4_000  # characters
_LONGEST_LINE: Final = 60  # characters of a value that needs no opening
_MAX_PARTS: Final = 100
_MAX_ALL_PARTS: Final = 3_000  # at all depths together
_MAX_DEPTH: Final = 4
_LONGEST_OPENED_PART: Final = 100_000  # characters; each level writes the text once more
_EXIT_TAGS: Final = ("$ok", "$failed", "$died")


@dataclass(frozen=True)
class ValueTree:
    """A value for readers.

    Attributes:
        text: As its repr, but of a limited length.
        parts: Its fields or items by their labels; empty if the text is short.
        omitted: How many more parts it has.
    """

    text: str
    parts: dict[str, ValueTree] = field(default_factory=dict[str, "ValueTree"])
    omitted: int = 0

    @property
    def first_line(self) -> str:
        """Its text without the notes of an exception, such as its traceback."""
        return self.text.partition("\n")[0]


def text_tree(text: str) -> ValueTree:
    """Make the tree of a value that is only stored as a text."""
    return ValueTree(_shortened(redacted(text)))


def stored_tree(body: str) -> ValueTree:
    """Make the tree of an encoded value, or of what an encoded exit has. It may be damaged."""
    with suppress(Exception):
        data = json.loads(body)
        if body.startswith(tuple(f'{{"{tag}"' for tag in _EXIT_TAGS)):
            [data] = data.values()
        return _tree(data, _MAX_DEPTH, _MAX_ALL_PARTS)
    return text_tree(shown(body))


def argument_trees(start_body: str) -> list[tuple[str, ValueTree]]:
    """Return the arguments in the event of a start, each with its keyword if it has one."""
    with suppress(Exception):  # a damaged journal is shown, too
        _seed, positional, keywords, *_ = json.loads(start_body)
        arguments = [("", data) for data in positional] + list(keywords.items())
        listed = arguments[:_MAX_PARTS]
        return [
            (name, _tree(data, _MAX_DEPTH, _MAX_ALL_PARTS // len(listed))) for name, data in listed
        ]
    return [("", ValueTree("they cannot be read"))]


def _tree(data: object, depth: int, room: int) -> ValueTree:
    """Make a tree with about *room* parts at most, which its own parts share."""
    whole = text_of_data(data)
    text = redacted(whole)
    is_long_part = depth < _MAX_DEPTH - 1 and len(text) > _LONGEST_OPENED_PART
    if depth == 0 or room == 0 or is_long_part or len(text) <= _LONGEST_LINE or text != whole:
        return ValueTree(_shortened(text))
    parts = parts_of_data(data)
    listed = dict(islice(parts.items(), min(_MAX_PARTS, room)))
    trees = {label: _tree(part, depth - 1, room // len(listed)) for label, part in listed.items()}
    return ValueTree(_shortened(text), trees, len(parts) - len(trees))


def _shortened(text: str) -> str:
    """Cut a text, and remove its control characters and the passwords in its URLs."""
    if len(text) > _LONGEST_TEXT:
        text = f"{text[:_LONGEST_TEXT]}…"
    return "\n".join(one_line(line, _LONGEST_TEXT + 1) for line in text.split("\n"))
