"""Find the parameters in a request's path, so that `/carts/7` can be shown as `/carts/{id}`."""

import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, Final, NamedTuple
from urllib.parse import unquote, urlsplit

_PARAMETER: Final = re.compile(r"\{[^}]*\}|<[^>]*>|\(.*?\)")
"""Matches a parameter in a route template: `{id}`, `<id>`, or a regex group."""

_LIKE_AN_ID: Final = re.compile(r"^\d+$|\d.*\d|[\w-]{20}")
_WORDS: Final = re.compile(r"[a-z]+(?:[-_][a-z]+)+")


class Match(NamedTuple):
    """The result of matching a path against a web framework's routes.

    Attributes:
        template: The route's pattern in the framework's syntax, or "" if unknown. It may lack the
            prefix under which the application is mounted.
        endpoint: The function or class that handles the request, or None if it is unknown.
    """

    parameters: Mapping[str, object]
    template: str
    endpoint: object = None


type Router = Callable[[Any, str, Mapping[str, Any]], Match | None]
"""Finds a request's route, given the application, the path, and the ASGI scope or WSGI environ."""


def match_in_starlette(_app: object, _path: str, scope: Mapping[str, Any]) -> Match | None:
    """Return the route match that Starlette stored in the scope while handling the request."""
    if "path_params" not in scope:
        return None
    return Match(
        scope["path_params"], getattr(scope.get("route"), "path", ""), scope.get("endpoint")
    )


def match_in_flask(app: Any, _path: str, environ: Mapping[str, Any]) -> Match | None:
    """Look up the request in Flask's URL map. Return None if no route matches."""
    with suppress(Exception):  # `match` raises if no route matches
        rule, parameters = app.url_map.bind_to_environ(environ).match(return_rule=True)
        given = {
            name: value for name, value in parameters.items() if name not in (rule.defaults or ())
        }
        return Match(given, rule.rule, app.view_functions.get(rule.endpoint))
    return None


def parameter_names(path: str, match: Match | None) -> dict[int, str]:
    """Map the index of each variable segment in *path* to its parameter name."""
    segments = path.split("/")
    names: dict[int, str] = {}
    fixed = set[int]() if match is None else _fixed_segments(segments, match.template)
    is_complete = match is not None
    # Match from right to left, because the path may start with a mount prefix that the route
    # template does not include.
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
    """Return the path of a `Location` header, with ids and tokens replaced by `*`."""
    segments = urlsplit(location).path.split("/")
    return "/".join("*" if _is_like_an_id(each) else each for each in segments)


def leads_to(redirect: str, route: str) -> bool:
    """Return whether a redirect such as `POST /carts/*/` fits a route like `POST /carts/{id}/`."""
    segments = unquote(redirect).split("/")
    parts = route.split("/")
    return len(segments) == len(parts) and all(map(_fits, segments, parts, strict=False))


def _fits(segment: str, part_of_route: str) -> bool:
    if part_of_route.startswith("{"):
        return bool(segment)
    return segment == ("*" if _is_like_an_id(part_of_route) else part_of_route)
