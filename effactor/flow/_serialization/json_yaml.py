"""Write and read flows as JSON and YAML."""

import json
import sys
from collections import Counter
from io import StringIO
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

MAX_DOCUMENT_SIZE: Final = 2**20
"""The maximum length of a flow in JSON or YAML: bytes of a file, or characters of a string."""

_TWICE: Final = "appears twice in one mapping"
_SAVE_AS_UTF_8: Final = "save the file as UTF-8"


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
    """Write a flow as YAML 1.2.

    Args:
        flow: The flow.
        registry: As for `to_dict`.

    Returns:
        The text.

    Raises:
        BadFlow: As for `to_dict`.
        ModuleNotFoundError: If the extra `yaml` is not installed.
    """
    yaml = import_optional("to_yaml", "ruamel.yaml", "ruamel.yaml", "yaml")
    # A round trip through JSON removes shared objects, which would be written as aliases.
    plain = json.loads(json.dumps(to_dict(flow, registry)))
    writer = yaml.YAML(typ="safe", pure=True)
    writer.default_flow_style = False
    writer.sort_base_mapping_type_on_output = False
    # Never fold a line. ruamel.yaml changes the spaces of some strings when it folds them.
    writer.width = sys.maxsize
    # Not `add_representer`, which would change the class for all users of the library.
    writer.representer.yaml_representers = writer.representer.yaml_representers | {str: _text_node}
    text = StringIO()
    writer.dump(plain, text)
    return text.getvalue()


def _text_node(representer: Any, text: str) -> object:
    """Represent a string for ruamel.yaml, in double quotes if it has the character U+0085.

    In single quotes, the library writes that character as a line break, and reads it as a space.
    This can go once its `analyze_scalar` escapes it:
    https://sourceforge.net/p/ruamel-yaml/code/ci/0.19.1/tree/emitter.py
    """
    style = '"' if "\x85" in text else None
    return representer.represent_scalar("tag:yaml.org,2002:str", text, style)


def from_json(text: str | bytes, registry: Names) -> Flow[Any, Any]:
    """Read a flow from JSON.

    Args:
        text: The text, or the bytes of a file in UTF-8 or UTF-16; at most 1 MiB.
        registry: As for `from_dict`.

    Returns:
        The flow.

    Raises:
        BadFlow: If it is too long, not JSON, or not a flow.
    """
    return _read_json(text, _reader_for("from_json", text, registry))


def _read_json(text: str | bytes, reader: FlowReader) -> AnyFlow:
    try:
        data = json.loads(text, object_pairs_hook=_dict_without_repeats)
    except json.JSONDecodeError as error:
        raise BadFlow((f"line {error.lineno}: not valid JSON: {error.msg}",)) from None
    except UnicodeDecodeError as error:
        raise BadFlow((f"not valid JSON: {error.reason}; {_SAVE_AS_UTF_8}",)) from None
    except BadFlow:  # otherwise `except ValueError` below would catch this subclass
        raise
    except ValueError as error:  # such as a number with too many digits
        raise BadFlow((f"not valid JSON: {error}",)) from None
    except RecursionError:
        raise BadFlow((TOO_DEEP,)) from None
    return reader.document(data)


def from_yaml(text: str | bytes, registry: Names) -> Flow[Any, Any]:
    """Read a flow from YAML 1.2.

    Args:
        text: The text, or the bytes of a file in UTF-8 or UTF-16; at most 1 MiB. It is data:
            nothing in it is ever executed.
        registry: As for `from_dict`.

    Returns:
        The flow.

    Raises:
        BadFlow: If it is too long, not YAML, or not a flow. The error names the lines.
        ModuleNotFoundError: If the extra `yaml` is not installed.
    """
    return _read_yaml(text, _reader_for("from_yaml", text, registry))


def _read_yaml(text: str | bytes, reader: FlowReader) -> AnyFlow:
    yaml = import_optional("from_yaml", "ruamel.yaml", "ruamel.yaml", "yaml")
    try:
        tree, data = _parse_yaml(text)
    except yaml.reader.ReaderError as error:
        raise BadFlow((f"not valid YAML: {error.reason}; {_SAVE_AS_UTF_8}",)) from None
    except yaml.YAMLError as error:
        raise BadFlow((_yaml_problem(error),)) from None
    except BadFlow:
        # `BadFlow` is a `ValueError`, so the next `except` clause would otherwise catch it.
        raise
    except (AssertionError, OverflowError, TypeError, ValueError) as error:
        # For example: a repeated key of `!!omap`, an invalid Unicode escape, or a key `[[a]]`.
        raise BadFlow((_yaml_problem(error),)) from None
    except RecursionError:
        raise BadFlow((TOO_DEEP,)) from None
    reader.describe_place = lambda path: f"line {line_of(tree, path)}: {format_path(path)}"
    return reader.document(data)


def _parse_yaml(text: str | bytes) -> tuple[YamlNode | None, object]:
    """Parse YAML, and return its node tree (for line numbers) and its data."""
    # Imported here, because the module needs ruamel.yaml, which is optional.
    from effactor.flow._serialization.yaml_loader import bounded_loader

    loader: Any = bounded_loader()  # pyright cannot resolve the annotations of ruamel.yaml
    tree = loader.compose(text)
    if tree is None:
        return None, None
    # Check the aliases before constructing the data, which could otherwise take forever.
    problem = alias_expansion_problem(tree)
    if problem is not None:
        raise BadFlow((problem,))
    if loader.composer.repeated_keys:
        first_keys = sorted(loader.composer.repeated_keys)[:MAX_PROBLEMS]
        raise BadFlow(tuple(f"line {line}: {quoted(key)} {_TWICE}" for line, key in first_keys))
    return tree, loader.constructor.construct_document(tree)


def _yaml_problem(error: Exception) -> str:
    """Format an error of the loader as one line. Its attributes vary by class."""
    mark = getattr(error, "problem_mark", None)
    line = "" if mark is None else f"line {mark.line + 1}: "
    what = getattr(error, "problem", None) or str(error) or type(error).__name__
    return f"{line}not valid YAML: {one_line(str(what), MAX_PROBLEM_WIDTH)}"


def check_text(text: str | bytes, registry: Names, *, is_json: bool = False) -> tuple[Problem, ...]:
    """Find type errors in a flow given as YAML or JSON, without running it.

    Raises:
        BadFlow: If the text is not a flow.
    """
    reader = _reader_for("check_text", text, registry)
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


def _reader_for(where: str, text: str | bytes, registry: Names) -> FlowReader:
    hint = "; for a file use path.read_bytes()"
    check_type(where, "text", text, str | bytes, "a string or bytes", hint)
    if len(text) > MAX_DOCUMENT_SIZE:
        advice = "split the flow, or move its large values into functions of the registry"
        raise BadFlow((f"the document is larger than 1 MiB; {advice}",))
    return FlowReader(registry_of(where, registry))
