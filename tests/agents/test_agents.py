"""Agents do tasks, and whoever follows one hears of the whole tree, in every world."""

import asyncio
import gc
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import nullcontext, suppress
from functools import partial
from typing import Any

import pytest
from common import log
from worlds import World, in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    Program,
    exponential,
    free_ask,
    free_sleep,
    handler,
    pool,
    program,
    pure,
    recurs,
)
from effactor.agents import (
    AgentActor,
    AgentSystem,
    Assignment,
    StreamEvent,
    StreamResult,
    Task,
    TaskEvent,
    TaskResult,
    TaskStatus,
)
from effactor.errors import AskTimeout, Unhandled
from effactor_interpreters.runtime.system.actor_system import system_of


class Upper(AgentActor[str, str]):
    """Answers at once."""

    async def execute(self, input: str) -> str:
        return input.upper()


class Words(AgentActor[str, list[str]]):
    """Yields its words."""

    async def execute(self, input: str) -> AsyncIterator[str]:
        try:
            for word in input.split():
                log.append(word)
                yield word
        finally:
            log.append("closed")


class Slow(AgentActor[float, float]):
    """Sleeps, and logs how that ended."""

    async def execute(self, input: float) -> float:
        try:
            await asyncio.sleep(input)
        except asyncio.CancelledError:
            log.append("interrupted")
            raise
        log.append("slept")
        return input


class Bad(AgentActor[str, str]):
    """Fails."""

    async def execute(self, input: str) -> str:
        raise ValueError(input)


class Doubling(AgentActor[int, int]):
    """A program."""

    @program
    def execute(self, input: int) -> Do[int]:
        yield from free_sleep(1)
        return 2 * input


class Plain(AgentActor[int, int]):
    """No coroutine."""

    def execute(self, input: int) -> Program[int]:
        return pure(input + 1)


async def events_of(run: Any) -> list[TaskEvent]:
    return [event async for event in run]


def kinds(events: list[TaskEvent]) -> list[tuple[str, str]]:
    return [(event.agent_path, event.type.removeprefix("task_")) for event in events]


def test_an_ask_answers_a_result_with_the_output(world: World) -> None:
    async def body(system: ActorSystem) -> list[TaskResult[Any]]:
        results: list[TaskResult[Any]] = []
        tasks: list[tuple[Any, Any]] = [(Upper, "a"), (Words, "a b"), (Doubling, 3), (Plain, 3)]
        for kind, given in tasks:
            agent: Any = await system.spawn(kind)
            results.append(await agent.ask(Task(given, "mine")))
        return results

    results = world.run(body)
    assert [result.output for result in results] == ["A", ["a", "b"], 6, 4]
    assert {result.task_id for result in results} == {"mine"}
    assert all(result.is_success for result in results)


def test_tasks_without_an_id_get_one_each(world: World) -> None:
    async def body(system: ActorSystem) -> list[str]:
        agent = await system.spawn(Upper)
        return [(await agent.ask(Task("a"))).task_id for _ in range(3)]

    ids = world.run(body)
    assert all(ids)
    assert len(set(ids)) == 3


class Counting(AgentActor[str, int]):
    """Counts its tasks, also those that fail."""

    tasks = 0

    async def execute(self, input: str) -> int:
        self.tasks += 1
        if input == "fail":
            raise ValueError(input)
        return self.tasks

    @handler
    def other(self, message: str) -> None:
        raise ValueError(message)


async def spawned(system: ActorSystem) -> Any:
    return await system.spawn(Counting)


async def in_a_pool(system: ActorSystem) -> Any:
    return await system.spawn(pool(Counting, 1))


async def started(_system: ActorSystem) -> Any:
    return await Counting().start()


@pytest.mark.parametrize("start", [spawned, in_a_pool, started])
async def test_an_agent_whose_task_failed_continues_with_its_state(
    system: ActorSystem, start: Callable[[ActorSystem], Awaitable[Any]]
) -> None:
    agent = await start(system)
    with pytest.raises(ValueError, match="fail"):
        await agent.ask(Task("fail"))
    await agent.tell(Task("fail"))
    assert (await agent.ask(Task("a"))).output == 3
    await agent.stop()


