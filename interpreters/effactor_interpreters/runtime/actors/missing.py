"""`MissingActor`: what a ref leads to if its actor does not exist.

Asks of it fail, and messages told to it become dead letters.
"""

from __future__ import annotations

from concurrent.futures import Future
from typing import TYPE_CHECKING, Any, Never

from effactor._arguments import waiting_time
from effactor.programs._operation import check_stop_mode
from effactor_interpreters.runtime.messages.dead_letters import NOBODY
from effactor_interpreters.runtime.scheduling.current_task import known_as
from effactor_interpreters.runtime.streamed_replies.consumer import ReplyStream

if TYPE_CHECKING:
    from effactor.actors._envelope import SendOptions
    from effactor.actors._ref import ActorRef, StopManner
    from effactor_interpreters.runtime.system.system import System


@known_as("ActorRef")
class MissingActor:
    """What a ref is bound to if it names no living actor."""

    __slots__ = ("_ref", "_system")

    def __init__(self, system: System, ref: ActorRef[Any]) -> None:
        self._system = system
        self._ref = ref

    async def ask(
        self, message: Any, *, timeout: float | None = None, options: SendOptions | None = None
    ) -> Never:
        """Fail, because the actor does not exist."""
        waiting_time("ask", timeout)
        raise self._system.nobody(self._ref, message)

    def ask_nowait(
        self, message: Any, timeout: float | None, options: SendOptions | None = None
    ) -> Any:
        """Fail, because the actor does not exist."""
        waiting_time("ask_nowait", timeout)
        future = self._system.loop.create_future()
        future.set_exception(self._system.nobody(self._ref, message))
        return future

    def tell_nowait(self, message: Any, options: SendOptions | None = None) -> None:
        """Make a dead letter of it."""
        error = self._system.nobody(self._ref, message)
        self._system.dead_letter(message, error.target, error.reason, NOBODY)

    async def tell(self, message: Any, options: SendOptions | None = None) -> None:
        """Make a dead letter of it."""
        self.tell_nowait(message)
        await self._system.let_others_run()

    def ask_stream(
        self, message: Any, timeout: float | None, ahead: int, options: SendOptions | None
    ) -> ReplyStream:
        """Fail, because the actor does not exist."""

        def begin() -> Never:
            raise self._system.nobody(self._ref, message)

        return ReplyStream(begin)

    def tell_threadsafe(self, message: Any, options: SendOptions | None = None) -> None:
        """Make a dead letter of it."""
        self.tell_nowait(message)

    def ask_threadsafe(
        self, message: Any, timeout: float | None, options: SendOptions | None = None
    ) -> Future[Any]:
        """Fail, because the actor does not exist."""
        failed: Future[Any] = Future()
        failed.set_exception(self._system.nobody(self._ref, message))
        return failed

    async def stop(self, mode: StopManner) -> None:
        """Do nothing: it has stopped."""
        check_stop_mode("stop", mode)

    def stop_nowait(self, mode: StopManner) -> None:
        """Do nothing: it has stopped."""
        check_stop_mode("stop_nowait", mode)

    async def join(self) -> None:
        """Wait for nothing: it has stopped."""

    @property
    def is_alive(self) -> bool:
        """Always false."""
        return False
