"""`Loss`: why code built on the runtime, such as agents, could not deliver a message."""

from enum import StrEnum

from effactor_interpreters.runtime.state import dead_letters


class Loss(StrEnum):
    """The reason why a message was not handled, as passed to `Services.dead_letter`.

    The actor system logs warnings about unhandled messages, and groups them by this reason.
    """

    SHUT_DOWN = dead_letters.CLOSED
    FAILED = dead_letters.FAILED
    UNDECODABLE = dead_letters.UNDECODABLE
    LATE = dead_letters.LATE