def test_an_agent_is_restarted_when_another_handler_fails(world: World) -> None:
    async def body(system: ActorSystem) -> list[int]:
        agent: Any = await system.spawn(Counting)
        first = await agent.ask(Task("a"))
        with pytest.raises(ValueError, match="b"):
            await agent.ask("b")
        return [first.output, (await agent.ask(Task("a"))).output]

    assert world.run(body) == [1, 1]


async def test_an_actor_that_is_no_agent_is_restarted_when_a_task_fails(
    system: ActorSystem,
) -> None:
    class Clerk(Actor[Task[str]]):
        tasks = 0

        @handler
        def work(self, task: Task[str]) -> int:
            self.tasks += 1
            if task.input == "fail":
                raise ValueError(task.input)
            return self.tasks

    clerk = await system.spawn(Clerk)
    with pytest.raises(ValueError, match="fail"):
        await clerk.ask(Task("fail"))
    assert await clerk.ask(Task("a")) == 1


async def test_an_agent_handles_other_messages_too_and_names_what_it_takes(
    system: ActorSystem,
) -> None:
    class Ping(Message[str]):
        pass

    class Both(Upper):
        @handler
        def ping(self, message: Ping) -> str:
            return "pong"

    agent: Any = await system.spawn(Both)
    assert await agent.ask(Ping()) == "pong"
    assert (await agent.ask(Task("a"))).output == "A"
    with pytest.raises(Unhandled, match="Task"):
        await agent.ask("a")


async def test_a_plain_generator_is_no_output(system: ActorSystem) -> None:
    class Forgetful(AgentActor[int, Any]):
        def execute(self, input: int) -> Any:
            yield from free_sleep(input)

    with pytest.raises(TypeError, match=r"Forgetful.execute is a generator: .* @program"):
        await AgentSystem(system).run(Forgetful, 1)


async def test_an_agent_without_execute_says_so(system: ActorSystem) -> None:
    class Idle(AgentActor[str, str]):
        pass

    agent = await system.spawn(Idle)
    with pytest.raises(NotImplementedError, match=r"Idle has no method execute\(self, input\)"):
        await agent.ask(Task("a"))


class Editor(AgentActor[str, list[str]]):
    """Asks one after another, several at once, and somebody who was there before."""

    def __init__(self, friend: ActorRef[Any] | None = None) -> None:
        self.friend: Any = friend

    async def execute(self, input: str) -> list[str]:
        await self.emit_progress("begins")
        first = await self.context.ask(Upper, Task(input))
        others = await self.context.traverse(["b", "c"], Upper)
        found = [first.output, *(other.output for other in others)]
        if self.friend is not None:
            found.append((await self.friend.ask(Task("d"))).output)
        return found


class Spreads(AgentActor[Callable[[], Any], Any]):
    """Gives plain texts to whomever a function makes."""

    async def execute(self, input: Callable[[], Any]) -> Any:
        return await self.context.traverse(["a", "b"], input)


async def test_an_agent_that_a_function_makes_gets_tasks_and_another_actor_gets_what_is_given(
    system: ActorSystem,
) -> None:
    class Twice(Actor[str]):
        @handler
        def twice(self, text: str) -> str:
            return text * 2

    agents = AgentSystem(system)
    for factory in (partial(Upper), lambda: Upper()):  # noqa: PLW0108 - a factory
        outputs = [result.output for result in (await agents.run(Spreads, factory)).output]
        assert outputs == ["A", "B"]
    assert (await agents.run(Spreads, lambda: Twice())).output == ["aa", "bb"]  # noqa: PLW0108


async def test_a_run_gives_every_event_of_the_tree_and_the_result(system: ActorSystem) -> None:
    agents = AgentSystem(system)
    run = agents.run(Editor, "a", "it")
    events = await events_of(run)
    assert run.result == TaskResult("it", ["A", "B", "C"])
    assert [event.sequence for event in events] == list(range(1, len(events) + 1))
    assert {event.run_id for event in events} == {"it"}
    assert kinds(events)[:4] == [
        ("/it", "started"),
        ("/it", "progress"),
        ("/it/Upper#1", "started"),
        ("/it/Upper#1", "completed"),
    ]
    assert kinds(events)[-1] == ("/it", "completed")
    assert events[-1].data == ["A", "B", "C"]
    assert (events[0].parent_task_id, events[0].parent_agent_path) == (None, None)
    below = [event for event in events if event.agent_path != "/it"]
    assert {(e.parent_task_id, e.parent_agent_path) for e in below} == {("it", "/it")}
    assert len({event.task_id for event in below}) == 3
    assert system.actors() == {}


