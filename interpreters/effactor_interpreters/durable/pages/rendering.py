"""Render the HTML templates. This module needs Jinja2.

Invariant: each text that a template prints is redacted and escaped. Only the run ids and filters in
URLs and forms are not redacted, because the page could not work otherwise.
"""

from functools import cache, partial
from importlib.resources import files
from typing import Any, Final
from urllib.parse import urlencode

import jinja2
from markupsafe import Markup, escape

from effactor._internal.quoting import JOINERS, one_line, printable, redacted
from effactor_interpreters.durable.pages.one_run import open_waits
from effactor_interpreters.durable.pages.times import duration_text, relative_text, utc_text
from effactor_interpreters.durable.pages.value_trees import stored_tree, with_joiners
from effactor_interpreters.storage.actor_queries import actor_at, actor_named, message_in

_PACKAGE: Final = "effactor_interpreters.durable.pages"


def render(template: str, *, has_server: bool = True, **values: object) -> str:
    """Render a template. If *has_server* is false, as in a notebook, links are left out."""
    return _environment(has_server=has_server).get_template(f"{template}.html").render(values)


@cache
def style_sheet() -> str:
    """Return the CSS of all views."""
    sheets = (files("effactor.traces") / "colours.css", files(_PACKAGE) / "templates" / "ui.css")
    return "".join(sheet.read_text("utf-8") for sheet in sheets)


def address(path: str, **parameters: object) -> str:
    """Build a relative URL, leaving out empty query parameters."""
    given = {name: value for name, value in parameters.items() if value}
    query = urlencode(given, errors="replace")  # damaged data may contain a lone surrogate
    return f"{path}?{query}" if query else path


def _link_target(path: str, **parameters: object) -> Markup:
    return escape(address(path, **parameters))


def _printed(value: object) -> object:
    # Numbers need no redaction, and the strings inside a `Markup` were already redacted.
    if type(value) is not str:
        return value
    text = redacted(value)
    return text if text.isprintable() else printable(text, keep=JOINERS)


@cache
def _environment(*, has_server: bool) -> jinja2.Environment:
    environment = jinja2.Environment(
        loader=jinja2.PackageLoader(_PACKAGE),
        autoescape=True,
        finalize=_printed,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        auto_reload=False,
    )
    # We annotate with `Any`, because type checkers infer the types of Jinja2's `filters` and
    # `globals` from its built-in entries.
    filters: dict[str, Any] = {
        "actor_at": actor_at,
        "actor_named": actor_named,
        "ago": relative_text,
        "count": "{:,}".format,
        "duration": duration_text,
        "joined": with_joiners,
        "line": partial(one_line, keep=JOINERS),
        "message": message_in,
        "tree": stored_tree,
        "unredacted": escape,
        "utc": utc_text,
        "waits": open_waits,
    }
    names: dict[str, Any] = {"url": _link_target, "has_server": has_server}
    environment.filters.update(filters)
    environment.globals.update(names)
    return environment
