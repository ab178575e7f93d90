"""`ValueTree`: a stored value as a tree of texts, which the user can expand in the browser.

Invariants:

* Each text comes from `storage.values.display`, which leaves out hidden fields.
* A text is redacted before it is shortened. A value in which something was redacted cannot be
  expanded: a pattern such as `card='...'` would not match the field alone.
"""

import json
import re
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from typing import Final

from effactor._internal.quoting import JOINERS, printable, redacted, without_credentials
from effactor_interpreters.storage.values import shown
from effactor_interpreters.storage.values.display import parts_of_data, text_of_data

_LONGEST_TEXT: Final = 4_000  # longer texts are truncated to this many characters
_LONGEST_LINE: Final = 60  # a value with at most this many characters is not expandable
_MAX_PARTS: Final = 100
_MAX_ALL_PARTS: Final = 3_000  # the maximum number of nodes in a whole tree
_MAX_DEPTH: Final = 4
# The maximum length, in characters, of a nested value that the user can expand. Long values are
# expensive, because their text is formatted again at each level of the tree.
_LONGEST_OPENED_PART: Final = 100_000
_EXIT_TAGS: Final = ("$ok", "$failed", "$died")
_ESCAPED_JOINERS: Final = {repr(char)[1:-1]: char for char in JOINERS}
_ESCAPE: Final = re.compile(r"\\(?:u[0-9a-f]{4}|U[0-9a-f]{8}|\\)")


@dataclass(frozen=True)
class ValueTree:
    """A value, formatted for display.

    Attributes:
        text: The value's repr, shortened if necessary.
        parts: Its fields or items by label; empty if the text is short.
        omitted: How many more fields or items there are.
        uncut: The redacted repr, if the tree does not show all of it; otherwise empty.
    """

    text: str
    parts: dict[str, ValueTree] = field(default_factory=dict[str, "ValueTree"])
    omitted: int = 0
    uncut: str = ""

    @property
    def whole_text(self) -> str:
        """The value's repr, however long it is."""
        return _safe(self.uncut) or self.text

    @property
    def first_line(self) -> str:
        """The first line of the text, which omits an exception's notes and traceback."""
        return self.text.partition("\n")[0]


def with_joiners(text: str) -> str:
    """Undo the escapes with which a repr breaks up joined emoji and Persian words."""
    if "\\" not in text:
        return text
    return _ESCAPE.sub(lambda escape: _ESCAPED_JOINERS.get(escape[0], escape[0]), text)


def text_tree(text: str) -> ValueTree:
    """Return a tree without children, for a value of which we have only the text."""
    return _leaf(redacted(text))


def stored_tree(body: str) -> ValueTree:
    """Build the tree for an encoded value, result or error. Damaged JSON is shown as text."""
    with suppress(Exception):
        data = json.loads(body)
        if body.startswith(tuple(f'{{"{tag}"' for tag in _EXIT_TAGS)):
            [data] = data.values()
        return _tree(data, _MAX_DEPTH, _MAX_ALL_PARTS)
    return text_tree(shown(body))


def argument_trees(start_body: str) -> list[tuple[str, ValueTree]]:
    """Return the arguments in a start event as (name, tree) pairs.

    Positional arguments have an empty name.
    """
    with suppress(Exception):  # the page must work even if the journal is damaged
        _secret, positional, keywords, *_ = json.loads(start_body)
        arguments = [("", data) for data in positional] + list(keywords.items())
        listed = arguments[:_MAX_PARTS]
        return [
            (name, _tree(data, _MAX_DEPTH, _MAX_ALL_PARTS // len(listed))) for name, data in listed
        ]
    return [("", ValueTree("they cannot be read"))]


def _tree(data: object, depth: int, room: int) -> ValueTree:
    """Build a tree with at most about *room* nodes, divided evenly among its children."""
    whole = text_of_data(data)
    text = redacted(whole)
    is_long_part = depth < _MAX_DEPTH - 1 and len(text) > _LONGEST_OPENED_PART
    if depth == 0 or room == 0 or is_long_part or len(text) <= _LONGEST_LINE or text != whole:
        return _leaf(text)
    parts = parts_of_data(data)
    listed = dict(islice(parts.items(), min(_MAX_PARTS, room)))
    trees = {
        with_joiners(label): _tree(part, depth - 1, room // len(listed))
        for label, part in listed.items()
    }
    if not trees:
        return _leaf(text)
    omitted = len(parts) - len(trees)
    is_cut = omitted > 0 or any(tree.uncut for tree in trees.values())
    return ValueTree(_shortened(text), trees, omitted, text if is_cut else "")


def _leaf(text: str) -> ValueTree:
    return ValueTree(_shortened(text), uncut=text if len(text) > _LONGEST_TEXT else "")


def _shortened(text: str) -> str:
    if len(text) <= _LONGEST_TEXT:
        return _safe(text)
    # Hide passwords before we cut, because the pattern would not match half of a URL.
    return f"{_safe(without_credentials(text)[:_LONGEST_TEXT])}…"


def _safe(text: str) -> str:
    """Remove control characters and passwords in URLs."""
    return printable(with_joiners(without_credentials(text)), keep=JOINERS)
