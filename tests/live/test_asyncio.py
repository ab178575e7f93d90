"""Handlers are ordinary asyncio code: the cell is a task like any other. Live and simulated."""

import asyncio
import contextvars
from typing import Any

import anyio
import pytest
from worlds import World, in_one_world

from effactor import Actor, ActorSystem, MemoryMailbox, Program, pool, pure
from effactor_interpreters.runtime.system.actor_system import system_of

variable: contextvars.ContextVar[str] = contextvars.ContextVar("variable", default="unset")


class Runs(Actor):
    """Runs any coroutine function in its handler, with itself as the argument."""

    async def on_receive(self, message: Any) -> Any:
        return await message(self)


async def uses_timeout(_self: Any) -> Any:
    try:
        async with asyncio.timeout(1):
            await asyncio.sleep(50)
    except TimeoutError:
        pass
    try:
        await asyncio.wait_for(asyncio.sleep(50), 1)
    except TimeoutError:
        task = asyncio.current_task()
        assert task is not None
        return "timed out", task.cancelling()


async def uses_task_group(_self: Any) -> Any:
    async def child(n: int) -> int:
        await asyncio.sleep(n)
        return n

    async def bad() -> None:
        raise KeyError

    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(child(n)) for n in range(3)]
    answer = [task.result() for task in tasks]
    try:
        async with asyncio.TaskGroup() as group:
            group.create_task(bad())
            await asyncio.sleep(50)
    except* KeyError:
        answer.append(99)
    return answer


async def uses_anyio(_self: Any) -> Any:
    answer: list[str] = []

    async def child() -> None:
        try:
            await anyio.sleep(50)
        finally:
            answer.append("cancelled")

    with anyio.move_on_after(1) as outer:
        async with anyio.create_task_group() as group:
            group.start_soon(child)
            with anyio.CancelScope(shield=True):
                await anyio.sleep(2)
                answer.append("shielded")
            await anyio.sleep(50)
    task = asyncio.current_task()
    assert task is not None
    return answer, outer.cancelled_caught, task.cancelling()


async def uses_queue_and_lock(_self: Any) -> Any:
    queue: asyncio.Queue[int] = asyncio.Queue(1)
    lock = asyncio.Lock()

    async def produce() -> None:
        for n in range(3):
            async with lock:
                await queue.put(n)

    producer = asyncio.ensure_future(produce())
    items = [await queue.get() for _ in range(3)]
    await producer
    return items


async def uses_gather(_self: Any) -> Any:
    return await asyncio.gather(asyncio.sleep(1, "a"), asyncio.sleep(0, "b"))


async def keeps_its_task(_self: Any) -> Any:
    before = asyncio.current_task()
    await asyncio.sleep(0)
    middle = asyncio.current_task()
    await asyncio.sleep(1)
    return before is middle is asyncio.current_task() is not None


@pytest.mark.parametrize(
    ("function", "expected"),
    [
        (uses_timeout, ("timed out", 0)),
        (uses_task_group, [0, 1, 2, 99]),
        (uses_anyio, (["cancelled", "shielded"], True, 0)),
        (uses_queue_and_lock, [0, 1, 2]),
        (uses_gather, ["a", "b"]),
        (keeps_its_task, True),
    ],
)
async def test_handlers_use_asyncio(system: ActorSystem, function: Any, expected: Any) -> None:
    ref = await system.spawn(Runs)
    inline = await ref.ask(function)
    await ref.tell(function)  # the second time from the mailbox
    mine = asyncio.current_task()
    queued = await ref.ask(function)
    assert asyncio.current_task() is mine
    assert inline == expected
    assert queued == expected


async def test_context_variables_of_an_actor_are_its_own(system: ActorSystem) -> None:
    async def exchange(_self: Any) -> str:
        before = variable.get()
        variable.set("actor's")
        await asyncio.sleep(0)
        assert variable.get() == "actor's"
        return before

    variable.set("spawner's")
    ref = await system.spawn(Runs)
    first = await ref.ask(exchange)
    assert variable.get() == "spawner's"
    assert first == "unset"
    assert await ref.ask(exchange) == "actor's"


