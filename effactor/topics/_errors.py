"""The errors of codecs. Stores raise them, too."""

from typing import override

from effactor._internal.errors import EffactorError
from effactor._internal.quoting import outlined, quoted


class Unencodable(EffactorError, TypeError):
    """A message cannot be sent to another process, because it cannot be encoded.

    JSON cannot refer to a part, so effactor writes a list or a text once for each place in which it
    occurs. Such repetitions may add at most 16 MiB to a value. This limit holds for a message to
    Postgres, Kafka or Redis, besides the limit of the server, and for the value of a table.

    The same limit holds for a value that effactor compares with an earlier one: a message with an
    id for a persistent actor or an inbox, and a call that `free_start` or `system.runs` gives an
    id. If such a value is stored too, it may have 1 MiB in all. A durable run gets stuck if the
    arguments of a step, or of a concurrent program such as a branch of `gather`, exceed the limit.

    The page "Values that can be stored or sent" has the rules for the usual values. These are the
    rules for rarer ones:

    * A store keeps an enum's member from ``_missing_`` if the enum returns an equal member for its
      value. A topic or a `RedisMailbox` keeps it if the enum's values are all `str` or all `int`.
    * A store keeps a ``frozendict``. A topic or a `RedisMailbox` keeps it if the field declares it,
      or if it is the message.
    * A store keeps a ``sentinel`` if a module has it at its top, but refuses
      ``dataclasses.MISSING`` in a field. A topic or a `RedisMailbox` refuses each sentinel, so use
      None or a member of an enum there.
    * If the type argument of a generic model has constraints such as ``Field(gt=0)``, give that
      argument a name at the top of a module, or a store refuses the value.

    Attributes:
        message: The message.
        reason: Which part of the message cannot be encoded, and why.
    """

    _user_values = ("message",)
    _subject = ""  # how the text names the message, if that is only a description

    def __init__(self, message: object, reason: str) -> None:
        super().__init__(message, reason)
        self.message = message
        self.reason = reason

    @override
    def __str__(self) -> str:
        return f"{self._subject or outlined(self.message)} cannot be encoded: {self.reason}"


def unencodable_as(subject: str, description: str, reason: str) -> Unencodable:
    """Return the error for a value of which we keep only a *description*.

    The error's text names it as *subject*, which must have no text of the user's values.
    """
    error = Unencodable(description, reason)
    error._subject = subject
    return error


class Undecodable(EffactorError, ValueError):
    """Data from another process is not a message of a declared type.

    Attributes:
        type_name: The name of the message type in the data.
        data: The data.
        reason: What is wrong with the data.
    """

    _user_values = ("data",)

    def __init__(self, type_name: str, data: bytes, reason: str) -> None:
        super().__init__(type_name, data, reason)
        self.type_name = type_name
        self.data = data
        self.reason = reason

    @override
    def __str__(self) -> str:
        what = f"{outlined(self.data)} of type {quoted(self.type_name)}"
        return f"{what} cannot be decoded: {self.reason}"
