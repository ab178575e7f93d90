"""The seed of a message, from which follow the ids of all that its handler stores in the outbox.

After a restore of the database, a message that was in the backup is handled again. What its handler
tells, schedules and starts must then get the same ids as before, or a provider would act twice. So
each entry of the outbox is stored with a secret seed, and the entries that its handler makes derive
their ids and their own seeds from it. A message from a durable step uses the seed of its run. Any
other message is not in a backup before it is handled, and its handler's entries get random ids.

Invariants:

* No id follows from the id of a message alone. A sender may use that id again once its reply is
  pruned or deleted, and the receivers would take the new tells for repetitions.
* An id reveals no seed. The UUIDs of a run that a handler starts follow from that seed.

Rejected: deriving an id from the contents of a message, which may hold the time of day.
"""

from __future__ import annotations

import re
from hashlib import blake2b
from typing import Final, NamedTuple, Protocol

# The prefix lets us find a seed in a body that we cannot decode.
_PREFIX: Final = "effactor-seed-"
_SEED: Final = re.compile(f"{_PREFIX}[0-9a-f]+")
# An entry that starts a run has the run's seed instead: a public label, a dash and a secret.
_SECRET_OF_RUN: Final = re.compile(r'(?<="[0-9a-f]{8}-)[0-9a-f]{32}')


class IdSource(Protocol):
    """Provides the id and the secret of one message or run. A `World` provides random ones."""

    def identity(self) -> str:
        """Return an id of 32 hexadecimal digits."""
        ...

    def secret(self) -> str:
        """Return 32 hexadecimal digits that no id reveals."""
        ...


class DerivedIds(NamedTuple):
    """The `IdSource` for one send by the handler of a message with a seed.

    Attributes:
        handler: The path of the actor that handles the message.
        target: The actor, timer or run for which the send is.
        count_before: How many sends for *target* this call of the handler has made before.
    """

    seed: str
    handler: str
    target: str
    count_before: int

    def identity(self) -> str:
        return self._hash("identity")

    def secret(self) -> str:
        return self._hash("secret")

    def _hash(self, purpose: str) -> str:
        # `ascii` keeps the parts apart, and escapes the surrogates that `encode` would refuse.
        return blake2b(ascii([*self, purpose]).encode(), digest_size=16).hexdigest()


def new_seed(ids: IdSource) -> str:
    """Return the seed to store in the body of an entry, after its message."""
    return _PREFIX + ids.secret()


def with_seed_of(old_body: object, new_body: str) -> str:
    """Return *new_body* with the seed of *old_body*, unless that is damaged and has none."""
    old_seeds = _SEED.findall(str(old_body))
    if not old_seeds:
        return new_body
    new_seeds = _SEED.findall(new_body)
    return new_body.replace(new_seeds[-1], old_seeds[-1])


def without_seeds(body: str) -> str:
    """Return the body of an entry for display."""
    return _SECRET_OF_RUN.sub("...", _SEED.sub(f"{_PREFIX}...", body))
