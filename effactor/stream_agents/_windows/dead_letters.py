"""`ClosedWindow`: the message of a dead letter for a window whose `on_window_close` has failed.

The window is removed in the same commit. If the dead letter is sent again, it comes through the
agent's last topic. The consumer then calls `on_window_close`, and the agent's function never sees
the message.
"""

import json
from dataclasses import dataclass
from datetime import datetime
from typing import Final, final

from effactor.topics._changelog import DETAILS_FOLLOW
from effactor.topics._codecs import Encoded

_TYPE_NAME: Final = "effactor:ClosedWindow"


@final
@dataclass(frozen=True, slots=True)
class ClosedWindow:
    """The arguments of one `on_window_close` call, in encoded form.

    Attributes:
        table: The name of the table.
        key_text: The encoded key.
        start: The start of the window.
        data: The window's value as JSON, followed by any details.
    """

    table: str
    key_text: str
    start: datetime
    data: bytes

    def encoded(self) -> Encoded:
        """Encode this window as the message of a dead letter."""
        plain, _, details = self.data.partition(DETAILS_FOLLOW)
        fields = {
            "table": self.table,
            "key": self.key_text,
            "start": self.start.isoformat(),
            "value": json.loads(plain),
        }
        if details:
            fields["details"] = details.decode()
        return Encoded(_TYPE_NAME, json.dumps(fields).encode())

    @staticmethod
    def read(message: object) -> ClosedWindow | None:
        """Decode a dead letter's *message*. Return None if it is not a closed window."""
        if type(message) is not Encoded or message.type_name != _TYPE_NAME:
            return None
        try:
            fields = json.loads(message.data)
            start = datetime.fromisoformat(fields["start"])
            data = json.dumps(fields["value"]).encode()
            if details := fields.get("details"):
                data += DETAILS_FOLLOW + str.encode(details)
            return ClosedWindow(fields["table"], fields["key"], start, data)
        except KeyError, TypeError, ValueError:
            return None
