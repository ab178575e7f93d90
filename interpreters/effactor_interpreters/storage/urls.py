"""Distinguishes server URLs from file paths, and converts SQLAlchemy URLs."""

from __future__ import annotations

import re
from typing import Final, TypeVar
from urllib.parse import unquote

T = TypeVar("T")

_SERVER: Final = re.compile(r"(?i)://|^\s*postgres[\w+]*:|password\s*=")
"""Matches a server URL, even a misspelled one.

Text that matches must never be used as a file name, because it might contain a password.
"""

_SQLITE: Final = re.compile(r"sqlite(?:\+\w+)?://(?:/(?P<path>[^?]*)(?:\?.*)?)?")
_POSTGRES: Final = re.compile(r"postgres(?:ql)?(?:\+\w+)?://")
# URL options that only other drivers understand. We drop them, because asyncpg would pass them to
# the server, which rejects them.
_OPTIONS_OF_OTHER_DRIVERS: Final = re.compile(
    r"keepalives\w*|tcp_user_timeout|prepared_statement_cache_size|async_fallback"
)


def is_url(where: object) -> bool:
    """Return whether *where* is meant as a server URL rather than a file path."""
    return _SERVER.search(str(where)) is not None


def plain_address(where: T) -> T | str:
    """Convert a SQLAlchemy URL to a file path or a plain Postgres URL.

    Other values are returned unchanged.
    """
    text: object = where
    if type(where).__module__ == "sqlalchemy.engine.url":
        # `str(url)` would replace the password with asterisks.
        text = where.render_as_string(hide_password=False)  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    if not isinstance(text, str):
        return where
    if file := _SQLITE.fullmatch(text):
        return unquote(file["path"] or "")
    if scheme := _POSTGRES.match(text):
        address, _, query = text[scheme.end() :].partition("?")
        options = "&".join(filter(None, map(_plain_option, query.split("&"))))
        return f"postgresql://{address}?{options}".removesuffix("?")
    return text


def _plain_option(option: str) -> str:
    name, _, value = option.partition("=")
    if name == "ssl":
        return f"sslmode={value}"
    if option == "prepared_statement_cache_size=0":
        return "prepared_statements=off"
    return "" if _OPTIONS_OF_OTHER_DRIVERS.fullmatch(name) else option
