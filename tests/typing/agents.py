"""What type checkers know of agents, their tasks and their runs."""

from collections.abc import AsyncIterator, Sequence
from typing import Any, assert_type, override

from effactor import Actor, ActorRef, Do, Message, Program, free_ask, pure
from effactor.agents import (
    AgentActor,
    AgentRun,
    AgentSystem,
    Assignment,
    ChatMessage,
    LanguageModel,
    StreamEvent,
    StreamItem,
    StreamResult,
    Task,
    TaskEvent,
    TaskResult,
)
from effactor.errors import AskFailed


class Length(AgentActor[str, int]):
    @override
    async def execute(self, input: str) -> int:
        return len(input)


class Words(AgentActor[str, list[str]]):
    @override
    async def execute(self, input: str) -> AsyncIterator[str]:
        for word in input.split():
            yield word


class Twice(AgentActor[int, int]):
    @override
    def execute(self, input: int) -> Program[int]:
        return pure(2 * input)


class Ping(Message[float]):
    pass


class Pong(Actor[Ping]):
    @override
    def on_receive(self, message: Ping) -> float:
        return 1.0


async def from_outside(ref: ActorRef[Assignment[str, int]], system: AgentSystem) -> None:
    assert_type(await ref.ask(Task("a")), TaskResult[int])
    assert_type(await ref.ask_nowait(Task("a")), TaskResult[int])
    assert_type(ref.free_ask(Task("a")), Program[TaskResult[int], AskFailed])
    assert_type(await system.actor_system.ask(ref, Task("a")), TaskResult[int])
    words = await system.spawn(Words)
    assert_type(words, ActorRef[Assignment[str, list[str]]])
    async for item in words.ask_stream(Task("a b")):
        assert_type(item, StreamItem[list[str]])
        if isinstance(item, StreamEvent):
            assert_type(item.event, TaskEvent)
        else:
            assert_type(item, StreamResult[list[str]])

    run = system.run(Length, "a")
    assert_type(run, AgentRun[int])
    assert_type(await run, TaskResult[int])
    async for event in system.run(Length, "a"):
        assert_type(event, TaskEvent)

    await ref.ask(Task(1))  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType, reportCallIssue]
    system.run(Length, 1)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


class Editor(AgentActor[str, int]):
    @override
    async def execute(self, input: str) -> int:
        context = self.context
        assert_type(await context.ask(Length, Task(input)), TaskResult[int])
        assert_type(await context.ask(Pong, Ping()), float)
        both = await context.zip((Length, Task(input)), (Twice, Task(1)))
        assert_type(both, tuple[TaskResult[int], TaskResult[int]])
        assert_type(await context.traverse(["a", "b"], Length), list[TaskResult[int]])
        same = await context.sequence([(Length, Task("a")), (Length, Task("b"))])
        assert_type(same, list[TaskResult[int]])
        assert_type(await context.race([(Length, Task("a"))]), TaskResult[int])
        mixed = await context.sequence([(Length, Task("a")), (Twice, Task(1))])
        assert_type(mixed, list[TaskResult[Any]])
        assert_type(await context.race([(Length, Task("a")), (Twice, Task(1))]), TaskResult[Any])
        return 1


def results(result: TaskResult[int]) -> None:
    assert_type(result.output, int)
    assert_type(result.map(str), TaskResult[str])
    assert_type(result.flatMap(lambda n: TaskResult.pure(str(n))), TaskResult[str])
    assert_type(result.get_or_raise(), int)


def a_ref_whose_agent_answers_less_will_do(
    narrow: ActorRef[Assignment[str, int]],
) -> ActorRef[Assignment[str, object]]:
    return narrow


def a_ref_whose_agent_answers_more_will_not(
    wide: ActorRef[Assignment[str, object]],
) -> ActorRef[Assignment[str, int]]:
    return wide  # type: ignore[return-value]  # pyright: ignore[reportReturnType]


def block(ref: ActorRef[Assignment[str, int]]) -> Do[int, Any]:
    result = yield from free_ask(ref, Task("a"))
    assert_type(result, TaskResult[int])
    return result.output


class Echo:
    async def stream(self, messages: Sequence[ChatMessage], /) -> AsyncIterator[str]:
        yield messages[-1].content


# A language model needs no base class, but it needs the method `stream`.
echo: LanguageModel = Echo()
no_model: LanguageModel = "echo"  # type: ignore[assignment]  # pyright: ignore[reportAssignmentType]
