"""Tells what a user means by the address of a store: a server, a file, or neither.

Invariants:

* A text that was meant as something else never becomes the name of a new file.
* No store is opened under a corrected name while a file with the name as written has data.
"""

import os
import re
from typing import Final
from urllib.parse import unquote

from effactor._internal.arguments import check_type

_SERVER: Final = re.compile(r"(?i)://|^\s*postgres[\w+]*:|password\s*=")
"""Matches a server URL, even a misspelled one.

Text that matches must never be used as a file name, because it might contain a password.
"""

_SQLITE: Final = re.compile(r"(?s)\ufeff?\s*sqlite(?:\+\w+)?://(?:/(?P<path>[^?]*)(?:\?.*)?)?")
_POSTGRES: Final = re.compile(r"postgres(?:ql)?(?P<driver>\+\w+)?://")

# Patterns of texts that are no paths, each with the cause and the way out.
_MISTAKES: Final = {
    r"\$[{(]|(^|[/\\])\$[A-Za-z_]|%[A-Z_]{3,}%|\{\{|^[{<]\w+[}>]$": (
        "has a variable that nobody has expanded; pass its value, as in os.environ[...]"
    ),
    r"^[\"'].*[\"']$": "stands in quotes, as some files of variables leave them; remove the quotes",
    r"^\w[\w ]*=": (
        "is a list of keywords and values; write a URL such as "
        '"postgresql://user@host:5432/database", or the absolute path of a file'
    ),
    r"^[\w.@-]{2,}:\d+(/|$)": (
        'begins like a host and a port; write a URL such as "postgresql://user@host:5432/database"'
    ),
    # One letter before the colon is a drive of Windows.
    r"^[A-Za-z][\w+.-]+:": (
        'begins like a URI, such as "file:shop.db"; write a path such as "./shop.db" or '
        '"sqlite:///shop.db", or a URL such as "postgresql://user@host:5432/database"'
    ),
}


def is_url(where: object) -> bool:
    """Return whether *where* is meant as a server URL rather than a file path."""
    return _SERVER.search(str(where)) is not None


def plain_address[T](where: T) -> T | str:
    """Convert a SQLAlchemy URL to a path or a plain Postgres URL, and strip a server's URL.

    Other values are returned unchanged. A path stays as it is written, for `file_name_of`.
    """
    is_object = type(where).__module__ == "sqlalchemy.engine.url"
    text: object = where
    if is_object:
        # `str(url)` would replace the password with asterisks.
        text = where.render_as_string(hide_password=False)  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
    if not isinstance(text, str) or not is_url(text):
        return where
    if file := _SQLITE.fullmatch(text):
        return unquote(file["path"] or "")
    text = _stripped(text)
    scheme = _POSTGRES.match(text)
    if scheme is None:
        return text
    rest = text[scheme.end() :]
    if is_object or scheme["driver"]:
        # SQLAlchemy writes a space in an option as a plus sign.
        rest = re.sub(r"\?.*", lambda query: query[0].replace("+", "%20"), rest)
    return f"postgresql://{rest}"


def file_name_of(
    where: str, argument: str, path: str | os.PathLike[str], *, is_on_disk: bool = True
) -> str:
    """Return the name of a store's file, without surrounding white space and with `~` expanded.

    A simulation passes False for *is_on_disk*, and we then look at no file.

    Raises:
        ValueError: If *path* is no path, or if a store has that name exactly as it is written.
    """
    check_type(where, argument, path, str | os.PathLike, "the path of a file or a URL")
    written = os.fspath(path)
    name = _stripped(written)
    if name in {"", ":memory:"}:
        raise ValueError(f'{where}: {argument} must be the path of a file, such as "shop.db"')
    for pattern, mistake in _MISTAKES.items():
        if re.search(pattern, name):
            # The text may hold a secret, so we show it only if the folder shows it too.
            found = f"; {_has_store(written)}" if is_on_disk and _has_data(written) else ""
            raise ValueError(f"{where}: {argument} {mistake}{found}")
    name = os.path.expanduser(name)  # noqa: PTH111 - `Path` raises for a name such as "~old.db"
    if is_on_disk and name != written and _has_data(written):
        raise ValueError(f"{where}: {argument} means the file {name!r}, but {_has_store(written)}")
    return os.path.normpath(name)


def _stripped(text: str) -> str:
    """Remove what a secret's file adds to its text: a byte order mark, and a line break."""
    return text.removeprefix("\ufeff").strip()


def _has_data(path: str) -> bool:
    return os.path.isfile(path) and os.path.getsize(path) > 0  # noqa: PTH113, PTH202


def _has_store(written: str) -> str:
    return (
        f"effactor 0.1 has used the file {os.path.abspath(written)!r}, which "  # noqa: PTH100
        "exists; to keep its data, stop all processes, rename it together with its files -wal and "
        "-shm, and pass the new path"
    )
