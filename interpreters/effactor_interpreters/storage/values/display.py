"""Write stored values for a reader, as their reprs would be, although no class is loaded."""

from __future__ import annotations

import json
from base64 import b64decode
from decimal import Decimal
from typing import Any, Final

from effactor._quoting import class_of, printable

_HIDDEN: Final = "<hidden>"
# After one of these, a text that is damaged may have what must not be shown.
_MARKS_OF_SECRETS: Final = ('"$hidden"', '"$registered"', '"!', '".', '"~', '"?~')
_EXITS: Final = {"ok": "", "failed": "failed: ", "died": "died: "}
_MAPPINGS: Final = frozenset({"dict", "OrderedDict", "Counter"})


def shown(text: str) -> str:
    """Write a stored value or exit without its hidden fields. It may be damaged; nothing raises."""
    try:
        return printable(text_of_data(json.loads(text)))
    except Exception:
        starts = [text.index(mark) for mark in _MARKS_OF_SECRETS if mark in text]
        return printable(f"{text[: min(starts)]}..." if starts else text)


def text_of_data(data: Any) -> str:
    """Write JSON data as the repr of its value."""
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


def _listed(items: list[object]) -> str:
    return ", ".join(map(text_of_data, items))


def _mapping(pairs: Any) -> str:
    entries = (f"{text_of_data(key)}: {text_of_data(each)}" for key, each in pairs)
    return f"{{{', '.join(entries)}}}"


def _string(data: Any) -> str:
    """Return a stored string itself, not its repr."""
    if class_of(data) is dict and "$str" in data:
        return b64decode(data["$str"]).decode(errors="surrogatepass")
    return data if isinstance(data, str) else text_of_data(data)


def _tagged(tag: str, content: Any) -> str:
    if tag in _EXITS:
        return _EXITS[tag] + text_of_data(content)
    if tag in _MAPPINGS:
        return _mapping(content) if tag == "dict" else f"{tag}({_mapping(content)})"
    match tag:
        case "hidden":
            return _HIDDEN
        case "shared":
            return f"<{_string(content)}>"
        case "registered" | "omitted":
            return _string(content[2])
        case "tuple":
            return f"({_listed(content)}{',' if len(content) == 1 else ''})"
        case "set" if content:
            return f"{{{_listed(content)}}}"
        case "str":
            return repr(_string({"$str": content}))
        case "bytes":
            return repr(b64decode(content))
        case "int":
            return str(Decimal(int(content, 16)))
        case "float":
            return _string(content)
        case _:
            return _instance(tag, content)


def _instance(tag: str, content: Any) -> str:
    name = tag.rpartition(":")[2].rpartition("<locals>.")[2].rpartition("=")[2]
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


def _arguments(state: dict[str, Any]) -> list[str]:
    texts = [text_of_data(each) for each in state.get("!args", ())]
    texts += [text_of_data(state[key]) for key in ("!value", "!message") if key in state]
    if "!exceptions" in state:
        texts.append(text_of_data(state["!exceptions"]))
    if "!validation" in state:
        texts.append(text_of_data(state["!validation"][2]))
    for key, data in state.items():
        if key.startswith((".", "=", "!")):
            continue
        is_serialized = "~" in key and class_of(data) is list
        text = _string(data[1]) if is_serialized else text_of_data(data)
        texts.append(f"{key.lstrip('?~')}={text}")
    return texts
