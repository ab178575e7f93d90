"""`Loader`: PyYAML's safe loader, for texts from untrusted sources. It requires PyYAML.

A safe loader runs nothing that a text says. But some texts take it for ever, and others end in
errors that are no `YAMLError`.
"""

# PyYAML's own types are not complete.
# pyright: reportUnknownMemberType=false

from __future__ import annotations

from typing import Any, Final

import yaml
from typing_extensions import override
from yaml.constructor import ConstructorError

from effactor._quoting import quoted

_MOST_BRACKETS: Final = 200
"""How deep brackets may stand. PyYAML looks at all that are open for each that follows, which takes
it many seconds before it gives up."""

_LONGEST: Final = 4_300
"""Characters of a number or date: as many digits as Python reads. One to the base 60, as `1:1:1`,
takes PyYAML the square of its length."""


class Loader(yaml.SafeLoader):
    """Reads YAML in a time proportional to its length; what is wrong is a `YAMLError`.

    Too many brackets are a `RecursionError`, as deep blocks are.
    """

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.repeated: list[tuple[int, str]] = []  # lines and keys; YAML would keep the last

    @override
    def compose_mapping_node(self, anchor: Any) -> Any:
        """Read a mapping, and note the keys that it has had before."""
        node: Any = super().compose_mapping_node(anchor)
        firsts: dict[str, Any] = {}
        for pair in node.value:
            key = pair[0]
            if isinstance(key.value, str) and firsts.setdefault(key.value, pair) is not pair:
                self.repeated.append((key.start_mark.line + 1, key.value))
        return node

    @override
    def fetch_flow_collection_start(self, TokenClass: Any) -> None:
        """Begin a list or a mapping in brackets."""
        if self.flow_level >= _MOST_BRACKETS:
            raise RecursionError
        super().fetch_flow_collection_start(TokenClass)

    @override
    def construct_object(self, node: Any, deep: bool = False) -> Any:
        """Make the value of a node."""
        kind = node.tag.rpartition(":")[2]
        try:
            if kind != "str" and isinstance(node.value, str) and len(node.value) > _LONGEST:
                raise ValueError
            return super().construct_object(node, deep)
        except (ArithmeticError, AttributeError, LookupError, ValueError):
            # PyYAML makes of a value what its tag says, without a look at it.
            what = f"{quoted(node.value)} is not a valid {kind}"
            raise ConstructorError(None, None, what, node.start_mark) from None
