"""`MissingActor`: what a ref leads to if its actor does not exist.

Asks of it fail, and messages told to it become dead letters.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Never

from effactor._arguments import waiting_time
from effactor.programs._operation import check_stop_mode
from effactor_interpreters.runtime.scheduling.current_task import known_as
from effactor_interpreters.runtime.streamed_replies.consumer import ReplyStream

if TYPE_CHECKING:
    from effactor.actors._envelope import SendOptions
    from effactor.actors._ref import ActorRef, StopManner
    from effactor_interpreters.runtime.system.system import System


@known_as("ActorRef")
@dataclass(eq=False, repr=False, slots=True)
class MissingActor:
    """Has those methods of a cell that are called on the result of `Registry.target`."""

    _system: System
    _ref: ActorRef[Any]

    async def ask(
        self, message: Any, *, timeout: float | None = None, options: SendOptions | None = None
    ) -> Never:
        """Fail, because the actor does not exist."""
        waiting_time("ask", timeout)
        raise self._system.nobody(self._ref, message)

    async def tell(self, message: Any, options: SendOptions | None = None) -> None:
        """Make a dead letter of it."""
        self._system.tell_nobody(self._ref, message)
        await self._system.let_others_run()

    def ask_stream(
        self, message: Any, timeout: float | None, ahead: int, options: SendOptions | None
    ) -> ReplyStream:
        """Fail, because the actor does not exist."""

        def begin() -> Never:
            raise self._system.nobody(self._ref, message)

        return ReplyStream(begin)

    async def stop(self, mode: StopManner) -> None:
        """Do nothing: it has stopped."""
        check_stop_mode("stop", mode)
