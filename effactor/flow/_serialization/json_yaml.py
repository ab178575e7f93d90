"""Write and read flows as JSON and YAML."""

from __future__ import annotations

import json
from collections import Counter
from itertools import islice
from typing import Any, Final

from effactor._arguments import check_type, imported
from effactor._quoting import one_line, quoted
from effactor.flow._checking import Checking, Problem
from effactor.flow._flow import Flow
from effactor.flow._nodes import BadFlow
from effactor.flow._serialization.documents import endless_aliases, line_of
from effactor.flow._serialization.names import Names, registry_of
from effactor.flow._serialization.reading import MOST_PROBLEMS, TOO_DEEP, Reading, written_place
from effactor.flow._serialization.writing import to_dict

TWICE: Final = "appears twice in one mapping"
_SAID: Final = 400
"""Characters of what a parser says of a text, which may quote all of it."""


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
    yaml = imported("to_yaml", "yaml", "PyYAML", "yaml")
    # JSON first: it has no objects that stand in two places, which YAML would write as such.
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
    return _of_json(text, _reading("from_json", text, registry))


def _of_json(text: str, reading: Reading) -> Flow[Any, Any]:
    try:
        data = json.loads(text, object_pairs_hook=_mapping)
    except json.JSONDecodeError as error:
        raise BadFlow((f"line {error.lineno}: not valid JSON: {error.msg}",)) from None
    except BadFlow:
        raise
    except ValueError as error:  # such as a number with too many digits
        raise BadFlow((f"not valid JSON: {error}",)) from None
    except RecursionError:
        raise BadFlow((TOO_DEEP,)) from None
    return reading.document(data)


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
    return _of_yaml(text, _reading("from_yaml", text, registry))


def _of_yaml(text: str, reading: Reading) -> Flow[Any, Any]:
    yaml = imported("from_yaml", "yaml", "PyYAML", "yaml")
    from effactor.flow._serialization.yaml_loader import Loader

    try:
        loader: Any = Loader(text)
        tree = loader.get_single_node()
        twice = [f"line {line}: {quoted(key)} {TWICE}" for line, key in sorted(loader.repeated)]
        wrong = endless_aliases(tree) or twice
        # Only now: making values of endless aliases would never end.
        data = None if wrong or tree is None else loader.construct_document(tree)
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        line = "" if mark is None else f"line {mark.line + 1}: "
        said = getattr(error, "problem", None) or getattr(error, "reason", error)
        raise BadFlow((f"{line}not valid YAML: {one_line(str(said), _SAID)}",)) from None
    except (ValueError, OverflowError) as error:  # such as a character that Unicode does not have
        raise BadFlow((f"not valid YAML: {error}",)) from None
    except RecursionError:
        raise BadFlow((TOO_DEEP,)) from None
    if wrong:
        raise BadFlow(tuple(wrong[:MOST_PROBLEMS]))
    reading.place = lambda way: f"line {line_of(tree, way)}: {written_place(way)}"
    return reading.document(data)


def check_text(text: str, registry: Names, *, is_json: bool = False) -> tuple[Problem, ...]:
    """Find type errors in a flow in a text, without running it.

    Raises:
        BadFlow: If the text is not a flow.
    """
    reading = Reading(registry_of("check_text", registry))
    flow = (_of_json if is_json else _of_yaml)(text, reading)
    return Checking({node: written_place(way) for node, way in reading.ways.items()}).whole(flow)


def _mapping(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Make a mapping of what JSON has, which else would keep the last of equal keys."""
    made = dict(pairs)
    if len(made) < len(pairs):
        counts = Counter(key for key, _ in pairs)
        twice = (key for key, count in counts.items() if count > 1)
        raise BadFlow(tuple(f"{quoted(key)} {TWICE}" for key in islice(twice, MOST_PROBLEMS)))
    return made


def _reading(where: str, text: Any, registry: Names) -> Reading:
    check_type(where, "text", text, str, "a string", "; for a file use path.read_text()")
    return Reading(registry_of(where, registry))
