"""Escape text for HTML diagrams, and wrap a diagram as a notebook element or a whole page.

The output runs no scripts and loads no files, so a page can be shared and opened anywhere. All user
text goes through `safe_html`, and a content security policy forbids scripts and requests.
"""

from functools import cache
from html import escape
from importlib.resources import files

from effactor._internal.quoting import printable, redacted


def safe_html(text: str) -> str:
    """Redact *text*, replace its control characters, and escape it for HTML."""
    return escape(printable(redacted(text)))


def breakable_html(text: str) -> str:
    """Redact and escape code for HTML, and allow line breaks after opening parentheses."""
    return safe_html(text).replace("(", "(<wbr>").replace("<wbr>)", ")")


def code(text: str) -> str:
    """Escape *text* and wrap it in a `<code>` element."""
    return f"<code>{breakable_html(text)}</code>"


@cache
def _style(name: str) -> str:
    return files("effactor.traces").joinpath(name).read_text(encoding="utf-8")


def element(body: str, style: str = "diagram.css") -> str:
    """Wrap *body* in a self-contained `<div>`, whose styles do not affect the rest of the page.

    It names its charset, in case it is saved as a page of its own.
    """
    styles = _style("colours.css") + _style(style)
    return f'<div class="ef"><meta charset="utf-8"><style>{styles}</style>{body}</div>'


def page(title: str, content: str) -> str:
    """Wrap the HTML fragment *content* in a complete page."""
    return f"""<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy"
  content="default-src 'none'; style-src 'unsafe-inline'; form-action 'none'">
<title>{safe_html(title)}</title>
<style>:root {{ color-scheme: light dark; }}
body {{ margin: 0; background: light-dark(#fff, #12151b); }}</style>
</head>
<body><main>{content}</main></body>
</html>
"""
