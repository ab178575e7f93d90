"""`Credentials`: identify who sent a request, so that other requests can be sent as that user.

Most services identify a user by a header, and that header also works in another test. A session
cookie does not, if the session is a row in the first test's database. In that case we remember the
username, and look the user up in the database of the test that is being raced.
"""

import json
import re
import zlib
from base64 import urlsafe_b64decode
from collections.abc import Iterable
from contextlib import suppress
from typing import Final, NamedTuple

_SAYS_NOTHING_OF_USER: Final = re.compile(
    r"(?:content|accept|if|sec|transfer)\b|(?:host|connection|user-agent|origin|referer)$"
    r"|.*(?:request-id|requested-with|correlation|trace|forwarded(?!-user|-email)|idempotency)"
)
# Matches base64-encoded JSON, as in a JWT or Flask's session cookie. Plain JSON starts with "eyJ".
# A long session, which Flask compresses, starts with "eJ".
_ENCODED_JSON: Final = re.compile(r"\b(?:eyJ|eJ)[\w-]+")
_USER_CLAIMS: Final = ("sub", "user_id", "_user_id", "uid", "user", "email")


class Credentials(NamedTuple):
    """The parts of a request that may identify its user.

    Attributes:
        headers: (name, value) pairs, with lower-case names.
        username: The name of the user that the web framework authenticated, if known.
        is_borrowed: Whether the credentials were taken from a different test's request.
    """

    headers: tuple[tuple[str, str], ...] = ()
    username: str = ""
    is_borrowed: bool = False

    @staticmethod
    def from_headers(headers: Iterable[tuple[str, str]]) -> Credentials:
        """Select the credentials from all headers of a request."""
        chosen = [(name, value) for name, value in headers if value and is_credential(name)]
        return Credentials(tuple(chosen))

    @property
    def user(self) -> str:
        """A string that identifies the user, or "" for an anonymous request.

        The same user can have several strings, for example after two logins. So different strings
        do not prove that the users differ.
        """
        values = " ".join(value for _, value in self.headers)
        return self.username or _claimed_user(values) or values


def is_credential(header: str) -> bool:
    """Return whether a header may identify a user. *header* is its lower-case name."""
    return _SAYS_NOTHING_OF_USER.match(header) is None


def _claimed_user(text: str) -> str:
    """Return the user id inside a JWT or session cookie in *text*, or "" if there is none.

    The token itself is a poor identifier, because it changes with each login.
    """
    for encoded in _ENCODED_JSON.findall(text):
        with suppress(ValueError, TypeError, zlib.error):
            data = urlsafe_b64decode(encoded + "==")
            claims = json.loads(zlib.decompress(data) if encoded.startswith("eJ") else data)
            for name in _USER_CLAIMS:
                if name in claims:
                    return str(claims[name])
    return ""