class Relay(Actor[str]):
    """No agent; it asks one."""

    def __init__(self, agent: ActorRef[Any]) -> None:
        self.agent = agent

    async def on_receive(self, message: Any) -> Any:
        return await self.agent.ask(message)


def test_tasks_for_actors_that_were_there_before_belong_to_the_tree(world: World) -> None:
    async def body(system: ActorSystem) -> list[TaskEvent]:
        friend = await system.spawn(Upper, "friend")
        relay = await system.spawn(lambda: Relay(friend), "relay")
        return await events_of(AgentSystem(system).run(lambda: Editor(relay), "a", "it"))

    events = world.run(body)
    found = [event for event in events if event.agent_path == "/friend"]
    assert [event.type for event in found] == ["task_started", "task_completed"]
    assert {event.parent_task_id for event in found} == {"it"}


class Job:
    """Has nothing to do with any task."""


class Friend(AgentActor[str, str]):
    """Does tasks, and jobs in tasks of asyncio."""

    def __init__(self, other: ActorRef[Assignment[str, str]]) -> None:
        self.other = other

    async def execute(self, input: str) -> str:
        return input

    @handler(Job)
    async def run_job(self, _job: Job) -> str:
        return (await asyncio.create_task(self.other.ask(Task("b")))).output


class Asker(AgentActor[str, str]):
    """Has a friend do a task, and then a job of somebody else's."""

    def __init__(self, friend: ActorRef[Any], somebody: Callable[[], Awaitable[Any]]) -> None:
        self.friend = friend
        self.somebody = somebody

    async def execute(self, input: str) -> str:
        await self.friend.ask(Task(input))
        await self.somebody()
        return input


def test_what_an_agent_does_after_a_task_does_not_belong_to_the_task(world: World) -> None:
    async def body(system: ActorSystem) -> list[TaskEvent]:
        upper = await system.spawn(Upper, "upper")
        friend: ActorRef[Any] = await system.spawn(lambda: Friend(upper), "friend")
        asked, done = asyncio.Event(), asyncio.Event()

        async def somebody() -> None:
            await asked.wait()
            assert await friend.ask(Job()) == "B"
            done.set()

        async def wait() -> None:
            asked.set()
            await done.wait()

        other = asyncio.create_task(somebody())
        events = await events_of(AgentSystem(system).run(lambda: Asker(friend, wait), "a", "it"))
        await other
        return events

    paths = [event.agent_path for event in world.run(body)]
    assert paths == ["/it", "/friend", "/friend", "/it"]


class Together(AgentActor[str, list[str]]):
    """Asks from tasks of its own."""

    async def execute(self, input: str) -> list[str]:
        async def one(word: str) -> str:
            await self.emit_progress(word)
            return (await self.context.ask(Upper, Task(word))).output

        return list(await asyncio.gather(one("a"), one("b")))


def test_tasks_that_asyncio_tasks_of_the_agent_ask_for_belong_to_the_tree(world: World) -> None:
    async def body(system: ActorSystem) -> list[TaskEvent]:
        return await events_of(AgentSystem(system).run(Together, "", "it"))

    events = world.run(body)
    assert sorted(e.data for e in events if e.type == "task_progress") == ["a", "b"]
    ends = [event for event in events if event.type == "task_completed"]
    assert sorted(str(event.data) for event in ends) == ["A", "B", "['A', 'B']"]
    assert {e.parent_task_id for e in events if e.agent_path != "/it"} == {"it"}


def test_concurrent_runs_do_not_mix(world: World) -> None:
    async def body(system: ActorSystem) -> list[list[TaskEvent]]:
        agents = AgentSystem(system)
        return await asyncio.gather(*(events_of(agents.run(Editor, w)) for w in "xyz"))

    for events in world.run(body):
        assert len({event.run_id for event in events}) == 1
        assert len(events) == 9


