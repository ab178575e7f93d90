"""Write and read flows as JSON and YAML."""

from __future__ import annotations

import json
from collections import Counter
from itertools import islice
from typing import Any, Final

from effactor._internal.arguments import check_type, import_optional
from effactor._internal.quoting import one_line, quoted
from effactor.flow._checking import FlowChecker, Problem
from effactor.flow._errors import BadFlow
from effactor.flow._flow import AnyFlow, Flow
from effactor.flow._serialization.documents import YamlNode, alias_expansion_problem, line_of
from effactor.flow._serialization.names import Names, registry_of
from effactor.flow._serialization.reading import (
    MAX_PROBLEM_WIDTH,
    MAX_PROBLEMS,
    TOO_DEEP,
    FlowReader,
    format_path,
)
from effactor.flow._serialization.writing import to_dict

_TWICE: Final = "appears twice in one mapping"


def to_json(flow: Flow[Any, Any], registry: Names | None = None) -> str:
    """Write a flow as JSON.

    Args:
        flow: The flow.
        registry: As for `to_dict`.

    Returns:
        The text.

    Raises:
        BadFlow: As for `to_dict`.
    """
    return json.dumps(to_dict(flow, registry), indent=2, ensure_ascii=False) + "\n"


def to_yaml(flow: Flow[Any, Any], registry: Names | None = None) -> str:
    """Write a flow as YAML.

    Args:
        flow: The flow.
        registry: As for `to_dict`.

    Returns:
        The text.

    Raises:
        BadFlow: As for `to_dict`.
        ModuleNotFoundError: If PyYAML is not installed.
    """
    yaml = import_optional("to_yaml", "yaml", "PyYAML", "yaml")
    # A round trip through JSON removes shared objects, which PyYAML would write as aliases.
    plain = json.loads(json.dumps(to_dict(flow, registry)))
    text: str = yaml.safe_dump(plain, sort_keys=False, allow_unicode=True, width=100)
    return text


def from_json(text: str, registry: Names) -> Flow[Any, Any]:
    """Read a flow from JSON.

    Args:
        text: The text.
        registry: As for `from_dict`.

    Returns:
        The flow.

    Raises:
        BadFlow: If it is not JSON, or not a flow.
    """
    return _read_json(text, _reader_for("from_json", text, registry))


def _read_json(text: str, reader: FlowReader) -> AnyFlow:
    try:
        data = json.loads(text, object_pairs_hook=_dict_without_repeats)
    except json.JSONDecodeError as error:
        raise BadFlow((f"line {error.lineno}: not valid JSON: {error.msg}",)) from None
    except BadFlow:  # otherwise `except ValueError` below would catch this subclass
        raise
    except ValueError as error:  # such as a number with too many digits
        raise BadFlow((f"not valid JSON: {error}",)) from None
    except RecursionError:
        raise BadFlow((TOO_DEEP,)) from None
    return reader.document(data)


def from_yaml(text: str, registry: Names) -> Flow[Any, Any]:
    """Read a flow from YAML.

    Args:
        text: The text. It is data: nothing in it is ever executed.
        registry: As for `from_dict`.

    Returns:
        The flow.

    Raises:
        BadFlow: If it is not YAML, or not a flow. The error names the lines.
        ModuleNotFoundError: If PyYAML is not installed.
    """
    return _read_yaml(text, _reader_for("from_yaml", text, registry))


def _read_yaml(text: str, reader: FlowReader) -> AnyFlow:
    yaml = import_optional("from_yaml", "yaml", "PyYAML", "yaml")
    try:
        tree, data = _parse_yaml(text)
    except yaml.YAMLError as error:
        raise BadFlow((_yaml_problem(error),)) from None
    except BadFlow:
        # `BadFlow` is a `ValueError`, so the next `except` clause would otherwise catch it.
        raise
    except (ValueError, OverflowError) as error:  # for example, an invalid Unicode escape
        raise BadFlow((f"not valid YAML: {error}",)) from None
    except RecursionError:
        raise BadFlow((TOO_DEEP,)) from None
    reader.describe_place = lambda path: f"line {line_of(tree, path)}: {format_path(path)}"
    return reader.document(data)


def _parse_yaml(text: str) -> tuple[YamlNode | None, object]:
    """Parse YAML, and return its node tree (for line numbers) and its data."""
    # Imported here, because the module needs PyYAML, which is optional.
    from effactor.flow._serialization.yaml_loader import BoundedYamlLoader

    loader = BoundedYamlLoader(text)
    tree = loader.get_single_node()
    if tree is None:
        return None, None
    # Check the aliases before constructing the data, which could otherwise take forever.
    problem = alias_expansion_problem(tree)
    if problem is not None:
        raise BadFlow((problem,))
    if loader.repeated_keys:
        first_keys = sorted(loader.repeated_keys)[:MAX_PROBLEMS]
        raise BadFlow(tuple(f"line {line}: {quoted(key)} {_TWICE}" for line, key in first_keys))
    return tree, loader.construct_document(tree)  # pyright: ignore[reportUnknownMemberType]


def _yaml_problem(error: Exception) -> str:
    """Format a `YAMLError` as one line. Its attributes vary by subclass."""
    mark = getattr(error, "problem_mark", None)
    line = "" if mark is None else f"line {mark.line + 1}: "
    what = getattr(error, "problem", None) or getattr(error, "reason", error)
    return f"{line}not valid YAML: {one_line(str(what), MAX_PROBLEM_WIDTH)}"


def check_text(text: str, registry: Names, *, is_json: bool = False) -> tuple[Problem, ...]:
    """Find type errors in a flow given as YAML or JSON, without running it.

    Raises:
        BadFlow: If the text is not a flow.
    """
    reader = FlowReader(registry_of("check_text", registry))
    flow = _read_json(text, reader) if is_json else _read_yaml(text, reader)
    places = {flow_id: format_path(path) for flow_id, path in reader.paths_by_id.items()}
    return FlowChecker(places).check(flow)


def _dict_without_repeats(pairs: list[tuple[str, object]]) -> dict[str, object]:
    """Build a dict from a JSON object, and reject duplicate keys, which `json` would accept."""
    mapping = dict(pairs)
    if len(mapping) < len(pairs):
        counts = Counter(key for key, _ in pairs)
        repeated = (key for key, count in counts.items() if count > 1)
        raise BadFlow(tuple(f"{quoted(key)} {_TWICE}" for key in islice(repeated, MAX_PROBLEMS)))
    return mapping


def _reader_for(where: str, text: object, registry: Names) -> FlowReader:
    check_type(where, "text", text, str, "a string", "; for a file use path.read_text()")
    return FlowReader(registry_of(where, registry))
