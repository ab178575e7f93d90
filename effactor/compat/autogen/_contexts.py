"""The objects passed to handlers, agent builders and middleware: contexts, tokens, deliveries."""

from asyncio import Future
from collections.abc import Callable, Generator
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import wraps
from typing import TYPE_CHECKING, Any, Final

import effactor.actors._envelope as envelope
from effactor._internal.context_managers import contextmanager
from effactor._internal.lazy import lazy_module
from effactor.actors._envelope import SendOptions

if TYPE_CHECKING:
    from effactor.compat import autogen
else:
    autogen = lazy_module("effactor.compat.autogen")


def keyword_aliases[C: Callable[..., Any]](**spellings: str) -> Callable[[C], C]:
    """Add aliases for the keyword arguments of a function or class.

    With `@keyword_aliases(topic="type")`, a caller may write `topic=` instead of `type=`.
    """

    def decorate(target: Any) -> Any:
        if isinstance(target, type):
            target.__init__ = decorate(vars(target)["__init__"])  # type: ignore[misc]
            return target

        @wraps(target)
        def respelled(*arguments: Any, **keywords: Any) -> Any:
            if not keywords:
                return target(*arguments)
            renamed = {
                spellings[name]: keywords.pop(name) for name in spellings if name in keywords
            }
            return target(*arguments, **renamed, **keywords)

        return respelled

    return decorate


class CancellationToken(envelope.CancellationToken):
    """An `effactor.actors.CancellationToken` that also cancels linked futures."""

    __slots__ = ()

    def is_cancelled(self) -> bool:
        """Return whether the token is cancelled; the same as `cancelled`."""
        return self.cancelled

    def add_callback(self, callback: Callable[[], object]) -> None:
        """Call a function when the token is cancelled; the same as `on_cancel`."""
        self.on_cancel(callback)

    def link_future[F: Future[Any]](self, future: F) -> F:
        """Cancel a future or task together with this token.

        Returns:
            The future.
        """
        unlink = self.on_cancel(future.cancel)
        future.add_done_callback(lambda _: unlink())
        return future


CURRENT_AGENT_ID: Final[ContextVar[autogen.AgentId | None]] = ContextVar(
    "effactor_engine_handling", default=None
)
"""The id of the agent whose handler is running. The agent's actor sets this variable at startup,
and handlers inherit it. `MessageHandlerContext.agent_id` and `DefaultTopicId` read it.
"""

_BUILDING: Final[ContextVar[tuple[autogen.AgentEngine, autogen.AgentId] | None]] = ContextVar(
    "effactor_engine_building", default=None
)
"""The engine and the id of the agent that is currently being built. Only
`AgentInstantiationContext` sets it.
"""


@keyword_aliases(message_channel="topic_id")
@dataclass(slots=True)
class MessageContext:
    """The metadata of a message, for its handler.

    Attributes:
        sender: The agent that sent the message; None for code outside of agents.
        topic_id: The channel of a published message; None for a message to this agent.
        is_rpc: Whether the sender waits for the result of the handler.
        cancellation_token: The token that cancels the message and its handler.
        message_id: The id of the message.
    """

    sender: "autogen.AgentId | None"  # noqa: UP037 - it must load late
    topic_id: "autogen.MessageChannel | None"  # noqa: UP037 - it must load late
    is_rpc: bool
    cancellation_token: CancellationToken
    message_id: str

    @property
    def message_channel(self) -> autogen.MessageChannel | None:
        """An alias of `topic_id`."""
        return self.topic_id


class MessageHandlerContext:
    """Returns the agent whose handler is running."""

    @staticmethod
    def agent_id() -> autogen.AgentId:
        """Return the agent whose handler is running.

        Raises:
            RuntimeError: Outside of handlers.
        """
        agent = CURRENT_AGENT_ID.get()
        if agent is None:
            raise RuntimeError("agent_id: no handler of an agent is running here")
        return agent


class AgentInstantiationContext:
    """Returns the engine and id of the agent that is being created, in its builder."""

    @staticmethod
    def current_engine() -> autogen.AgentEngine:
        """Return the engine.

        Raises:
            RuntimeError: If no agent is being created here.
        """
        engine, _ = _building()
        return engine

    current_runtime = current_engine

    @staticmethod
    def current_agent_id() -> autogen.AgentId:
        """Return the id that the new agent will have.

        Raises:
            RuntimeError: If no agent is being created here.
        """
        _, agent_id = _building()
        return agent_id

    @staticmethod
    @contextmanager
    def populate_context(
        ctx: tuple[autogen.AgentEngine, autogen.AgentId],
    ) -> Generator[None]:
        """Give the agents created in this block an engine and an id, for example in a test."""
        token = _BUILDING.set(ctx)
        try:
            yield
        finally:
            _BUILDING.reset(token)


def is_building() -> bool:
    """Return whether we are inside a function that an engine called to build an agent."""
    return _BUILDING.get() is not None


def _building() -> tuple[autogen.AgentEngine, autogen.AgentId]:
    context = _BUILDING.get()
    if context is None:
        raise RuntimeError(
            "an agent is made by its engine: register a function that makes it, as in "
            'await MyAgent.register(engine, "my_agent", lambda: MyAgent("..."))'
        )
    return context


@dataclass(slots=True)
class Delivery:
    """A message with its context. A middleware passes on `replace(delivery, message=...)`.

    Attributes:
        message: The message.
        context: The context of the message.
        options: How the runtime sends it.
        is_observed: Whether there was an event listener when it was sent.
        trace: The span in which it was sent, for the engine.
    """

    message: Any
    context: MessageContext = field(repr=False)
    options: SendOptions | None = field(default=None, repr=False)
    is_observed: bool = field(default=False, repr=False)
    trace: Any = field(default=None, repr=False)
