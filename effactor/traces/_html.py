"""The frame of each picture in HTML: an element for a notebook, or a whole page.

Nothing here runs a script or loads a file, so a page can be sent and opened anywhere. Each text of
the user goes through `safe`, and a content security policy forbids scripts and requests.
"""

from __future__ import annotations

from functools import cache
from html import escape
from importlib.resources import files

from effactor._internal.quoting import printable, redacted


def safe(text: str) -> str:
    """Write any text so that a browser shows it as text, without what is to be redacted."""
    return escape(printable(redacted(text)))


def breakable(text: str) -> str:
    """Write code as `safe` does, so that a line may break after an opening parenthesis."""
    return safe(text).replace("(", "(<wbr>").replace("<wbr>)", ")")


def code(text: str) -> str:
    """Write a value, or a line of code."""
    return f"<code>{breakable(text)}</code>"


@cache
def _style(name: str) -> str:
    return files("effactor.traces").joinpath(name).read_text(encoding="utf-8")


def element(body: str, style: str = "diagram.css") -> str:
    """Make an element for any page. All its styles apply only inside of it."""
    return f'<div class="ef"><style>{_style("colours.css")}{_style(style)}</style>{body}</div>'


def page(title: str, content: str) -> str:
    """Make a page of an element."""
    return f"""<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy"
  content="default-src 'none'; style-src 'unsafe-inline'; form-action 'none'">
<title>{safe(title)}</title>
<style>:root {{ color-scheme: light dark; }}
body {{ margin: 0; background: light-dark(#fff, #12151b); }}</style>
</head>
<body><main>{content}</main></body>
</html>
"""
