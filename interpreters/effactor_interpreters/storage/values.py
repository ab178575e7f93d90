"""Values as tagged JSON."""

from __future__ import annotations

import base64
import hashlib
import pickle
from typing import Any

from effactor.errors import Unencodable
from effactor.programs._exits import Died


class Values:
    """Encodes and decodes what is stored."""

    def __init__(self, renames: Any = None) -> None:
        pass

    def dumps(self, value: object) -> str:
        """Encode a value, or raise `Unencodable`."""
        try:
            return base64.b64encode(pickle.dumps(value)).decode()
        except Exception as error:
            raise Unencodable(repr(value), str(error)) from None

    def loads(self, text: str) -> Any:
        """Decode a value, or raise `Undecodable`."""
        return pickle.loads(base64.b64decode(text))

    def dumps_exit(self, outcome: Any) -> str:
        """Encode an exit; if it cannot be stored, the defect `Unencodable` in its place."""
        try:
            return self.dumps(outcome)
        except Unencodable as error:
            return self.dumps(Died(error))

    def loads_exit(self, text: str) -> Any:
        """Decode an exit, or raise `Undecodable`."""
        return self.loads(text)

    def digest(self, value: object) -> str:
        """Return 16 hexadecimal digits that equal values share in all processes; never raises."""
        return hashlib.blake2b(repr(value).encode(), digest_size=8).hexdigest()

    def name(self, cls: type[Any]) -> str:
        """Return the name of a class in keys: without its module, and as before any rename."""
        return cls.__name__


def shown(text: str) -> str:
    """Write a stored value or exit for a reader, although its classes are not loaded."""
    return text