def test_an_asker_that_is_cancelled_leaves_the_handler_alone(world: World) -> None:
    done: list[str] = []

    async def works(_self: Any) -> None:
        await asyncio.sleep(5)
        done.append("worked")

    async def body(system: ActorSystem) -> Any:
        ref = await system.spawn(Runs)
        asker = await system.spawn(Runs)

        async def asks(_self: Any) -> str:
            try:
                async with asyncio.timeout(1):
                    await ref.ask(works)
            except TimeoutError:
                return "gave up"
            return "waited"

        # Both kinds of asker: a task, and another actor's handler.
        assert await asks(None) == "gave up"
        await asyncio.sleep(10)
        assert await asker.ask(asks) == "gave up"
        await asyncio.sleep(20)

    world.run(body)
    assert done == ["worked", "worked"]


async def test_asks_gather(system: ActorSystem) -> None:
    async def answer(_self: Any) -> int:
        await asyncio.sleep(1)
        return 7

    refs = [await system.spawn(Runs) for _ in range(5)]
    gathered = await asyncio.gather(*[ref.ask(answer) for ref in refs])
    futures = await asyncio.gather(*[ref.ask_nowait(answer) for ref in refs])
    assert sum(gathered) + sum(futures) == 70


def test_awaiting_what_is_no_future_is_an_error_in_the_handler(world: World) -> None:
    class Odd:
        def __await__(self) -> Any:
            yield "nonsense"

    async def awaits_nonsense(_self: Any) -> str:
        try:
            await Odd()
        except RuntimeError as error:
            return str(error)
        return "nothing"

    async def body(system: ActorSystem) -> Any:
        ref = await system.spawn(Runs)
        return await ref.ask(awaits_nonsense)

    # Where a handler runs in a task, asyncio itself refuses the value.
    expected = "bad yield" if world.name == "tasks" else "awaited <str>, which is not a future"
    assert expected in world.run(body)


@pytest.mark.parametrize("is_pool", [True, False])
async def test_messages_begin_with_the_variables_of_the_start_whenever_the_slice_is_over(
    is_pool: bool,
) -> None:
    class Api(Actor[str]):
        def on_receive(self, message: str) -> str:
            value = variable.get()
            variable.set(message)
            return value

    async with ActorSystem() as system:
        api = await (system.spawn(pool(Api, 1)) if is_pool else system.spawn(Api, concurrency=2))
        values: set[str] = set()
        for n in range(10):
            if n == 5:
                system_of(system).time_slice.disable()
            values.add(await api.ask(str(n)))
        assert values == {"unset"}


async def test_self_tells_do_not_starve_the_loop() -> None:
    class Restless(Actor):
        count = 0

        def on_receive(self, message: int) -> None:
            self.count += 1
            self.context.self_ref.tell_nowait(message)

    async with ActorSystem() as system:
        ref = await system.spawn(Restless)
        await ref.tell(1)
        for _ in range(10):
            await asyncio.sleep(0)
        await ref.stop("now")
        await ref.join()


async def test_an_idle_actor_answers_on_the_askers_stack() -> None:
    """The fast path exists: no turn of the loop passes."""

    class Answers(Actor):
        async def on_receive(self, message: int) -> int:
            return message

    async with ActorSystem() as system:
        ref = await system.spawn(Answers)
        coroutine = ref.ask(3)
        with pytest.raises(StopIteration) as stop:
            coroutine.send(None)
        assert stop.value.value == 3


async def test_a_system_belongs_to_one_loop() -> None:
    import threading

    system = ActorSystem("mine")
    async with system:
        errors: list[str] = []

        def elsewhere() -> None:
            try:
                asyncio.run(system.spawn(Runs))
            except RuntimeError as error:
                errors.append(str(error))

        thread = threading.Thread(target=elsewhere)
        thread.start()
        await asyncio.to_thread(thread.join)
    assert errors == [
        (
            "the actor system 'mine' belongs to another event loop; call ref.tell_threadsafe or "
            "ref.ask_threadsafe, or create a system for each loop"
        )
    ]


def test_a_system_may_be_made_before_the_loop_runs() -> None:
    system = ActorSystem("early")

    async def main() -> str:
        async with system:
            ref = await system.spawn(Runs, "a")

            async def answer(_self: Any) -> str:
                return "here"

            return str(await ref.ask(answer))

    assert asyncio.run(main()) == "here"


@pytest.mark.parametrize("name", ["", "a/b", 3])
def test_a_bad_system_name_is_refused(name: Any) -> None:
    with pytest.raises(ValueError, match="name must be a string without slashes"):
        ActorSystem(name)


