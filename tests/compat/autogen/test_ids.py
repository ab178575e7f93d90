"""Names of agents and channels, who receives what is published, and which handler takes it."""

from __future__ import annotations  # noqa: TID251 - these tests cover users who write it

import asyncio
import functools
import pickle
from typing import TYPE_CHECKING, Any, cast

import pytest
from hypothesis import given
from hypothesis import strategies as st

from effactor.compat.autogen import (
    AgentId,
    AgentInstantiationContext,
    AgentType,
    CancellationToken,
    DefaultTopicId,
    LocalAgentEngine,
    MessageChannel,
    MessageContext,
    RoutedAgent,
    TopicId,
    TopicPrefixSubscription,
    TopicSubscription,
    event,
    message_handler,
    rpc,
)
from effactor.compat.autogen._ids import recipients

if TYPE_CHECKING:
    from collections.abc import Callable

names = st.text("abz09_-.", min_size=1, max_size=5)


@pytest.mark.search
@given(names, st.text())
def test_what_is_written_can_be_read(name: str, rest: str) -> None:
    for kind in (AgentId, MessageChannel):
        value = kind(name, rest)
        assert kind.from_str(str(value)) == value
        assert pickle.loads(pickle.dumps(value)) == value


@pytest.mark.parametrize(
    ("make", "error", "words"),
    [
        (lambda: AgentId("a b", "k"), ValueError, "letters, digits, '_', '-' and '.', got 'a b'"),
        (lambda: AgentId("a\n", "k"), ValueError, "type must consist"),
        (lambda: AgentType(""), ValueError, "got ''"),
        (lambda: AgentId("a", 1), TypeError, "key must be a string, got 1"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (lambda: MessageChannel("a/b", "k"), ValueError, "':' and '=', got 'a/b'"),
        (lambda: AgentId.from_str("a"), ValueError, "expected a text with a slash"),
    ],
)
def test_what_names_nothing_is_refused(
    make: Callable[[], object], error: type[Exception], words: str
) -> None:
    with pytest.raises(error, match=words):
        make()


def test_names_have_their_other_forms() -> None:
    assert AgentId(AgentType("a"), "k") == AgentId("a", "k")
    assert TopicId is MessageChannel
    assert DefaultTopicId() == MessageChannel("default", "default")
    assert DefaultTopicId("news", "me") == MessageChannel("news", "me")


@given(
    st.lists(
        st.builds(TopicSubscription, names, names)
        | st.builds(TopicPrefixSubscription, names, names)
    ),
    st.builds(MessageChannel, names, st.text()),
)
def test_each_agent_whose_subscription_matches_receives_a_message_once(
    subscriptions: list[TopicSubscription], channel: MessageChannel
) -> None:
    def check(type_: str) -> None:
        if "a" in type_:
            raise LookupError(type_)

    agents, errors = recipients(subscriptions, channel, check)
    matching = [subscription for subscription in subscriptions if subscription.is_match(channel)]
    assert errors.keys() == {
        subscription.id for subscription in matching if "a" in subscription.agent_type
    }
    types = [
        subscription.agent_type for subscription in matching if "a" not in subscription.agent_type
    ]
    assert [agent.type for agent in agents] == sorted(set(types), key=types.index)
    assert {agent.key for agent in agents} <= {channel.source}


class Base(RoutedAgent):
    @message_handler
    async def number(self, message: int | bytes, ctx: MessageContext) -> str:
        return "number"


class Choosy(Base):
    @event
    async def told(self, message: str, ctx: MessageContext) -> None:
        raise AssertionError(message)

    @rpc
    async def z_asked(self, message: str, ctx: MessageContext) -> str:
        return "asked"

    @rpc(match=lambda message, _: message.startswith("!"))
    async def ordered(self, message: str, ctx: MessageContext) -> str:
        return "ordered"

    @message_handler
    async def anything(self, message: object, ctx: MessageContext) -> str:
        return "anything"


@pytest.mark.parametrize(
    ("message", "reply"),
    [
        (1, "number"),
        (b"2", "number"),
        (True, "number"),
        ("a", "asked"),
        ("!", "ordered"),
        ([], "anything"),
    ],
)
def test_inherited_handlers_unions_and_postponed_annotations_dispatch(
    message: object, reply: str
) -> None:
    async def main() -> Any:
        context = MessageContext(None, None, True, CancellationToken(), "m")
        with AgentInstantiationContext.populate_context((LocalAgentEngine(), AgentId("a", "k"))):
            return await Choosy("chooses").on_message(message, context)

    assert asyncio.run(main()) == reply


def test_a_handler_that_does_not_say_what_it_takes_is_refused() -> None:
    with pytest.raises(TypeError, match=r"Vague\.take must name its messages"):

        class Vague(RoutedAgent):  # pyright: ignore[reportUnusedClass]
            @message_handler
            async def take(self, message: Callable[[], None], ctx: MessageContext) -> None: ...


def test_a_handler_must_be_an_async_function() -> None:
    def plain(self: Any, message: int, ctx: MessageContext) -> None: ...

    for other in (plain, 1):
        with pytest.raises(TypeError, match=r"expected an `async def` method, got"):
            message_handler(cast("Any", other))

    @functools.wraps(Base.number)
    def wrapped(*args: Any) -> Any:
        return Base.number(*args)

    assert message_handler(wrapped) is wrapped