def test_awaiting_a_run_answers_its_result_alone(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        return await AgentSystem(system).run(Doubling, 4)

    assert world.run(body).output == 8


async def test_a_run_raises_what_the_agent_raised_after_its_events(system: ActorSystem) -> None:
    run = AgentSystem(system).run(Bad, "no", "it")
    seen = [await anext(run), await anext(run)]
    with pytest.raises(ValueError, match="no"):
        await anext(run)
    assert repr(seen[-1].data) == "ValueError('no')"
    with pytest.raises(RuntimeError, match="'it' has no result, because it failed"):
        _ = run.result
    assert system.actors() == {}
    assert kinds(seen) == [("/it", "started"), ("/it", "failed")]


class First(AgentActor[str, str]):
    """Takes the first word of none."""

    async def execute(self, input: str) -> str:
        async def words() -> AsyncIterator[str]:
            for word in input.split():
                yield word

        return await anext(words())


async def test_a_stop_async_iteration_of_an_agent_is_no_good_end_of_its_run(
    system: ActorSystem,
) -> None:
    with pytest.raises(RuntimeError, match="/it raised StopAsyncIteration"):
        async for _ in AgentSystem(system).run(First, "", "it"):
            pass


class Boss(AgentActor[float, float]):
    """Waits for another."""

    async def execute(self, input: float) -> float:
        return (await self.context.ask(Slow, Task(input))).output


async def test_an_abort_interrupts_the_whole_tree_at_once(system: ActorSystem) -> None:
    agents = AgentSystem(system)
    run, events = agents.run(Boss, 1000.0, "it"), list[TaskEvent]()
    async for event in run:
        events.append(event)
        if event.agent_path == "/it/Slow#1" and event.type == "task_started":
            assert await agents.abort("it")
            assert log == ["interrupted"]
    assert [event.type for event in events] == [
        *("task_started", "task_started", "task_cancelled", "task_cancelled")
    ]
    assert run.result.status is TaskStatus.CANCELLED
    assert not await agents.abort("it")
    assert system.actors() == {}
    assert asyncio.get_running_loop().time() < 900


async def test_leaving_the_loop_stops_the_run_at_once(system: ActorSystem) -> None:
    async for event in AgentSystem(system).run(Boss, 1000.0, "it"):
        if event.agent_path == "/it/Slow#1":
            break
    for ref in system.actors().values():
        await ref.join()
    assert system.actors() == {}
    assert log == ["interrupted"]


async def test_a_run_that_only_the_garbage_collector_finds_is_stopped_too(
    system: ActorSystem,
) -> None:
    async def begin(agents: AgentSystem) -> None:
        run: Any = agents.run(Boss, 1000.0, "it")
        run.itself = run
        while (await anext(run)).agent_path != "/it/Slow#1":
            pass

    await begin(AgentSystem(system))
    gc.collect()
    for ref in system.actors().values():
        await ref.join()
    assert log == ["interrupted"]
    assert asyncio.get_running_loop().time() < 900


async def test_the_id_of_an_aborted_run_is_free(system: ActorSystem) -> None:
    agents = AgentSystem(system)
    run = agents.run(Boss, 1000.0, "it")
    await anext(run)
    await run.abort()
    again = agents.run(Slow, 1000.0, "it")
    async for _ in run:
        pass
    await anext(again)
    assert await agents.abort("it")
    assert (await again).status is TaskStatus.CANCELLED


def test_the_id_of_a_run_that_was_left_is_free(world: World) -> None:
    async def body(system: ActorSystem) -> list[str]:
        ids: list[str] = []
        for agents in (AgentSystem(system), AgentSystem(system)):
            async for event in agents.run(Slow, 1000.0, "it"):
                ids.append(event.run_id)
                break
        return ids

    assert world.run(body) == ["it", "it"]
    assert log == ["interrupted", "interrupted"]


async def test_an_id_is_taken_in_the_whole_actor_system(system: ActorSystem) -> None:
    one, other = AgentSystem(system), AgentSystem(system)
    run = one.run(Slow, 1000.0, "it")
    with pytest.raises(ValueError, match="'it' belongs to another run that has not ended"):
        _ = other.run(Slow, 1000.0, "it")
    assert await other.abort(run.run_id)


async def test_a_run_without_an_id_gets_one_that_nobody_has(system: ActorSystem) -> None:
    one, other = AgentSystem(system), AgentSystem(system)
    await system.spawn(Slow, "run-1")
    runs = [one.run(Slow, 1.0, "run-2"), one.run(Slow, 1.0), other.run(Slow, 1.0)]
    assert [result.task_id for result in await asyncio.gather(*runs)] == ["run-2", "run-3", "run-4"]


async def test_a_run_awaited_by_two_ends_for_both(system: ActorSystem) -> None:
    run = AgentSystem(system).run(Slow, 1.0)

    async def wait() -> float:
        return (await run).output

    assert list(await asyncio.gather(wait(), wait())) == [1.0, 1.0]
    assert log == ["slept"]


async def test_a_run_that_is_awaited_has_no_events(system: ActorSystem) -> None:
    run = AgentSystem(system).run(Slow, 1.0, "it")

    async def wait() -> float:
        return (await run).output

    waiting = asyncio.ensure_future(wait())
    await asyncio.sleep(0.5)
    with pytest.raises(RuntimeError, match=r"'it' is already awaited, .*; iterate over"):
        await anext(run)
    assert await waiting == 1.0
    assert [event async for event in run] == []


async def test_whoever_is_cancelled_ends_a_run_for_others_too(system: ActorSystem) -> None:
    run = AgentSystem(system).run(Slow, 1000.0, "it")

    async def wait() -> float:
        return (await run).output

    first, second = asyncio.ensure_future(wait()), asyncio.ensure_future(wait())
    await asyncio.sleep(1)
    first.cancel()
    with pytest.raises(RuntimeError, match=r"'it' has no result, .* ended early"):
        await second
    await asyncio.sleep(0.001)  # the agent hears of it
    assert log == ["interrupted"]


@pytest.mark.parametrize("followed", [False, True])
async def test_a_run_has_no_limit_but_its_own(system: ActorSystem, *, followed: bool) -> None:
    system_of(system).ask_timeout = 5
    run = AgentSystem(system).run(Slow, 1000.0)
    if followed:
        async for _ in run:
            pass
    else:
        await run
    assert run.result.output == 1000.0


async def test_a_run_that_takes_too_long_is_interrupted(system: ActorSystem) -> None:
    with pytest.raises(AskTimeout):
        await AgentSystem(system).run(Boss, 1000.0, timeout=5)
    assert log == ["interrupted"]
    assert system.actors() == {}


class SlowStart(AgentActor[float, float]):
    """Is not ready for long."""

    async def on_started(self) -> None:
        await asyncio.sleep(1000)

    async def execute(self, input: float) -> float:
        return input


class Leaver(AgentActor[float, float]):
    """Answers while a child of its own is still at work."""

    async def execute(self, input: float) -> float:
        slow = await self.context.spawn(Slow)
        with pytest.raises(AskTimeout):
            await slow.ask(Task(1000.0), timeout=1)
        return input


async def test_the_time_of_a_run_begins_with_the_start_of_its_agent(system: ActorSystem) -> None:
    with pytest.raises(AskTimeout, match=r"/it did not reply .* within 5 s"):
        await AgentSystem(system).run(SlowStart, 1.0, "it", timeout=5)
    assert system.actors() == {}
    assert asyncio.get_running_loop().time() < 900


async def test_a_run_ends_in_time_although_a_child_is_at_work(system: ActorSystem) -> None:
    assert (await AgentSystem(system).run(Leaver, 7.0, timeout=5)).output == 7.0
    assert log == ["interrupted"]
    assert system.actors() == {}


async def test_an_abort_interrupts_what_a_run_has_left_at_work(system: ActorSystem) -> None:
    agents = AgentSystem(system)
    run = agents.run(Leaver, 7.0, "it")

    async def wait() -> float:
        return (await run).output

    waiting = asyncio.ensure_future(wait())
    await asyncio.sleep(5)
    assert await agents.abort("it")
    assert await waiting == 7.0
    assert log == ["interrupted"]


async def test_whoever_is_cancelled_leaves_nothing_of_an_ending_run(system: ActorSystem) -> None:
    async def wait() -> float:
        return (await AgentSystem(system).run(Leaver, 7.0)).output

    with pytest.raises(TimeoutError):
        await asyncio.wait_for(wait(), 5)
    assert log == ["interrupted"]
    assert system.actors() == {}


class Tidy(AgentActor[float, float]):
    """Takes its time to tidy up."""

    async def execute(self, input: float) -> float:
        return input

    async def on_stopped(self) -> None:
        await asyncio.sleep(8)  # within the grace period of a host
        log.append("tidy")


async def test_whoever_is_cancelled_does_not_cut_short_how_an_agent_ends(
    system: ActorSystem,
) -> None:
    async def wait() -> float:
        return (await AgentSystem(system).run(Tidy, 7.0)).output

    with pytest.raises(TimeoutError):
        await asyncio.wait_for(wait(), 5)
    await asyncio.sleep(10)
    assert log == ["tidy"]


async def test_a_run_that_is_left_and_then_forgotten_lets_its_agent_end(
    system: ActorSystem,
) -> None:
    run = AgentSystem(system).run(Tidy, 7.0)
    async for _ in run:
        break
    await asyncio.sleep(1)
    del run
    await asyncio.sleep(20)
    assert log == ["tidy"]


async def test_a_run_aborted_before_it_begins_never_does(system: ActorSystem) -> None:
    agents = AgentSystem(system)
    run = agents.run(Slow, 1000.0, "it")
    assert await agents.abort("it")
    assert not await agents.abort("it")
    assert (await run).status is TaskStatus.CANCELLED
    assert log == []


def test_a_streamed_task_ends_with_its_result(world: World) -> None:
    async def body(system: ActorSystem) -> list[Any]:
        agent = await system.spawn(Words, "words")
        return [item async for item in agent.ask_stream(Task("a b", "it"))]

    *events, last = world.run(body)
    assert last == StreamResult(TaskResult("it", ["a", "b"]))
    assert all(isinstance(event, StreamEvent) for event in events)
    told = [(event.event.type, event.event.data) for event in events]
    assert told == [
        ("task_started", "a b"),
        ("task_chunk", "a"),
        ("task_chunk", "b"),
        ("task_completed", ["a", "b"]),
    ]


async def test_leaving_a_streamed_task_stops_the_producer(system: ActorSystem) -> None:
    agent = await system.spawn(Words, "words")
    async for item in agent.ask_stream(Task("a " * 1000), credits=4):
        if isinstance(item, StreamEvent) and item.event.type == "task_chunk":
            break
    assert (await agent.ask(Task("z"))).output == ["z"]
    # It was some chunks ahead, and no more.
    assert len(log) < 12
    assert log[-3:] == ["closed", "z", "closed"]


class Teller(AgentActor[int, None]):
    """Has much to tell, and lets others help."""

    async def execute(self, input: int) -> None:
        await self.context.traverse([0] * input, Chatter)


class Chatter(AgentActor[int, None]):
    """Tells a hundred things."""

    async def execute(self, input: int) -> None:
        for n in range(100):
            await self.emit_progress(n)
            log.append(n)


async def test_many_who_tell_wait_for_one_who_reads(system: ActorSystem) -> None:
    seen = most = 0
    async for _ in AgentSystem(system).run(Teller, 3, credits=8):
        seen += 1
        most = max(most, len(log) - seen)
        await asyncio.sleep(0.01)
    assert most <= 8
    assert seen == 2 + 3 * 102


def test_the_events_of_a_stream_inside_go_to_both_who_follow(world: World) -> None:
    class Reader(AgentActor[str, list[str]]):
        async def execute(self, input: str) -> list[str]:
            found: list[str] = []
            async for item in self.context.stream(Words, Task(input)):
                match item:
                    case StreamEvent(event=event) if event.type == "task_chunk":
                        found.append(event.data)
                    case StreamResult(result=result):
                        assert result.output == found
                    case _:
                        pass
            return found

    async def body(system: ActorSystem) -> list[TaskEvent]:
        return await events_of(AgentSystem(system).run(Reader, "a b", "it"))

    events = world.run(body)
    assert events[-1].data == ["a", "b"]
    assert [event.data for event in events if event.type == "task_chunk"] == ["a", "b"]
    assert len({event.run_id for event in events}) == 1


class Hasty(AgentActor[str, None]):
    """Leaves a streamed task, and ends at once."""

    async def execute(self, input: str) -> None:
        if input == "new":
            async for item in self.context.stream(Boss, Task(1000.0)):
                assert isinstance(item, StreamEvent)
                if item.event.agent_path.endswith("Slow#1"):
                    break
        else:
            boss = await self.context.spawn(Boss)
            async for item in boss.ask_stream(Task(1000.0)):
                assert isinstance(item, StreamEvent)
                if item.event.agent_path.endswith("Slow#1"):
                    break
        if input == "fail":
            raise ValueError


@pytest.mark.parametrize("how", ["new", "spawned", "fail"])
def test_a_task_whose_stream_was_left_has_an_end_too(world: World, how: str) -> None:
    async def body(system: ActorSystem) -> list[tuple[str, str]]:
        seen: list[TaskEvent] = []
        with suppress(ValueError):
            async for event in AgentSystem(system).run(Hasty, how, "it"):
                seen.append(event)  # noqa: PERF401 - they count although it raises
        assert log == ["interrupted"]
        return kinds(seen)

    assert world.run(body) == [
        ("/it", "started"),
        ("/it/Boss#1", "started"),
        ("/it/Boss#1/Slow#1", "started"),
        ("/it/Boss#1/Slow#1", "cancelled"),
        ("/it/Boss#1", "cancelled"),
        ("/it", "failed" if how == "fail" else "completed"),
    ]


class SlowChatter(AgentActor[int, None]):
    """Has nothing to tell for long, and then much."""

    async def execute(self, input: int) -> None:
        await asyncio.sleep(10)
        for n in range(input):
            await self.emit_progress(n)


@pytest.mark.parametrize("fails", [False, True])
async def test_what_a_run_has_left_at_work_is_followed_to_its_end(
    system: ActorSystem, fails: bool
) -> None:
    class Impatient(AgentActor[int, None]):
        async def execute(self, input: int) -> None:
            chatter = await self.context.spawn(SlowChatter)
            with pytest.raises(AskTimeout):
                await chatter.ask(Task(100), timeout=1)
            if fails:
                raise ValueError

    run, seen = AgentSystem(system).run(Impatient, 1, "it", credits=4), list[TaskEvent]()
    with pytest.raises(ValueError) if fails else nullcontext():  # noqa: PT011
        async for event in run:
            seen.append(event)
    told = kinds(seen)
    assert told[-1] == ("/it/SlowChatter#1", "cancelled" if fails else "completed")
    assert len(seen) == (4 if fails else 104)
    assert ("/it", "failed" if fails else "completed") in told
    assert [event.sequence for event in seen] == list(range(1, len(seen) + 1))


class Afterthought(AgentActor[int, int]):
    """Has more to tell when it has answered."""

    async def execute(self, input: int) -> int:
        async def later() -> None:
            await asyncio.sleep(1)
            await self.emit_progress("late")
            log.append("late")

        self.later = asyncio.ensure_future(later())
        return input


def test_nothing_is_told_of_a_task_after_its_end(world: World) -> None:
    class Asker(AgentActor[int, None]):
        async def execute(self, input: int) -> None:
            agent = await self.context.spawn(Afterthought)
            await agent.ask(Task(input))
            await asyncio.sleep(5)

    async def body(system: ActorSystem) -> list[str]:
        return [event.type async for event in AgentSystem(system).run(Asker, 1)]

    assert "task_progress" not in world.run(body)
    assert log == ["late"]


async def test_an_agent_retries_and_not_for_ever(system: ActorSystem) -> None:
    class Stubborn(AgentActor[str, str]):
        retries = exponential(1) & recurs(2)
        time_limit = 10.0
        left = 2

        async def execute(self, input: str) -> str:
            log.append(asyncio.get_running_loop().time())
            if self.left == 1:
                self.left = 0
                await asyncio.sleep(1000)
            if self.left:
                self.left -= 1
                raise ConnectionError
            return input

    agents = AgentSystem(system)
    run = agents.run(Stubborn, "a")
    assert [event.type for event in await events_of(run)] == ["task_started", "task_completed"]
    assert run.result.output == "a"
    first, second, third = log
    assert (second - first, third - second) == pytest.approx((1, 12), abs=0.1)


def test_nobody_listens_to_progress_outside_of_a_run(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        agent = await system.spawn(Chatter)
        return (await agent.ask(Task(1))).output

    assert world.run(body) is None


@in_one_world
async def test_wrong_arguments_are_refused_at_once(system: ActorSystem) -> None:
    agents: Any = AgentSystem(system)
    with pytest.raises(TypeError, match="Relay is not an agent: derive it from AgentActor"):
        agents.run(Relay, "a")
    with pytest.raises(TypeError, match="instance"):
        agents.run(Upper(), "a")
    with pytest.raises(ValueError, match="timeout"):
        agents.run(Upper, "a", timeout=-1)
    with pytest.raises(ValueError, match="credits"):
        agents.run(Upper, "a", credits=0)
    with pytest.raises(ValueError, match="run_id"):
        agents.run(Upper, "a", "a/b")
    run = agents.run(Upper, "a", "it")
    with pytest.raises(ValueError, match="'it' belongs to"):
        agents.run(Upper, "a", "it")
    assert (await run).output == "A"
    assert (await agents.run(Upper, "b", "it")).output == "B"
    assert not await agents.abort("nobody")


def test_an_agent_system_needs_an_actor_system() -> None:
    wrong: Any = "app"
    with pytest.raises(TypeError, match=r'AgentSystem\(ActorSystem\("name"\)\)'):
        AgentSystem(wrong)


@program
def asking(agent: ActorRef[Assignment[str, str]], word: str) -> Do[str, Any]:
    result = yield from free_ask(agent, Task(word))
    return result.output


async def test_a_program_asks_an_agent_like_any_actor(system: ActorSystem) -> None:
    assert await system.run_free(asking(await system.spawn(Upper), "a")) == "A"


class Gate(AgentActor[int, int]):
    """Ends with many others."""

    async def execute(self, input: int) -> int:
        await asyncio.sleep(1)
        return input


class Crowd(AgentActor[int, int]):
    """Has many agents that end together."""

    async def execute(self, input: int) -> int:
        return len(await self.context.traverse(range(input), Gate))


@pytest.mark.parametrize("credits", [1, 7])
async def test_agents_that_end_together_all_find_room_for_their_events(
    system: ActorSystem,
    credits: int,
) -> None:
    run = AgentSystem(system).run(Crowd, 20, credits=credits)
    ends = [event async for event in run if event.type == "task_completed"]
    assert len(ends) == 21


@pytest.mark.parametrize("kept", ["run", "stream"])
async def test_break_stops_the_work_at_once_also_if_the_stream_is_kept(
    system: ActorSystem, kept: str
) -> None:
    agents = AgentSystem(system)
    ref = await agents.spawn(Slow, "slow")
    items: Any = agents.run(Slow, 1000.0) if kept == "run" else ref.ask_stream(Task(1000.0))
    async for _ in items:
        break
    await asyncio.sleep(1)
    assert log == ["interrupted"]


async def test_the_ends_are_told_before_the_time_is_said_to_be_over(system: ActorSystem) -> None:
    run, seen = AgentSystem(system).run(Boss, 1000.0, "it", timeout=5), list[str]()

    async def read() -> None:
        async for event in run:
            seen.append(event.type)

    with pytest.raises(AskTimeout, match=r"/it did not reply .* within 5 s"):
        await read()
    assert seen == ["task_started", "task_started", "task_cancelled", "task_cancelled"]


async def test_what_was_done_in_time_is_read_whole_however_slowly(system: ActorSystem) -> None:
    run, words = AgentSystem(system).run(Words, "a b c", timeout=5), list[Any]()
    async for event in run:
        await asyncio.sleep(2)
        if event.type == "task_chunk":
            words.append(event.data)
    assert words == run.result.output == ["a", "b", "c"]


async def test_everybody_who_awaits_a_run_hears_what_it_raised(system: ActorSystem) -> None:
    run = AgentSystem(system).run(Bad, "no")

    async def wait() -> None:
        await run

    errors = await asyncio.gather(wait(), wait(), return_exceptions=True)
    later = await asyncio.gather(wait(), return_exceptions=True)
    assert [str(error) for error in (*errors, *later)] == ["no"] * 3


class Lingering(Bad):
    """Fails, and takes its time to end."""

    async def on_stopped(self) -> None:
        await asyncio.sleep(10)


async def test_whoever_awaits_a_failed_run_while_it_ends_hears_it_too(system: ActorSystem) -> None:
    run = AgentSystem(system).run(Lingering, "no")

    async def wait(seconds: float) -> None:
        await asyncio.sleep(seconds)
        await run

    errors = await asyncio.gather(wait(0), wait(5), return_exceptions=True)
    assert [str(error) for error in errors] == ["no"] * 2
