"""Names for people: of tasks that were given one, and of programs that only record an operation.

`history.free_ask` and `history.free_record`, run by themselves, are all one program to the
runtime. Tokens know it by its path, which therefore stays; people read the name of its client, or
of the operation.
"""

from __future__ import annotations

from collections import Counter
from typing import Any, Final

from effactor.traces._wording import brief

RECORDING: Final = "/_recorded#"
"""How the paths of such programs begin."""

_WIDTH: Final = 20


class Clients:
    """Names tasks, and those who record operations and have no name of their own.

    Attributes:
        names: Paths for people such as `/ann#1`, by path.
    """

    def __init__(self) -> None:
        self.names: dict[str, str] = {}
        self._counts: Counter[str] = Counter()

    def named(self, path: str, client: str, operation: Any) -> str:
        """Learn that a client begins an operation.

        Args:
            client: The client; the path itself if none was given.
        """
        if not path.startswith(RECORDING):
            return client
        name = brief(operation, _WIDTH) if client == path else client
        numbered = self.call(path, name)
        return numbered if client == path else client

    def call(self, path: str, name: str) -> str:
        """Give a path a name for people; return it with its number."""
        function = name.rpartition(".")[2]  # anyio says `shop.Shop.serve`
        name = function if function.isidentifier() else name.replace("/", "|")
        self._counts[name] += 1
        numbered = f"{name}#{self._counts[name]}"
        self.names[path] = f"/{numbered}"
        return numbered

    def name(self, path: str) -> str:
        """Return the name for people, without a slash."""
        return self.names.get(path, path)[1:]
