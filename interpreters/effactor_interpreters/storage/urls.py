"""Tell the address of a server from the path of a file."""

from __future__ import annotations

import re
from typing import Final

_SERVER: Final = re.compile(r"(?i)://|^\s*postgres[\w+]*:|password\s*=")
"""Matches the URL of a server, even a misspelled one. It may have a password, so it must not be
used as the name of a file."""


def is_url(where: object) -> bool:
    """Tell whether a value is meant as the address of a server, and not as a path."""
    return _SERVER.search(str(where)) is not None
