"""Says where a password came from that Postgres has refused.

asyncpg takes the first password that it finds: in the URL, in a service file, in `PGPASSWORD`, in a
password file. If it finds none, it sends an empty password, so the server's error is always the
same. We follow its order only to word the advice:
https://github.com/MagicStack/asyncpg/blob/v0.32.0/asyncpg/connect_utils.py
"""

from __future__ import annotations

import os
import stat
import sys
from pathlib import Path
from typing import Final
from urllib.parse import parse_qs

WRONG_PASSWORD: Final = "28P01"  # noqa: S105 - an SQLSTATE code


class PasswordRefused(Exception):
    """The server's refusal of a password, with advice that names the password's source."""

    sqlstate: Final = WRONG_PASSWORD

    def __init__(self, refusal: Exception, url: str) -> None:
        reason = str(refusal).partition("\n")[0]
        super().__init__(f"{reason}; {_advice_for(url)}")


def _advice_for(url: str) -> str:
    address, _, query_text = url.partition("://")[2].partition("?")
    query = parse_qs(query_text)
    credentials = address.rpartition("@")[0]
    if credentials.partition(":")[2] or "password" in query:
        return "check the user and the password in the URL"
    if "service" in query:
        return "check the user and the password of the service that the URL names"
    file = query.get("passfile", [os.environ.get("PGPASSFILE")])[-1]
    if "PGPASSWORD" in os.environ:
        return "check the user, and the password in PGPASSWORD, which overrides any password file"
    if file:
        return _advice_for_file(Path(file))
    return (
        "the URL has neither a password nor passfile=, and PGPASSWORD is not set; "
        "add one of them, or check ~/.pgpass"
    )


def _advice_for_file(file: Path) -> str:
    try:
        mode = file.stat().st_mode
    except OSError as error:
        return f"the password file {file} cannot be read: {error.strerror}"
    if not stat.S_ISREG(mode) or not os.access(file, os.R_OK):
        return f"the password file {file} is not a file that this process may read"
    if sys.platform != "win32" and mode & (stat.S_IRWXG | stat.S_IRWXO):
        return f"the password file {file} is ignored, because others have access; use chmod 600"
    return f"check the user, and the password in the file {file}"
