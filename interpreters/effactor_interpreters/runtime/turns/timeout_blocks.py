"""Find out whether a handler is inside a timeout block, which exempts it from deadlock detection.

No library tells a task that a timeout guards it. But `asyncio.timeout`, anyio's cancel scopes and
aiohttp's timers call `Task.cancelling` on entry, and a cell is the task of its handlers. Nothing is
called at the exit. So we take the block from the caller's frame, and ask it later if it has ended.

None of these blocks has a public way to tell, so we read one private attribute of each. If the
attribute is missing, or the block is of another class, it counts as open until the handler ends. We
may then miss a deadlock, but we never raise `Deadlock` for a wait that its timeout would end. So
the lists of private names are checked only by our tests.

They can go once asyncio lets a task know its timeouts. See `Timeout`, `CancelScope` and
`TimerContext` in:
https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/timeouts.py
https://github.com/agronholm/anyio/blob/4.17.0/src/anyio/_backends/_asyncio.py
https://github.com/aio-libs/aiohttp/blob/v3.14.5/aiohttp/helpers.py

Rejected: exempting each handler that has called `cancelling`. One HTTP request then switched the
detection off for the rest of the handler.
"""

from asyncio import Timeout
from types import FrameType
from typing import Any, Final, cast

from effactor._internal.private_names import PYTHON, Defined, PrivateNames, Used

_USER: Final = "the detection of deadlocks"

_ASYNCIO: Final = PrivateNames(
    _USER,
    PYTHON,
    Used("asyncio.timeouts:Timeout", "_state"),
    Defined("asyncio.timeouts:_State", "EXPIRING"),
    Defined("asyncio.timeouts:_State", "EXPIRED"),
    Defined("asyncio.timeouts:_State", "EXITED"),
)
# An expiring block has not been left yet, but it has cancelled its task, and does so only once.
_ENDED_STATES: Final = frozenset({"EXPIRING", "EXPIRED", "EXITED"})

_CANCEL_SCOPE: Final = Used("anyio._backends._asyncio:CancelScope", "_active")
_ANYIO: Final = PrivateNames(_USER, "anyio", _CANCEL_SCOPE)

_TIMER_CONTEXT: Final = Used("aiohttp.helpers:TimerContext", "_tasks")
_AIOHTTP: Final = PrivateNames(_USER, "aiohttp", _TIMER_CONTEXT)

# For each class, the attribute that is true while the block is open. The keys are names, because
# these libraries may not be installed.
_OPEN_ATTRIBUTES: Final = {used.owner: used.name for used in (_CANCEL_SCOPE, _TIMER_CONTEXT)}

_UNREADABLE: Final = object()
"""Represents all blocks whose end we cannot see, so that a handler's loop does not pile them up."""


def with_block_of(caller: FrameType, blocks: tuple[object, ...]) -> tuple[object, ...]:
    """Add the block that *caller* is entering, if any, to *blocks*, and drop the ended blocks."""
    if caller.f_code.co_name not in {"__enter__", "__aenter__"}:
        return blocks
    block = caller.f_locals.get("self")
    if _has_ended(block) is None:
        block = _UNREADABLE
    others = [other for other in blocks if other is not block and not _has_ended(other)]
    return (*others, block)


def any_is_open(blocks: tuple[object, ...]) -> bool:
    return not all(map(_has_ended, blocks))


def _has_ended(block: object) -> bool | None:
    """Return whether *block* can no longer cancel its task, or None if we cannot tell."""
    try:
        if isinstance(block, Timeout):
            return cast("Any", block)._state.name in _ENDED_STATES
        kind = type(block)
        return not getattr(block, _OPEN_ATTRIBUTES[f"{kind.__module__}:{kind.__qualname__}"])
    except KeyError, AttributeError:
        return None
