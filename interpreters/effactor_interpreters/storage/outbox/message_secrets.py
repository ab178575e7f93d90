"""The secret of a message, from which follow the ids of all that its handler stores in the outbox.

After a restore of the database, a message that was in the backup is handled again. What its handler
tells, schedules and starts must then get the same ids as before, or a provider would act twice. So
each entry of the outbox is stored with a secret, and the entries that its handler makes derive
their ids and their own secrets from it. A message from a durable step uses the secret of its run.
Any other message is not in a backup before it is handled, and its handler's entries get random ids.

Invariants:

* No id follows from the id of a message alone. A sender may use that id again once its reply is
  pruned or deleted, and the receivers would take the new tells for repetitions.
* An id reveals no secret. The UUIDs of a run that a handler starts follow from that secret.

Rejected: deriving an id from the contents of a message, which may hold the time of day.
"""

import re
from hashlib import blake2b
from typing import Final, NamedTuple, Protocol

# The prefix lets us find a secret in a body that we cannot decode. It is stored, so it stays.
_PREFIX: Final = "effactor-seed-"
_SECRET: Final = re.compile(f"{_PREFIX}[0-9a-f]+")
# An entry that starts a run has the run's secret instead: a public label, a dash and hidden bits.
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
    """The `IdSource` for one send by the handler of a message with a secret.

    Attributes:
        handler: The path of the actor that handles the message.
        target: The actor, timer or run for which the send is.
        count_before: How many sends for *target* this call of the handler has made before.
    """

    message_secret: str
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


def new_secret(ids: IdSource) -> str:
    """Return the secret to store in the body of an entry, after its message."""
    return _PREFIX + ids.secret()


def with_secret_of(old_body: object, new_body: str) -> str:
    """Return *new_body* with the secret of *old_body*, unless that is damaged and has none."""
    old_secrets = _SECRET.findall(str(old_body))
    if not old_secrets:
        return new_body
    new_secrets = _SECRET.findall(new_body)
    return new_body.replace(new_secrets[-1], old_secrets[-1])


def without_secrets(body: str) -> str:
    """Return the body of an entry for display."""
    return _SECRET_OF_RUN.sub("...", _SECRET.sub(f"{_PREFIX}...", body))
