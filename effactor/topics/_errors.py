"""The errors of codecs. Stores raise them, too."""

from __future__ import annotations

from typing_extensions import override

from effactor._internal.errors import EffactorError
from effactor._internal.quoting import quoted


class Unencodable(EffactorError, TypeError):
    """A message cannot be sent to another process, because it cannot be encoded.

    Attributes:
        message: The message.
        reason: Which part of the message cannot be encoded, and why.
    """

    def __init__(self, message: object, reason: str) -> None:
        super().__init__(message, reason)
        self.message = message
        self.reason = reason

    @override
    def __str__(self) -> str:
        return f"{quoted(self.message)} cannot be encoded: {self.reason}"


class Undecodable(EffactorError, ValueError):
    """Data from another process is not a message of a declared type.

    Attributes:
        type_name: The name of the message type in the data.
        data: The data.
        reason: What is wrong with the data.
    """

    def __init__(self, type_name: str, data: bytes, reason: str) -> None:
        super().__init__(type_name, data, reason)
        self.type_name = type_name
        self.data = data
        self.reason = reason

    @override
    def __str__(self) -> str:
        what = f"{quoted(self.data)} of type {quoted(self.type_name)}"
        return f"{what} cannot be decoded: {self.reason}"
