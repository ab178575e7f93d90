"""Asks Linux how long a TCP connection waits for a server that has vanished."""

import os
import socket
from functools import partial
from typing import NamedTuple


class Silence(NamedTuple):
    """The seconds until a connection fails, after and before the server has received a query."""

    after_receipt: int
    before_receipt: int


def silence_allowed_by(descriptor: int) -> Silence:
    with socket.socket(fileno=os.dup(descriptor)) as copy:
        assert copy.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
        option = partial(copy.getsockopt, socket.IPPROTO_TCP)
        probing = option(socket.TCP_KEEPINTVL) * option(socket.TCP_KEEPCNT)
        return Silence(
            after_receipt=option(socket.TCP_KEEPIDLE) + probing,
            before_receipt=option(socket.TCP_USER_TIMEOUT) // 1000,
        )
