"""Idempotency keys, and message ids that carry the secret from which keys derive."""

from collections.abc import Callable
from typing import (
    final,
    override,
)


@final
class LazyKey:
    """A random idempotency key, generated on the first `str()` call. Most keys are never read."""

    def __init__(self, draw: Callable[[], str]) -> None:
        self._draw = draw

    @override
    def __str__(self) -> str:
        # `setdefault` is atomic, so threads that race here all get the same key.
        text: str = vars(self).get("text") or vars(self).setdefault("text", self._draw())
        return text


type StepKey = str | LazyKey
"""An idempotency key, which may be generated lazily. Call `str` on it to get its text."""


@final
class IdWithSecret(str):  # noqa: SLOT000 - a subclass of `str` can have no slots with values
    """The id of a message that is sent from a database, and so is sent again after a restore.

    It is pickled as a plain string, so other processes do not get the secret.

    Attributes:
        secret: A secret from that database. See `storage/outbox/message_secrets.py` of the
            interpreters.
        is_chosen: Whether the user has chosen the id.
    """

    secret: str
    is_chosen: bool

    @staticmethod
    def of(text: str, secret: str, *, is_chosen: bool = True) -> IdWithSecret:
        made = IdWithSecret(text)
        made.secret = secret
        made.is_chosen = is_chosen
        return made

    @override
    def __reduce__(self) -> tuple[type[str], tuple[str]]:
        return str, (str(self),)
