"""The secret of a run, from which its idempotency keys, random numbers and UUIDs follow.

A secret is a public label and 128 hidden bits, such as `3fa85f64-9c1e...`. It is stored with the
run's arguments, so a replay draws the same values.

Invariants:

* Only the label is part of keys and ids. Nothing displays the hidden part.
* The hidden part comes from the operating system, or is a hash of the secret of what has led to the
  run: its parent, the run that returned `Again`, a stored signal or a stored message. It never
      follows
  from an id or a key alone.
* Each draw is a hash of the whole secret. So a draw reveals neither the secret nor another draw.

Rejected: a new secret from the operating system for a child or after `Again`. A replay must encode
the same call again, also inside a Temporal workflow.
"""

import re
from hashlib import blake2b
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.world import World
    from effactor_interpreters.storage.outbox.message_secrets import IdSource

DRAW_BITS: Final = 128

_LABEL_DIGITS: Final = 8
# After `Again` and in a new round, the id is reused, and only the label keeps the keys distinct.
# With 8 digits, a collision would be likely after 80,000 reuses.
_LONG_LABEL_DIGITS: Final = 16
# It also matches a secret that was cut off.
_HIDDEN_PART: Final = re.compile(rf"(?<=[0-9a-f]{{{_LABEL_DIGITS}}})-[0-9a-f]+")


def first_secret(ids: IdSource) -> str:
    """Return a new secret for a run that is started from outside of a workflow."""
    return f"{ids.identity()[:_LABEL_DIGITS]}-{ids.secret()}"


def secret_of_round(world: World) -> str:
    """Return a new secret for a signal, which the round that it begins will get."""
    return f"{world.identity()[-_LONG_LABEL_DIGITS:]}-{world.secret()}"


def secret_after_again(secret: str, due: int = 0) -> str:
    """Derive the secret with which a run continues after it has returned `Again`.

    *due* is the latest due time that `free_cron` has returned to the run, or 0.
    """
    return _secret_under_same_id(secret, f"after Again at {due}" if due else "after Again")


def secret_of_further_round(secret: str, rounds: int, other_secrets: list[str]) -> str:
    """Derive the secret of a round from that of a signal which has begun *rounds* rounds before.

    *other_secrets* are those of the signal that was read last, and of the others that wait.
    """
    return _secret_under_same_id(secret, f"after {rounds} rounds and {' '.join(other_secrets)}")


def _secret_under_same_id(secret: str, occasion: str) -> str:
    label = derived(secret, f"label {occasion}").hex()[:_LONG_LABEL_DIGITS]
    return f"{label}-{derived(secret, f'secret {occasion}').hex()}"


def secret_of_child(parent_secret: str, key: str, child: str) -> str:
    """Derive the secret of the run *child*, which the step with this idempotency *key* starts."""
    label = _hash(key).hex()[:_LABEL_DIGITS]
    # After a restore, the same step may start another child, which must not repeat any UUID.
    return f"{label}-{derived(parent_secret, f'secret of child {key} {child}').hex()}"


def derived(secret: str, purpose: str) -> bytes:
    """Return 16 pseudorandom bytes that depend only on *secret* and *purpose*."""
    return _hash(f"{secret}/{purpose}")


def label_of(secret: str) -> str:
    """Return the public part of *secret*."""
    return secret.partition("-")[0]


def without_secret(stored_call: str) -> str:
    """Leave out the hidden part of the secret with which a stored call, or its display, begins."""
    return _HIDDEN_PART.sub("-...", stored_call, count=1)


def _hash(text: str) -> bytes:
    return blake2b(text.encode(), digest_size=DRAW_BITS // 8).digest()
