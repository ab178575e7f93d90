"""`Route`: the path of a request, with names in place of its parameters."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from importlib import import_module
from typing import Any, Final, NamedTuple
from urllib.parse import urlsplit

_PARAMETER: Final = re.compile(r"\{[^}]*\}|<[^>]*>|\(.*?\)")
"""In a template of Starlette, Flask or Django."""

_LIKE_AN_ID: Final = re.compile(r"^\d+$|\d.*\d|[\w-]{20}")
_WORDS: Final = re.compile(r"[a-z]+(?:[-_][a-z]+)+")


class Match(NamedTuple):
    """What a router has made of a path.

    Attributes:
        template: The end of the route, as its framework writes it; empty if that is not known.
    """

    parameters: Mapping[str, object]
    template: str


def match_in_starlette(scope: Mapping[str, Any]) -> Match | None:
    """Read the scope of a request that was answered."""
    if "path_params" not in scope:
        return None
    return Match(scope["path_params"], getattr(scope.get("route"), "path", ""))


def match_in_flask(app: Any, environ: Mapping[str, Any]) -> Match | None:
    """Ask Flask's router."""
    with suppress(Exception):  # no route matches
        rule, parameters = app.url_map.bind_to_environ(environ).match(return_rule=True)
        given = {
            name: value for name, value in parameters.items() if name not in (rule.defaults or ())
        }
        return Match(given, rule.rule)
    return None


def match_in_django(path: str) -> Match | None:
    """Ask Django's router."""
    with suppress(Exception):  # no route matches
        found = import_module("django.urls").resolve(path)
        # `captured_kwargs` lacks the parameters of an `include`.
        named = {name: v for name, v in found.kwargs.items() if name not in found.extra_kwargs}
        return Match({"id": found.args[0]} if found.args else named, found.route)
    return None


def parameter_names(path: str, match: Match | None) -> dict[int, str]:
    """Name the segments of a path that are parameters, by their index."""
    segments = path.split("/")
    names: dict[int, str] = {}
    fixed = set[int]() if match is None else _fixed_segments(segments, match.template)
    is_complete = match is not None
    # From the right, because a prefix under which an application is mounted is in no template.
    for name, value in reversed(list(match.parameters.items())) if match else ():
        free = [n for n in range(min(names, default=len(segments))) if n not in fixed]
        equal = [n for n in free if segments[n] == str(value)]
        if equal:
            names[equal[-1]] = name
        elif value is not None:
            is_complete = False
    for index, segment in () if is_complete else enumerate(segments):
        if index not in fixed and _is_like_an_id(segment):
            names.setdefault(index, "id")
    return names


def _is_like_an_id(segment: str) -> bool:
    return bool(_LIKE_AN_ID.search(segment)) and not _WORDS.fullmatch(segment)


def _fixed_segments(segments: list[str], template: str) -> set[int]:
    parts = _PARAMETER.sub("{}", template).replace("^", "").rstrip("$?/").split("/")
    last = len("/".join(segments).rstrip("/").split("/")) - 1
    indexes = range(last, -1, -1)
    return {n for n, part in zip(indexes, reversed(parts), strict=False) if segments[n] == part}


def location_pattern(location: str) -> str:
    """Write the path of a `Location` without what may be an id or a token."""
    segments = urlsplit(location).path.split("/")
    return "/".join("*" if _is_like_an_id(each) else each for each in segments)
