"""Tell the address of a server from the path of a file, and read the URLs of SQLAlchemy."""

from __future__ import annotations

import re
from typing import Final, TypeVar
from urllib.parse import unquote

T = TypeVar("T")

_SERVER: Final = re.compile(r"(?i)://|^\s*postgres[\w+]*:|password\s*=")
"""Matches the URL of a server, even a misspelled one. It may have a password, so it must not be
used as the name of a file."""

_SQLITE: Final = re.compile(r"sqlite(?:\+\w+)?://(?:/(?P<path>[^?]*)(?:\?.*)?)?")
_POSTGRES: Final = re.compile(r"postgres(?:ql)?(?:\+\w+)?://")
# They only tune the user's own driver. asyncpg would send them to the server, which refuses them.
_OPTIONS_OF_OTHER_DRIVERS: Final = re.compile(
    r"connect_timeout|keepalives\w*|tcp_user_timeout|prepared_statement_cache_size|async_fallback"
)


def is_url(where: object) -> bool:
    """Tell whether a value is meant as the address of a server, and not as a path."""
    return _SERVER.search(str(where)) is not None


def plain_address(where: T) -> T | str:
    """Turn a URL of SQLAlchemy into a path, or into a URL without a driver. Keep all else."""
    text: object = where
    if type(where).__module__ == "sqlalchemy.engine.url":
        # Its `str` has stars for the password.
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
