"""`Loss`: the causes of a library's dead letters."""

from __future__ import annotations

from enum import StrEnum

from effactor_interpreters.runtime.state import dead_letters


class Loss(StrEnum):
    """Why a library has lost messages. The warning in the log counts them by this cause."""

    SHUT_DOWN = dead_letters.CLOSED
    FAILED = dead_letters.FAILED
    UNDECODABLE = dead_letters.UNDECODABLE
    LATE = dead_letters.LATE
