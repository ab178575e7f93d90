"""`ServerFull`, raised when a Redis server is out of memory."""

from typing import override

from effactor._internal.errors import EffactorError


class ServerFull(EffactorError):
    """The Redis server of a mailbox is out of memory. It has refused the message: send it again.

    Attributes:
        server: The address of the server.
    """

    def __init__(self, server: str) -> None:
        super().__init__(server)
        self.server = server

    @override
    def __str__(self) -> str:
        way_out = "let the actors catch up, drop dead letters, or raise its maxmemory"
        return f"the server {self.server} is out of memory, and has refused the message; {way_out}"
