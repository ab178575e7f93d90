"""The secret that a signal carries for the round that it may begin. See `sql/round_secrets.py`.

It is one more entry in the JSON object with the signal's tracing headers, its *link*. So it moves
with the signal between the inbox and the journal. Nothing displays a link.
"""

import json
import re
from typing import Any, Final, NamedTuple

from effactor._internal.quoting import class_of
from effactor_interpreters.durable.records.events import to_json

SECRET_HEADER: Final = "effactor-seed"  # noqa: S105 - a stored name, which cannot change
# A secret is later inserted into JSON without escaping, so we accept only plain characters.
_VALUE: Final = re.compile(r"([\w -]+)/([0-9]{1,18})", re.ASCII)


class SignalSecret(NamedTuple):
    """The secret of a signal, and the number of rounds that the signal has begun."""

    secret: str
    rounds: int = 0


def secret_in(link: str) -> SignalSecret | None:
    """Return the secret in a signal's link, or None if it has none or is damaged."""
    match = _VALUE.fullmatch(headers_in(link).get(SECRET_HEADER, ""))
    return None if match is None else SignalSecret(match[1], int(match[2]))


def with_secret(link: str, secret: SignalSecret) -> str:
    """Return *link* with *secret*, in place of any secret that it has."""
    return to_json(headers_in(link) | {SECRET_HEADER: f"{secret.secret}/{secret.rounds}"})


def headers_in(text: str) -> dict[str, str]:
    """Decode stored tracing headers, and leave out what is damaged."""
    try:
        headers: Any = json.loads(text)
    except ValueError, RecursionError:
        return {}
    if class_of(headers) is not dict:
        return {}
    return {name: value for name, value in headers.items() if isinstance(value, str)}
