"""PyYAML's safe loader with limits, for texts from untrusted sources. It requires PyYAML.

A safe loader executes nothing in a text. But on some texts it takes very long, and on others it
raises errors that are no `YAMLError`.
"""

# PyYAML's own types are not complete.
# pyright: reportUnknownMemberType=false

from __future__ import annotations

from typing import Any, Final

import yaml
from typing_extensions import override
from yaml.constructor import ConstructorError

from effactor._internal.quoting import quoted
from effactor.flow._serialization.documents import YamlNode

_MAX_BRACKETS: Final = 200
"""How deep brackets may be nested. For each new bracket PyYAML looks at all open ones, so deeper
nesting takes many seconds before it ends in an error."""

_MAX_SCALAR_LENGTH: Final = 4_300
"""Characters of a number or date: as many digits as Python reads. For a number in base 60, such as
`1:1:1`, the time of PyYAML grows with the square of its length."""


class BoundedYamlLoader(yaml.SafeLoader):
    """Reads YAML in a time proportional to its length; a wrong text raises a `YAMLError`.

    Too many brackets are a `RecursionError`, as deep blocks are.
    """

    def __init__(self, text: str) -> None:
        super().__init__(text)
        # Lines and keys. PyYAML would silently keep the last value of a repeated key.
        self.repeated_keys: list[tuple[int, str]] = []

    @override
    def compose_mapping_node(self, anchor: Any) -> YamlNode:
        """Read a mapping, and note its repeated keys."""
        node: YamlNode = super().compose_mapping_node(anchor)
        seen_keys: set[str] = set()
        for key, _ in node.value:
            if not isinstance(key.value, str):
                continue
            if key.value in seen_keys:
                self.repeated_keys.append((key.start_mark.line + 1, key.value))
            seen_keys.add(key.value)
        return node

    @override
    def fetch_flow_collection_start(self, TokenClass: Any) -> None:
        """Begin a list or a mapping in brackets."""
        if self.flow_level >= _MAX_BRACKETS:
            raise RecursionError
        super().fetch_flow_collection_start(TokenClass)

    @override
    def construct_object(self, node: YamlNode, deep: bool = False) -> object:
        """Make the value of a node."""
        kind = node.tag.rpartition(":")[2]
        try:
            if (
                kind != "str"
                and isinstance(node.value, str)
                and len(node.value) > _MAX_SCALAR_LENGTH
            ):
                raise ValueError
            return super().construct_object(node, deep)
        except (ArithmeticError, AttributeError, LookupError, ValueError):
            # PyYAML converts a value to the type of its tag without checking it first.
            what = f"{quoted(node.value)} is not a valid {kind}"
            raise ConstructorError(None, None, what, node.start_mark) from None
