"""Inspects JSON and YAML documents: data types, line numbers, and excessive use of aliases.

Documents may be untrusted. In YAML, aliases of aliases can double a document's size with each line
(the "billion laughs" attack), so the size is checked before any value is constructed.
"""

import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, Final, TypeIs

from effactor._internal.quoting import quoted

type DocumentPath = tuple[object, ...]
"""The keys and indices that lead to a place in a document."""

type YamlNode = Any
"""A node of ruamel.yaml, typed as `Any` because that is optional. Its `value` is a string, a list
of nodes, or a list of (key, value) nodes.
"""

MAX_REPEATED: Final = 100_000
"""How many characters and containers a document may gain when its aliases are expanded. Without a
limit, forty lines of YAML could exhaust any machine's memory.
"""


def is_mapping(value: object) -> TypeIs[dict[str, Any]]:
    return isinstance(value, dict)


def is_list(value: object) -> TypeIs[list[Any]]:
    return isinstance(value, list)


def is_json_data(value: object) -> bool:
    """Return whether *value* survives a round trip through JSON unchanged."""
    try:
        copy = json.loads(json.dumps(value, allow_nan=False))
        # Compare reprs, because `==` would not notice that an `IntEnum` became a plain `int`.
        return repr(copy) == repr(value)
    except TypeError, ValueError, RecursionError:
        return False


@dataclass(frozen=True)
class _EndlessPart[T]:
    """A part of a document that contains itself, or is too large once its aliases are expanded."""

    part: T
    contains_itself: bool


def _find_endless_part[T](
    root: T, children_of: Callable[[T], Iterable[T]], size_of: Callable[[T], int]
) -> _EndlessPart[T] | None:
    """Find a part that contains itself, or is too large once its aliases are expanded."""
    expanded_sizes: dict[int, int] = {}  # `id(part)` -> its size with all aliases expanded
    written_size = 0  # the total size of the parts seen so far, without expanding aliases
    ancestor_ids: set[int] = set()
    stack = [(root, False)]
    while stack:
        part, children_are_done = stack.pop()
        if children_are_done:
            ancestor_ids.discard(id(part))
            size = size_of(part)
            written_size += size
            expanded_size = size + sum(expanded_sizes[id(child)] for child in children_of(part))
            expanded_sizes[id(part)] = expanded_size
            if expanded_size > written_size + MAX_REPEATED:
                return _EndlessPart(part, contains_itself=False)
        elif id(part) in ancestor_ids:
            return _EndlessPart(part, contains_itself=True)
        elif id(part) not in expanded_sizes:
            ancestor_ids.add(id(part))
            stack.append((part, True))
            stack.extend((child, False) for child in children_of(part))
    return None


def data_expansion_problem(data: object) -> str | None:
    """Return an error message if *data* is cyclic or expands excessively, or else None."""
    endless = _find_endless_part(data, _inner_mappings_and_lists, lambda _: 1)
    if endless is None:
        return None
    if endless.contains_itself:
        return "it contains itself"
    what = f"more than {MAX_REPEATED:,} of its mappings and lists are repeats"
    return f'{what}; name the flow under "flows", and write {{"flow": name}}'


def _inner_mappings_and_lists(data: object) -> list[object]:
    values: Iterable[object] = ()
    if is_mapping(data):
        values = data.values()
    elif is_list(data):
        values = data
    return [value for value in values if is_mapping(value) or is_list(value)]


def alias_expansion_problem(tree: YamlNode) -> str | None:
    """Return an error message if YAML aliases are cyclic or expand excessively, or else None."""
    endless = _find_endless_part(tree, _child_nodes, _node_size)
    if endless is None:
        return None
    line = _line_number(endless.part)
    if endless.contains_itself:
        return f"line {line}: this contains an alias of itself"
    what = f"aliases repeat more than {MAX_REPEATED:,} characters"
    return f'line {line}: {what}; name the flow under "flows", and write {{flow: name}}'


def line_of(tree: YamlNode | None, path: DocumentPath) -> int:
    """Return the 1-based line number of *path*, or of its closest ancestor that exists.

    Args:
        tree: The document's root node; None for an empty document.
    """
    if tree is None:
        return 1
    node = tree
    line = _line_number(tree)
    for key in path:
        entry = _entry_of(node, key)
        if entry is None:
            break
        first_node, node = entry
        line = _line_number(first_node)
    return line


def _entry_of(node: YamlNode, key: object) -> tuple[YamlNode, YamlNode] | None:
    """Look up a key or index in *node*, and return (key node, value node).

    For a list item, both are the item itself.
    """
    if node.id == "mapping":
        # YAML nodes hold their keys as strings, even numeric ones.
        written_key = key if isinstance(key, str) else quoted(key)
        for key_node, value_node in node.value:
            if key_node.value == written_key:
                return key_node, value_node
    elif node.id == "sequence":
        for index, item in enumerate(node.value):
            if index == key:
                return item, item
    return None


def _node_size(node: YamlNode) -> int:
    return 1 + len(node.value) if node.id == "scalar" else 1


def _child_nodes(node: YamlNode) -> list[YamlNode]:
    """List the children of a node. For a mapping, these are both its keys and its values."""
    if node.id == "mapping":
        return [child for pair in node.value for child in pair]
    if node.id == "sequence":
        return list(node.value)
    return []


def _line_number(node: YamlNode) -> int:
    return int(node.start_mark.line) + 1
