"""Handle exactly one message, for simulations, in which each message is an event of its own.

Most handlers are `def` ones that return a plain value: they are called here. A driver does the
rest.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final, NoReturn

from typing_extensions import override

from effactor.actors._message import PLAIN
from effactor_interpreters.runtime.messages.envelope import item_of
from effactor_interpreters.runtime.messages.outcomes import WORK
from effactor_interpreters.runtime.messages.replies import time_limit_of
from effactor_interpreters.runtime.messages.system_messages import Continue, SystemMessage
from effactor_interpreters.runtime.scheduling.current_task import current_tasks
from effactor_interpreters.runtime.scheduling.states import RUNNING

if TYPE_CHECKING:
    from effactor_interpreters.runtime.actors.cell import Cell


def handle(cell: Cell, message: Any, reply: Any) -> None:
    """Let an idle actor handle a message until the handler has ended or waits.

    The message is bare, in an envelope, or a system message; *reply* is None for a tell.
    """
    kind: type[Any] = type(message)  # pyright: ignore[reportUnknownVariableType]
    handler = cell.plain.get(kind)
    if handler is None or not cell.is_plain or not cell.system.native:
        cell.process(deque((item_of(message, reply),)))
        return
    if reply is not None and reply.done():
        return  # its sender has given up before the handler began
    loop = cell.system.loop
    current_tasks[loop] = cell
    cell.state = RUNNING
    rest: SystemMessage | None = None
    answer: Any = None
    try:
        answer = cell.variables.run(handler, cell.actor, message)
    except BaseException as error:  # a driver deals with it
        rest = Raised(error, message)
    finally:
        del current_tasks[loop]
    if type(answer) not in PLAIN and isinstance(answer, WORK):
        rest = Continue(answer, message, time_limit_of(reply))
    if rest is not None:
        # The actor may have crashed meanwhile, so this is no new turn.
        cell.drive(deque((item_of(rest, reply),)))
        return
    if reply is not None and not reply.done():
        reply.set_result(answer)
    cell.after_turn()


class Raised(SystemMessage):
    """Lets a driver deal with what a handler has raised."""

    __slots__ = ("_message", "error")

    def __init__(self, error: BaseException, message: Any) -> None:
        self.error: Final = error
        self._message: Final = message

    @property
    @override
    def about(self) -> Any:
        return self._message


def raise_again(_cell: Cell, raised: Raised) -> NoReturn:
    """Raise what a handler has raised: no generator, which would turn a StopIteration into another.

    Raises:
        BaseException: Whatever it was.
    """
    raise raised.error
