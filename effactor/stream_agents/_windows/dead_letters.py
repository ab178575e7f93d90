"""`ClosedWindow`: the message of a dead letter for a window whose `on_window_close` has failed.

The window is removed in the same commit. If the dead letter is sent again, it comes through the
agent's last topic. The consumer then calls `on_window_close`, and the function never sees it.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import datetime
from typing import Final, final

from effactor.topics._codecs import Encoded

_TYPE_NAME: Final = "effactor:ClosedWindow"


@final
@dataclass(frozen=True, slots=True)
class ClosedWindow:
    """The arguments of `on_window_close`, as the changelog has them.

    Attributes:
        table: Name of the table.
        key_text: The text of the key.
        start: The start of the window.
        data: The JSON of its value.
    """

    table: str
    key_text: str
    start: datetime
    data: bytes

    def encoded(self) -> Encoded:
        """Return the message."""
        fields = {
            "table": self.table,
            "key": self.key_text,
            "start": self.start.isoformat(),
            "value": json.loads(self.data),
        }
        return Encoded(_TYPE_NAME, json.dumps(fields).encode())

    @staticmethod
    def read(message: object) -> ClosedWindow | None:
        """Do the reverse of `encoded`; return None for any other message."""
        if type(message) is not Encoded or message.type_name != _TYPE_NAME:
            return None
        try:
            fields = json.loads(message.data)
            start = datetime.fromisoformat(fields["start"])
            data = json.dumps(fields["value"]).encode()
            return ClosedWindow(fields["table"], fields["key"], start, data)
        except (KeyError, TypeError, ValueError):
            return None
