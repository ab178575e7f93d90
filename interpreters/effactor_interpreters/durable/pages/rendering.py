"""Fill the templates. It needs Jinja2.

Invariant: each text that a template prints is redacted and escaped. Only what names a run or a
filter in an address or a form is not redacted, because the page could not work otherwise.
"""

from __future__ import annotations

from functools import cache
from importlib.resources import files
from typing import Any, Final
from urllib.parse import urlencode

import jinja2
from markupsafe import Markup, escape

from effactor._internal.quoting import one_line, printable, redacted
from effactor_interpreters.durable.pages.one_run import open_waits
from effactor_interpreters.durable.pages.times import duration_text, relative_text, utc_text

_PACKAGE: Final = "effactor_interpreters.durable.pages"


def render(template: str, *, has_server: bool = True, **values: object) -> str:
    """Fill a template. Without a server, the result has no links."""
    return _environment(has_server=has_server).get_template(f"{template}.html").render(values)


@cache
def style_sheet() -> str:
    """Return the CSS of all views."""
    sheets = (files("effactor.traces") / "colours.css", files(_PACKAGE) / "templates" / "ui.css")
    return "".join(sheet.read_text("utf-8") for sheet in sheets)


def address(path: str, **parameters: object) -> str:
    """Make a relative address, without the parameters that are empty."""
    given = {name: value for name, value in parameters.items() if value}
    query = urlencode(given, errors="replace")  # a damaged text may have half of a surrogate pair
    return f"{path}?{query}" if query else path


def _link_target(path: str, **parameters: object) -> Markup:
    return escape(address(path, **parameters))


def _printed(value: object) -> object:
    if type(value) is not str:  # a number, or `Markup`, whose texts have been here already
        return value
    text = redacted(value)
    return text if text.isprintable() else printable(text)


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
    # Any, because the inferred types of these two dicts of Jinja2 are those of its own entries.
    filters: dict[str, Any] = {
        "ago": relative_text,
        "count": "{:,}".format,
        "duration": duration_text,
        "line": one_line,
        "unredacted": escape,
        "utc": utc_text,
        "waits": open_waits,
    }
    names: dict[str, Any] = {"url": _link_target, "has_server": has_server}
    environment.filters.update(filters)
    environment.globals.update(names)
    return environment