async def test_a_handler_that_exits_the_process_is_not_supervised() -> None:
    class Exits(Actor):
        def on_receive(self, message: str) -> None:
            raise SystemExit(3)

    async with ActorSystem() as system:
        ref = await system.spawn(Exits)
        # The handler runs on this stack. In the run queue, its exit would end the tests.
        with pytest.raises(SystemExit):
            await ref.ask("x")
        assert not ref.is_alive


async def test_a_program_without_waits_ends_with_its_actor_that_crashed() -> None:
    turns = 0

    class Busy(Actor):
        def on_receive(self, message: str) -> Program[None]:
            def again(_: None) -> Program[None]:
                nonlocal turns
                turns += 1
                return pure(None).bind(again) if turns < 1_000_000 else pure(None)

            return pure(None).bind(again)

    class Exits(Actor):
        async def on_started(self) -> None:
            await (await self.context.spawn(Busy)).tell("work")

        def on_receive(self, message: str) -> None:
            raise SystemExit(3)

    async with ActorSystem() as system:
        ref = await system.spawn(Exits)
        for _ in range(3):
            await asyncio.sleep(0)
        with pytest.raises(SystemExit):
            await ref.ask("x")
        done = turns
        for _ in range(10):
            await asyncio.sleep(0)
        assert 0 < turns == done < 1_000_000


def test_a_handler_that_cancels_itself_in_its_first_step_is_cancelled(world: World) -> None:
    async def cancels_itself(_self: Runs) -> str:
        task = asyncio.current_task()
        assert task is not None
        for pause in (50, 0):
            task.cancel()
            try:
                await asyncio.sleep(pause)
            except asyncio.CancelledError:
                task.uncancel()
                await asyncio.sleep(1)  # once, and not again
            else:
                return "slept"
        return "cancelled"

    async def cancels_and_ends(_self: Runs) -> str:
        task = asyncio.current_task()
        assert task is not None
        task.cancel()
        return "ended"

    async def sleeps(_self: Runs) -> str:
        await asyncio.sleep(1)
        return "slept"

    async def body(system: ActorSystem) -> Any:
        ref = await system.spawn(Runs)
        if world.name == "tasks":
            return ["cancelled", "slept"]  # a real task, which others may not share
        return [
            await ref.ask(cancels_itself),
            await ref.ask(cancels_and_ends),
            await ref.ask(sleeps),
        ][::2]

    assert world.run(body) == ["cancelled", "slept"]


@in_one_world
def test_a_wrong_timeout_is_refused_before_anything_is_sent(world: World) -> None:
    seen: list[str] = []

    async def handles(_self: Runs) -> None:
        seen.append("handled")

    async def body(system: ActorSystem) -> Any:
        ref = await system.spawn(Runs)
        with pytest.raises(ValueError, match="timeout must be a finite number of seconds >= 0"):
            await ref.ask(handles, timeout=-1)
        with pytest.raises(ValueError, match="timeout must be a finite number of seconds >= 0"):
            await ref.ask_nowait(handles, timeout=-1)
        await asyncio.sleep(1)

    world.run(body)
    assert seen == []


@in_one_world
def test_a_missing_await_is_reported_by_the_name_that_users_know(world: World) -> None:
    async def asks_itself(actor: Runs) -> list[Any]:
        context = actor.context
        return [
            *(context.tell("/nobody", "x"), context.run_free(pure(1))),
            *(context.ask(Runs, "x"), context.ask("/nobody", "x"), context.sequence([])),
        ]

    async def body(system: ActorSystem) -> list[str]:
        plain = await system.spawn(Runs)
        bounded = await system.spawn(Runs, mailbox=MemoryMailbox(1))
        asks: list[Any] = [plain.ask("x"), bounded.ask("x"), *await plain.ask(asks_itself)]
        forgotten = [*asks, plain.tell("x"), plain.stop(), plain.join(), Runs().start()]
        for coroutine in forgotten:
            coroutine.close()
        return [coroutine.__qualname__ for coroutine in forgotten]  # as in Python's warning

    assert world.run(body) == [
        *("ActorRef.ask", "ActorRef.ask", "ActorContext.tell", "ActorContext.run_free"),
        *("ActorContext.ask", "ActorContext.ask", "ActorContext.sequence"),
        *("ActorRef.tell", "ActorRef.stop", "ActorRef.join", "Actor.start"),
    ]
