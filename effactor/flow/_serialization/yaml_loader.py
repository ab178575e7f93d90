"""ruamel.yaml's safe loader with added limits, for untrusted input. It needs the extra `yaml`.

The safe loader never executes code. But some inputs take it very long, and others make it raise
exceptions other than `YAMLError`.

Each limit can go once all releases of ruamel.yaml that we support have their own. See
`stale_possible_simple_keys` in `scanner.py`, `construct_yaml_int` in `constructor.py`, and
`YAML.version` in `main.py`: https://sourceforge.net/p/ruamel-yaml/code/ci/0.19.1/tree/
"""

# We turn off these checks, because pyright cannot resolve the annotations of ruamel.yaml.
# pyright: reportUnknownMemberType=false, reportUnknownVariableType=false
# pyright: reportUnknownArgumentType=false

from typing import Any, Final, override

from ruamel.yaml import YAML
from ruamel.yaml.composer import Composer
from ruamel.yaml.constructor import ConstructorError, SafeConstructor
from ruamel.yaml.resolver import VersionedResolver
from ruamel.yaml.scanner import Scanner, ScannerError

from effactor._internal.quoting import quoted
from effactor.flow._serialization.documents import YamlNode

_MAX_BRACKETS: Final = 200
"""The maximum nesting depth of brackets. For each new bracket, the scanner looks at all open
brackets. Without a limit, deeply nested input would take many seconds to fail.
"""

_MAX_SCALAR_LENGTH: Final = 4_300
"""The maximum length of a number or date, equal to Python's default limit on integer digits. Under
`%YAML 1.1`, a base 60 number such as `1:1:1` takes quadratic time to read.
"""

_ONLY_IN_YAML_1_1: Final = {"tag:yaml.org,2002:timestamp", "tag:yaml.org,2002:value"}
"""The tags that ruamel.yaml gives to a date and to `=`. In YAML 1.2, both are strings."""


def bounded_loader() -> YAML:
    """Return a loader that reads YAML in linear time, and raises `YAMLError` for invalid input.

    Deeply nested brackets raise `RecursionError`, just as deeply nested blocks do. After
    `compose`, its `composer.repeated_keys` has the line and the text of each duplicate key.
    """
    # Without `pure`, it would use its optional parser in C, which bypasses our classes.
    loader = YAML(typ="safe", pure=True)
    loader.Scanner = _Scanner
    loader.Resolver = _Resolver
    loader.Composer = _Composer
    loader.Constructor = _Constructor
    return loader


class _Scanner(Scanner):
    @override
    def fetch_flow_collection_start(self, TokenClass: Any, to_push: str) -> None:
        """Handle an opening `[` or `{`, enforcing the nesting limit."""
        if self.flow_level >= _MAX_BRACKETS:
            raise RecursionError
        super().fetch_flow_collection_start(TokenClass, to_push)

    @override
    def scan_yaml_directive_value(self, start_mark: Any) -> object:
        """Read the version after `%YAML`. An unknown one would fail an `assert` of the library."""
        version = super().scan_yaml_directive_value(start_mark)
        if version not in {(1, 1), (1, 2)}:
            raise ScannerError(None, None, "the version must be 1.2 or 1.1", start_mark)
        return version


class _Resolver(VersionedResolver):
    @override
    def resolve(self, kind: Any, value: Any, implicit: Any) -> object:
        """Return the tag of a node that has none in the text."""
        tag = super().resolve(kind, value, implicit)
        return self.DEFAULT_SCALAR_TAG if str(tag) in _ONLY_IN_YAML_1_1 else tag


class _Composer(Composer):
    def __init__(self, loader: YAML | None = None) -> None:
        super().__init__(loader)
        self.warn_double_anchors = False  # YAML allows them, and an alias means the latest
        # The library's own error names only the first duplicate, and misses those beside a `<<`.
        self.repeated_keys: list[tuple[int, str]] = []

    @override
    def compose_mapping_node(self, anchor: Any) -> YamlNode:
        """Read a mapping, and record any duplicate keys."""
        node: YamlNode = super().compose_mapping_node(anchor)
        seen_keys: set[str] = set()
        for key, _ in node.value:
            if not isinstance(key.value, str):
                continue
            if key.value in seen_keys:
                self.repeated_keys.append((key.start_mark.line + 1, key.value))
            seen_keys.add(key.value)
        return node


class _Constructor(SafeConstructor):
    @override
    def construct_object(self, node: YamlNode, deep: bool = False) -> object:
        """Construct a node's value, and turn conversion errors into a `YAMLError`."""
        kind = node.tag.rpartition(":")[2]
        try:
            if (
                kind != "str"
                and isinstance(node.value, str)
                and len(node.value) > _MAX_SCALAR_LENGTH
            ):
                raise ValueError
            return super().construct_object(node, deep)
        except ArithmeticError, AttributeError, LookupError, ValueError:
            # The library converts a tagged value such as `!!int abc` without validating it, so any
            # of these errors can escape.
            what = f"{quoted(node.value)} is not a valid {kind}"
            raise ConstructorError(None, None, what, node.start_mark) from None
