"""Formats stored JSON values like their reprs, without loading any of their classes."""

import json
from base64 import b64decode
from collections.abc import Iterable
from typing import Any, Final

from effactor._internal.quoting import class_of, printable
from effactor_interpreters.storage.values.class_names import GENERIC, UNLISTED, names_in

_HIDDEN: Final = "<hidden>"
# Invalid JSON is shown as raw text. We cut it off at the first of these markers, because secret
# data may follow.
_MARKS_OF_SECRETS: Final = ('"$hidden"', '"$registered"', '"!', '".', '"~', '"?~')
# Integers with more bits than this are shown in hex, because conversion to decimal takes quadratic
# time.
_MAX_DECIMAL_BITS: Final = 10_000
_EXITS: Final = {"ok": "", "failed": "failed: ", "died": "died: "}


def shown(text: str) -> str:
    """Format a stored value or outcome, omitting hidden fields.

    This never raises, even if *text* is corrupt.
    """
    try:
        return printable(text_of_data(json.loads(text)))
    except Exception:
        return printable(_cut_before_secrets(text))


def _cut_before_secrets(damaged_text: str) -> str:
    starts = [damaged_text.index(mark) for mark in _MARKS_OF_SECRETS if mark in damaged_text]
    if not starts:
        return damaged_text
    return f"{damaged_text[: min(starts)]}..."


def text_of_data(data: Any) -> str:
    """Format parsed JSON like the repr of the value that it encodes."""
    cls = class_of(data)
    if cls is list:
        return f"[{_listed(data)}]"
    if cls is not dict:
        return repr(data)
    if len(data) == 1:
        [(key, content)] = data.items()
        if key.startswith("$"):
            return _tagged(key[1:], content)
    return _mapping(data.items())


def parts_of_data(data: Any) -> dict[str, object]:
    """Return a stored value's items or fields, keyed by index, key or field name.

    Parts that `text_of_data` would not show are left out.
    """
    if class_of(data) is list:
        return {str(index): item for index, item in enumerate(data)}
    if class_of(data) is not dict:
        return {}
    tag: str = next(iter(data), "")
    if len(data) != 1 or not tag.startswith("$"):
        return {repr(key): value for key, value in data.items()}
    content = data[tag]
    if tag in {"$tuple", "$set"}:
        return parts_of_data(content)
    if not names_in(tag[1:]) or class_of(content) is not dict:
        return {}
    # Do not split up an exception, or an object with a custom repr. Its displayed text does not
    # correspond to its fields.
    if any(key.startswith(("!", "~", "?~")) for key in content.keys() - {"!set", "!private"}):
        return {}
    return {key.lstrip("?"): part for key, part in content.items() if key[0] not in ".=!"}


def _listed(items: list[object]) -> str:
    return ", ".join(map(text_of_data, items))


def _mapping(pairs: Iterable[tuple[object, object]]) -> str:
    entries = (f"{text_of_data(key)}: {text_of_data(value)}" for key, value in pairs)
    return f"{{{', '.join(entries)}}}"


def _string(data: Any) -> str:
    """Decode a stored string, and return it without quotes. Format any other value as usual."""
    if class_of(data) is dict and "$str" in data:
        return b64decode(data["$str"]).decode(errors="surrogatepass")
    return data if isinstance(data, str) else text_of_data(data)


def _tagged(tag: str, content: Any) -> str:
    if tag in _EXITS:
        return _EXITS[tag] + text_of_data(content)
    if tag.startswith(GENERIC):
        return _instance(names_in(tag)[0], content)
    if tag.startswith(UNLISTED):
        return _instance(names_in(tag)[0], content[1:])
    match tag:
        case "dict":
            return _mapping(content)
        case "OrderedDict" | "Counter" | "frozendict":
            return f"{tag}({_mapping(content)})"
        case "sentinel":
            return _class_name(content)
        case "hidden":
            return _HIDDEN
        case "shared":
            return f"<{_string(content)}>"
        case "registered" | "omitted":
            return _string(content[2])  # the content is a list whose third item is the value's repr
        case "tuple":
            comma = "," if len(content) == 1 else ""
            return f"({_listed(content)}{comma})"
        case "set" if content:
            return f"{{{_listed(content)}}}"
        case "str":
            return repr(_string({"$str": content}))
        case "bytes":
            return repr(b64decode(content))
        case "int":
            number = int(content, 16)
            return str(number) if number.bit_length() <= _MAX_DECIMAL_BITS else hex(number)
        case "float":
            return _string(content)
        case _:
            return _instance(tag, content)


def _instance(tag: str, content: Any) -> str:
    name = _class_name(tag)
    cls = class_of(content)
    if content is None:
        return name
    if cls is str and ":" in tag:  # the member of an enum
        return f"{name}.{content}"
    if cls is list:
        return f"{name}({_listed(content)})"
    is_state = cls is dict and (":" in tag or "!args" in content or "!exceptions" in content)
    if not is_state:
        return f"{name}({text_of_data(content)})"
    if "!repr" in content:
        return _string(content["!repr"])
    notes = "".join(f"\n{_string(note)}" for note in content.get("!notes", ()))
    return f"{name}({', '.join(_arguments(content))}){notes}"


def _class_name(tag: str) -> str:
    """Reduce a stored name such as `shop:make.<locals>.Order` to the bare class name."""
    name = tag
    for separator in (":", "<locals>.", "="):
        name = name.rpartition(separator)[2]
    return name


def _arguments(state: dict[str, Any]) -> list[str]:
    texts = [text_of_data(argument) for argument in state.get("!args", ())]
    texts += [text_of_data(state[key]) for key in ("!value", "!message") if key in state]
    if "!exceptions" in state:
        texts.append(text_of_data(state["!exceptions"]))
    if "!validation" in state:
        summary = state["!validation"][2]
        texts.append(text_of_data(summary))
    for key, data in state.items():
        if key.startswith((".", "=", "!")):
            continue
        is_serialized = "~" in key and class_of(data) is list
        text = _string(data[1]) if is_serialized else text_of_data(data)
        texts.append(f"{key.lstrip('?~')}={text}")
    return texts
