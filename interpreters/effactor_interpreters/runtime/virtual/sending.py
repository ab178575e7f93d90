"""Ask and tell virtual actors by class and id, at once or as a program."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, overload

from effactor._arguments import count, waiting_time
from effactor.actors import _envelope
from effactor.actors._ref import ActorRef
from effactor.actors._spawn_options import SpawnOptions, props
from effactor.actors._virtual import Address, name_of
from effactor.programs._operation import check_options
from effactor.programs._replies import CREDITS, free_ask_stream
from effactor.programs._sending import free_ask, free_tell
from effactor.programs._typevars import E, M, R, T
from effactor_interpreters.runtime.scheduling.current_task import known_as
from effactor_interpreters.runtime.streamed_replies.consumer import ReplyStream, stream_to

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from effactor.actors._actor import Actor
    from effactor.actors._envelope import SendOptions
    from effactor.actors._message import Query
    from effactor.actors._ref import ReplyIterator
    from effactor.errors import AskFailed
    from effactor.programs._program import Program
    from effactor.programs._replies import Replies
    from effactor_interpreters.runtime.streamed_replies.stream import Stream
    from effactor_interpreters.runtime.virtual.activation import Activations


class Asking(_envelope.Asking, SpawnOptions, total=False):
    """Keywords of the methods that ask, for their overloads."""


class Streaming(Asking, total=False):
    """Keywords of those that ask for a stream."""

    credits: int


@known_as("VirtualActorRegistry")
class Messages:
    """The methods of `VirtualActorRegistry` that send to virtual actors."""

    # A message may declare a reply or not: where overloads overlap, the first wins.

    def __init__(self, activations: Activations) -> None:
        self._activations: Activations = activations

    @overload
    async def ask(
        self, cls: type[Actor[M]], id: str, message: Query[M, R, Any], **how: Unpack[Asking]
    ) -> R: ...
    @overload
    async def ask(self, cls: type[Actor[M]], id: str, message: M, **how: Unpack[Asking]) -> Any: ...
    async def ask(
        self,
        cls: type[Actor[Any]],
        id: str,  # noqa: A002
        message: Any,
        *,
        timeout: float | None = None,
        options: SendOptions | None = None,
        **how: Unpack[SpawnOptions],
    ) -> Any:
        """Send a message to the actor of this class and id, and wait for its reply.

        Args:
            cls: The actor's class.
            id: The id, a non-empty string.
            message: The message; a `Message[R, E]` declares the type of the reply.
            timeout: Seconds to wait for the reply, with the start of the actor; None for the
                default of the system.
            options: Headers, priority and the like, or None.
            **how: Options for the start of the actor, see `SpawnOptions`. They have no effect if
                the actor is already active.

        Returns:
            The reply.

        Raises:
            Exception: Any exception of the handler, the constructor or `on_started`.
            ActorStopped: If the system shuts down, or the actor crashes before it replies.
            TypeError: If an actor of another class that has the same name is active.
        """
        if options is not None:
            check_options("ask", options)
        cell = self._activations.look("ask", cls, id, how).running()
        return await cell.ask(message, timeout=timeout, options=options)

    async def tell(
        self,
        cls: type[Actor[M]],
        id: str,  # noqa: A002
        message: M,
        *,
        options: SendOptions | None = None,
        **how: Unpack[SpawnOptions],
    ) -> None:
        """Send a message to the actor of this class and id.

        The arguments are those of `ask`, without `timeout`. If the actor fails to start, the
        message is a dead letter, and logged.

        Raises:
            ActorStopped: If the system shuts down.
            MailboxFull: If its mailbox rejects the message.
            AskLost: If the actor runs in another process, which has not confirmed the message.
        """
        if options is not None:
            check_options("tell", options)
        await self._activations.look("tell", cls, id, how).running().tell(message, options)

    @overload
    def ask_stream(
        self,
        cls: type[Actor[M]],
        id: str,
        message: Query[M, list[T], Any],
        **how: Unpack[Streaming],
    ) -> ReplyIterator[T]: ...
    @overload
    def ask_stream(
        self, cls: type[Actor[M]], id: str, message: M, **how: Unpack[Streaming]
    ) -> ReplyIterator[Any]: ...
    def ask_stream(
        self,
        cls: type[Actor[Any]],
        id: str,  # noqa: A002
        message: Any,
        *,
        timeout: float | None = None,
        credits: int = CREDITS,  # noqa: A002
        options: SendOptions | None = None,
        **how: Unpack[SpawnOptions],
    ) -> ReplyIterator[Any]:
        """Ask for the items of a handler that is an async generator, one by one.

        The arguments are those of `ask`. A `Message[list[T]]` types the items as `T`; the timeout
        is for each item; *credits* tells how many items the handler may be ahead.

        Returns:
            An async iterator, as of `ActorRef.ask_stream`. The message is sent when the
            first item is asked for.
        """
        waiting_time("ask_stream", timeout)
        if options is not None:
            check_options("ask_stream", options)
        ahead = count("ask_stream", "credits", credits)
        name_of("ask_stream", cls, id)

        def open_() -> Stream:
            cell = self._activations.look("ask_stream", cls, id, how).running()
            return stream_to(cell, message, timeout, ahead, options)

        return ReplyStream(open_)

    # ------------------------------------------------------------ programs

    @overload
    def free_ask(  # type: ignore[overload-overlap]
        self, cls: type[Actor[M]], id: str, message: Query[M, R, E], **how: Unpack[Asking]
    ) -> Program[R, AskFailed | E]: ...
    @overload
    def free_ask(
        self, cls: type[Actor[M]], id: str, message: M, **how: Unpack[Asking]
    ) -> Program[Any, AskFailed]: ...
    def free_ask(
        self,
        cls: type[Actor[Any]],
        id: str,  # noqa: A002
        message: Any,
        *,
        timeout: float | None = None,
        options: SendOptions | None = None,
        **how: Unpack[SpawnOptions],
    ) -> Program[Any, Any]:
        """Describe an ask of the actor of this class and id; the arguments are those of `ask`.

        Returns:
            A program that returns the reply, and fails as `effactor.free_ask` does. The actor is
            found or started when the program runs.
        """
        ref = self._address("free_ask", cls, id, how)
        return free_ask(ref, message, timeout=timeout, options=options)

    @overload
    def free_ask_stream(
        self, cls: type[Actor[M]], id: str, message: Query[M, list[T], E], **how: Unpack[Streaming]
    ) -> Program[Replies[T, E], AskFailed]: ...
    @overload
    def free_ask_stream(
        self, cls: type[Actor[M]], id: str, message: M, **how: Unpack[Streaming]
    ) -> Program[Replies[Any, Any], AskFailed]: ...
    def free_ask_stream(
        self,
        cls: type[Actor[Any]],
        id: str,  # noqa: A002
        message: Any,
        *,
        timeout: float | None = None,
        credits: int = CREDITS,  # noqa: A002
        options: SendOptions | None = None,
        **how: Unpack[SpawnOptions],
    ) -> Program[Any, Any]:
        """Describe an ask for the items of a handler that is an async generator, one by one.

        The arguments are those of `ask_stream`.

        Returns:
            A program that returns the `Replies`, as `effactor.programs.free_ask_stream` does.
        """
        ref = self._address("free_ask_stream", cls, id, how)
        return free_ask_stream(ref, message, timeout=timeout, credits=credits, options=options)

    def free_tell(
        self,
        cls: type[Actor[M]],
        id: str,  # noqa: A002
        message: M,
        *,
        options: SendOptions | None = None,
        **how: Unpack[SpawnOptions],
    ) -> Program[None]:
        """Describe a tell to the actor of this class and id.

        The arguments are those of `ask`, without `timeout`.

        Returns:
            A program that ends once the message is sent.
        """
        ref = self._address("free_tell", cls, id, how)
        return free_tell(ref, message, options=options)

    def _address(self, where: str, cls: Any, id_: str, how: SpawnOptions) -> ActorRef[Any]:
        path = name_of(where, cls, id_).path
        props(where, how)
        return ActorRef(path, None, Address(path, cls, where, how, self._activations.system))
