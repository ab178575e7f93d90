"""The limits of texts that a service may pass on from its clients: names and keys.

A *name*, such as the id of a run, is stored as it is, and a database sorts and searches it. So it
must fit into an index, and must have only characters that every database accepts.

A *key*, such as the id of a delivery, is only compared. A store replaces an awkward key by its
hash, so any character is fine. Its limit is higher, because keys are often built from names.

We check both before we choose an engine, so that all engines refuse the same texts with the same
error. `docs/storage/input-limits.md` lists the limits that a user plans for. These further inputs
from outside have limits too:

* The name of a signal must not begin with a tab, and the name of an actor has no `/` or `#`.
* The id in `after` of `runs` is a name.
* The key of a topic's message has no lone surrogate that stands for no byte. If the key is an
  integer, it has at most 1,000 digits.
* `limit` of `runs`, `after` of `read_progress`, and the priority of a message must fit into a
  signed integer of 64 bits. A delay or a timeout may be any finite number of seconds.
* The aliases of a flow in YAML repeat at most 100,000 characters. For the repeated parts of other
  values, see `effactor._internal.sizes`.
* The dashboard answers with status 400 if a parameter in its URL is too long for a key or has NUL,
  and with status 413 if a form has over 4 MiB.
"""

import re
from typing import Final

from effactor._internal.quoting import quoted

# In bytes. This is Temporal's limit for the id of a workflow. Also, the id of a run and one more
# name must fit into a Postgres index entry of about 2,700 bytes.
_LONGEST_NAME: Final = 1000
_LONGEST_KEY: Final = 10_000  # in characters
# Postgres rejects NUL in a text, and UTF-8 cannot encode a surrogate.
_UNSTORABLE: Final = re.compile(r"[\0\ud800-\udfff]")

USE_A_HASH: Final = "use a hash of it, such as its SHA-256 in hex"
"""The usual way out for a text that exceeds a limit."""


def why_unfit_as_name(argument: str, text: str, way_out: str) -> str | None:
    """Return why some engine could not store *text* as a name, or None if all can."""
    if _UNSTORABLE.search(text):
        return f"{argument} must not contain NUL or a lone surrogate, got {quoted(text)}; {way_out}"
    if len(text.encode()) > _LONGEST_NAME:
        return f"{argument} must have at most {_LONGEST_NAME} bytes, got {quoted(text)}; {way_out}"
    return None


def check_name(where: str, argument: str, text: str, way_out: str = USE_A_HASH) -> None:
    """Raise `ValueError` unless every engine can store *text* as a name."""
    if refusal := why_unfit_as_name(argument, text, way_out):
        raise ValueError(f"{where}: {refusal}")


def is_too_long_as_key(text: str) -> bool:
    return len(text) > _LONGEST_KEY


def check_key(where: str, argument: str, text: str) -> None:
    """Raise `ValueError` if *text* is too long for a key."""
    if is_too_long_as_key(text):
        raise ValueError(
            f"{where}: {argument} must have at most {_LONGEST_KEY} characters, "
            f"got {quoted(text)}; {USE_A_HASH}"
        )
