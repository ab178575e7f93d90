"""`block_on` with real threads, and in the simulator. test_exit.py has the end of the process."""

import asyncio
import concurrent.futures
import gc
import io
import sqlite3
import sys
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from contextvars import ContextVar, copy_context
from functools import partial
from typing import Any, NoReturn, override
from unittest import mock

import pytest
from waiting import TIMEOUT, block_until

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Directive,
    OneForOneStrategy,
    VirtualActorRegistry,
    actormethod,
    free_ask,
    free_thread,
    pool,
    pure,
    virtual,
)
from effactor.errors import ActorStopped
from effactor.interpreters import Simulation, explore, simulate
from effactor.streams import stream_of
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.step_hooks import StepHooks
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.threads.daemon_threads import DaemonThreads
from effactor_interpreters.runtime.threads.dispatchers import dispatchers_of
from effactor_interpreters.simulation.world.participants import Clients


class Counter(Actor[Any], dispatcher="thread"):
    total = 0

    @actormethod(raises=ValueError)
    def add(self, text: str) -> int:
        self.total += int(text)
        return self.total

    @actormethod
    def run(self, function: Callable[[Any], Any]) -> Any:
        return function(self)


@pytest.fixture
def blocking() -> Iterator[ActorSystem]:
    """A system that has not started."""
    system = ActorSystem("sync")
    yield system
    system.block_on(system.shutdown("now"))


def thread_of(system: ActorSystem, ref: ActorRef[Any]) -> threading.Thread:
    thread: threading.Thread = system.block_on(
        ref.ask(Counter.run(lambda _: threading.current_thread()))
    )
    return thread


def application() -> int:
    system = ActorSystem()
    counter = system.block_on(system.spawn(Counter))
    counter.tell_threadsafe(Counter.add("1"))
    system.block_on(counter.tell(Counter.add("2")))
    with pytest.raises(ValueError, match="invalid literal"):
        system.block_on(counter.ask(Counter.add("tea")))
    assert system.block_on(virtual(Counter, "ada").ask(Counter.add("9"))) == 9
    total = system.block_on(system.run_free(free_ask(counter, Counter.add("4"))))
    system.block_on(system.shutdown(timeout=None))
    system.block_on(system.shutdown(timeout=None))
    with pytest.raises(ActorStopped):
        system.block_on(counter.ask(Counter.add("1")))
    return total


def test_a_synchronous_program_uses_actors_and_programs() -> None:
    assert application() == 7


@pytest.mark.thorough
def test_so_does_a_simulated_thread() -> None:
    async def scenario() -> None:
        assert await asyncio.to_thread(application) == 7

    assert explore(scenario, 5).ok


@pytest.mark.explore(schedules=3)
def test_so_does_a_simulated_test() -> None:
    assert application() == 7


def test_a_test_that_takes_sim_runs_the_simulation_while_it_waits() -> None:
    def scenario(sim: Simulation) -> list[int]:
        counter = sim.system.block_on(sim.system.spawn(Counter))
        own = ActorSystem("own")
        other = own.block_on(own.spawn(Counter))
        return [
            sim.system.block_on(counter.ask(Counter.add("1"))),
            own.block_on(other.ask(Counter.add("2"))),
        ]

    assert simulate(scenario).value == [1, 2]


def test_threads_that_start_a_system_together_get_one_loop(blocking: ActorSystem) -> None:
    together = threading.Barrier(8)

    async def loop() -> object:
        return asyncio.get_running_loop()

    def first_use(_number: int) -> object:
        together.wait(TIMEOUT)
        return blocking.block_on(loop())

    with ThreadPoolExecutor(8) as threads:
        assert len(set(threads.map(first_use, range(8)))) == 1


def test_a_running_system_keeps_its_loop() -> None:
    async def main() -> None:
        async def loop() -> object:
            return asyncio.get_running_loop()

        async with ActorSystem() as system:
            assert await asyncio.to_thread(system.block_on, loop()) is asyncio.get_running_loop()

    asyncio.run(main())


def test_the_work_runs_inside_of_its_own_system(blocking: ActorSystem) -> None:
    async def items() -> list[int]:
        return [item async for item in stream_of([1, 2])]

    other = ActorSystem("other")
    ask = virtual(Counter, "ada").ask
    counter = other.block_on(other.spawn(Counter))
    from_other = Counter.run(lambda _: blocking.block_on(ask(Counter.add("5"))))
    assert other.block_on(counter.ask(from_other)) == 5
    assert other.block_on(ask(Counter.add("1"))) == 1
    assert blocking.block_on(items()) == [1, 2]
    other.block_on(other.shutdown())


@pytest.mark.parametrize("error", [TimeoutError("late"), SystemExit(3), KeyboardInterrupt()])
def test_the_very_exception_is_raised_and_the_loop_goes_on(
    blocking: ActorSystem, error: BaseException
) -> None:
    async def fail() -> NoReturn:
        raise error

    with pytest.raises(type(error)) as raised:
        blocking.block_on(fail())
    assert raised.value is error
    assert blocking.block_on(blocking.run_free(pure(1))) == 1


def test_ctrl_c_cancels_the_work_also_while_it_is_being_handed_to_the_loop(
    blocking: ActorSystem,
) -> None:
    has_begun = threading.Event()
    has_ended = threading.Event()
    hand_over = asyncio.run_coroutine_threadsafe

    async def wait_for_ever() -> None:
        has_begun.set()
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            has_ended.set()
            raise

    def interrupted(*arguments: Any) -> NoReturn:
        hand_over(*arguments)
        has_begun.wait(TIMEOUT)
        raise KeyboardInterrupt

    blocking.block_on(asyncio.sleep(0))
    with (
        mock.patch.object(asyncio, "run_coroutine_threadsafe", interrupted),
        pytest.raises(KeyboardInterrupt),
    ):
        blocking.block_on(wait_for_ever())
    assert has_ended.wait(TIMEOUT)


def test_a_server_that_cannot_be_reached_fails_the_first_call() -> None:
    class Unreachable(Part):
        @override
        async def start(self) -> None:
            raise ConnectionRefusedError

    system = ActorSystem()
    system_of(system).parts.attach(Unreachable())
    with pytest.raises(ConnectionRefusedError):
        system.block_on(system.spawn(Counter))
    with pytest.raises(ActorStopped, match="has been shut down"):
        system.block_on(system.spawn(Counter))


# ---------------------------------------------------------------- what is refused


@pytest.mark.parametrize(
    ("work", "advice"),
    [
        (pure(1), r"system\.block_on\(system\.run_free\(program\)\)"),
        (concurrent.futures.Future[int](), r"call its method result\(\)"),
        (asyncio.sleep, "call the function"),
        (None, "pass what you would await"),
    ],
    ids=["a program", "a future of a thread", "a function", "a result"],
)
def test_what_cannot_be_awaited_is_refused(work: Any, advice: str) -> None:
    system = ActorSystem()
    with pytest.raises(TypeError, match=f"block_on: work must be awaitable, got .*{advice}"):
        system.block_on(work)
    assert system_of(system).loop is None


def test_a_future_of_another_event_loop_is_refused(blocking: ActorSystem) -> None:
    with asyncio.Runner() as runner, pytest.raises(RuntimeError, match=r"asyncio\.gather inside"):
        blocking.block_on(runner.get_loop().create_future())


def test_it_is_refused_on_any_event_loop(blocking: ActorSystem) -> None:
    async def main() -> None:
        blocking.block_on(blocking.spawn(Counter))

    with pytest.raises(RuntimeError, match="this thread runs an event loop"):
        asyncio.run(main())


def test_it_is_refused_in_a_callback_of_a_simulation() -> None:
    refusals: list[str] = []

    def scenario(sim: Simulation) -> None:
        def callback() -> None:
            with pytest.raises(RuntimeError) as raised:
                sim.system.block_on(asyncio.sleep(0))
            refusals.append(str(raised.value))

        asyncio.get_running_loop().call_later(1.0, callback)
        sim.advance(2.0)

    simulate(scenario)
    assert "this thread runs an event loop" in refusals[0]


def test_it_is_refused_where_the_loop_of_the_system_cannot_run() -> None:
    system = ActorSystem()
    with asyncio.Runner() as runner:
        runner.run(system.spawn(Counter))
        with pytest.raises(RuntimeError, match="belongs to this thread, and cannot run while"):
            system.block_on(system.shutdown())
        runner.run(system.shutdown())
    with pytest.raises(RuntimeError, match=r"block_on: the event loop .* is closed"):
        system.block_on(system.shutdown())


def test_a_loop_that_closes_ends_the_wait() -> None:
    system = ActorSystem()
    loop = asyncio.new_event_loop()
    loop.run_until_complete(system.spawn(Counter))
    loop.run_until_complete(system.shutdown())
    with ThreadPoolExecutor(1) as thread, pytest.warns(RuntimeWarning, match="never awaited"):  # noqa: PT031
        waiting = thread.submit(system.block_on, system.shutdown())
        block_until(lambda: vars(loop)["_ready"], "the call has reached the loop")
        loop.close()
        assert "the event loop has closed" in str(waiting.exception(TIMEOUT))


def test_a_system_does_not_cross_the_border_of_a_simulation(blocking: ActorSystem) -> None:
    async def uses_a_live_system() -> None:
        await asyncio.to_thread(lambda: blocking.block_on(blocking.spawn(Counter)))

    with pytest.raises(RuntimeError, match="was created outside of this simulation"):
        _ = simulate(uses_a_live_system).value
    simulated = simulate(lambda sim: sim.system).value
    with pytest.raises(RuntimeError, match="belongs to a simulation"):
        simulated.block_on(simulated.spawn(Counter))


# ---------------------------------------------------------------- the threads


def test_the_thread_of_an_actor_ends_with_it(blocking: ActorSystem) -> None:
    registry = VirtualActorRegistry(blocking)
    spawned = blocking.block_on(blocking.spawn(Counter, "counter"))
    workers = blocking.block_on(blocking.spawn(pool(Counter, 1)))
    threads = [thread_of(blocking, ref) for ref in (spawned, workers, virtual(Counter, "ada"))]
    assert threads[0].name == "effactor-thread/counter"
    assert all(thread.daemon and thread.is_alive() for thread in threads)
    blocking.block_on(spawned.stop())
    blocking.block_on(workers.stop())
    blocking.block_on(registry.deactivate(Counter, "ada"))
    block_until(lambda: not any(thread.is_alive() for thread in threads), "the threads have ended")


def test_an_idle_thread_keeps_no_message(blocking: ActorSystem) -> None:
    counter = blocking.block_on(blocking.spawn(Counter))
    function: Callable[[object], int] = partial(id)
    gone = weakref.ref(function)
    blocking.block_on(counter.ask(Counter.run(function)))
    del function

    def is_freed() -> bool:
        # Without the GIL, only an object's own thread or the collector frees it, and the thread of
        # the event loop is idle: https://peps.python.org/pep-0703/#biased-reference-counting
        if not sys._is_gil_enabled():
            gc.collect()
        return gone() is None

    block_until(is_freed, "the message is freed", seconds=20)


def test_a_system_that_has_shut_down_is_freed_with_all_its_threads() -> None:
    before = set(threading.enumerate())
    system = ActorSystem(dispatchers={"io": 2})
    system.block_on(
        system.ask(system.block_on(system.spawn(Counter, dispatcher="io")), Counter.add("1"))
    )
    system.block_on(system.run_free(free_thread(len, "tea")))
    system.block_on(system.shutdown())
    del system

    def have_ended() -> bool:
        gc.collect()
        return set(threading.enumerate()) <= before

    block_until(have_ended, "the threads have ended")


def test_a_shared_pool_grows_only_to_its_size_and_only_when_it_must() -> None:
    system = ActorSystem(dispatchers={"io": 2})
    refs = [system.block_on(system.spawn(Counter, dispatcher="io")) for _ in range(6)]
    assert len({thread_of(system, ref) for ref in refs}) == 1
    both_run = threading.Barrier(2)

    def meet(_actor: Counter) -> int:
        both_run.wait(TIMEOUT)
        return threading.get_ident()

    replies = [ref.ask_threadsafe(Counter.run(meet)) for ref in refs]
    assert len({reply.result(TIMEOUT) for reply in replies}) == 2
    system.block_on(system.shutdown())


def test_a_thread_that_cannot_be_started_fails_the_spawn(blocking: ActorSystem) -> None:
    blocking.block_on(asyncio.sleep(0))
    refusal = RuntimeError("can't start new thread")
    with (
        mock.patch.object(threading.Thread, "start", side_effect=refusal),
        pytest.raises(RuntimeError, match=r'/sync/tea .*can\'t start.*dispatchers=\{"thread": 8\}'),
    ):
        blocking.block_on(blocking.spawn(Counter, "tea"))
    assert blocking.actors() == {}


def test_a_pool_that_cannot_grow_says_so_once(caplog: pytest.LogCaptureFixture) -> None:
    threads = DaemonThreads(3, "tea")
    go = threading.Event()
    calls = [threads.submit(go.wait, TIMEOUT)]
    with mock.patch.object(threading.Thread, "start", side_effect=RuntimeError("no more")):
        calls += [threads.submit(go.wait, TIMEOUT) for _ in range(2)]
    go.set()
    assert [call.result(TIMEOUT) for call in calls] == [True] * 3
    assert caplog.text.count("tea cannot start another thread (no more)") == 1
    threads.shutdown()


def test_no_pool_has_another_size_in_the_simulator() -> None:
    def sizes(system: ActorSystem) -> list[int | None]:
        dispatchers = dispatchers_of(system_of(system))
        return [
            each.size for each in (*dispatchers._thread_pools.values(), dispatchers.for_free_thread)
        ]

    live = sizes(ActorSystem())
    assert None not in live
    assert simulate(lambda sim: sizes(sim.system)).value == live


def test_a_web_framework_cleans_up_after_each_handler_and_hook(blocking: ActorSystem) -> None:
    class WithHook(Counter):
        def on_started(self) -> None: ...

    threads: list[threading.Thread] = []

    def clean_up(_hooks: StepHooks) -> None:
        threads.append(threading.current_thread())

    world = system_of(blocking).world
    with (
        mock.patch.object(StepHooks, "after_thread_call", clean_up),
        mock.patch.object(world, "step_hooks", StepHooks),
    ):
        own = thread_of(blocking, blocking.block_on(blocking.spawn(WithHook)))
    assert threads == [own, own]


def test_the_dump_shows_for_whom_a_thread_waits_and_at_which_line(blocking: ActorSystem) -> None:
    first = blocking.block_on(blocking.spawn(Counter, "first"))
    second = blocking.block_on(blocking.spawn(Counter, "second"))
    go = threading.Event()
    lines: list[int] = []

    def ask_second(_actor: Counter) -> object:
        lines.append(sys._getframe().f_lineno + 1)
        return second.ask_threadsafe(Counter.run(lambda _: go.wait(TIMEOUT))).result()

    def dump() -> str:
        text = io.StringIO()
        blocking.dump(text)
        return text.getvalue()

    reply = first.ask_threadsafe(Counter.run(ask_second))
    block_until(lambda: "/first waits for /sync/second (run)" in dump())
    block_until(lambda: "/second runs in a thread" in dump())
    assert f"test_block_on.py:{lines[0]}" in dump().partition("/first waits")[2]
    go.set()
    assert reply.result(TIMEOUT) is True


def test_a_thread_that_has_outlasted_the_shutdown_cannot_act_for_its_actor(
    blocking: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    has_begun = threading.Event()
    go = threading.Event()
    late = concurrent.futures.Future[BaseException]()

    def outlast(actor: Counter) -> None:
        has_begun.set()
        go.wait(TIMEOUT)
        try:
            actor.context.schedule_once(1.0, "never")
        except ActorStopped as error:
            late.set_result(error)

    blocking.block_on(blocking.spawn(Counter)).tell_threadsafe(Counter.run(outlast))
    assert has_begun.wait(TIMEOUT)
    blocking.block_on(blocking.shutdown(timeout=0))
    go.set()
    assert "has stopped without waiting for this thread" in str(late.result(TIMEOUT))
    assert "the thread dies without its finally blocks" in caplog.text


def test_a_thread_that_still_waits_when_the_shutdown_abandons_it_is_woken(
    blocking: ActorSystem,
) -> None:
    is_waiting = threading.Event()
    late = concurrent.futures.Future[BaseException]()

    async def wait_for_ever() -> None:
        is_waiting.set()
        await asyncio.Event().wait()

    def ignore_cancellations(_actor: Counter) -> None:
        while not late.done():
            try:
                with suppress(asyncio.CancelledError):
                    blocking.block_on(wait_for_ever())
            except ActorStopped as error:
                late.set_result(error)

    blocking.block_on(blocking.spawn(Counter)).tell_threadsafe(Counter.run(ignore_cancellations))
    assert is_waiting.wait(TIMEOUT)
    blocking.block_on(blocking.shutdown(timeout=0))
    assert "has stopped without waiting for this thread" in str(late.result(TIMEOUT))


def test_all_threads_of_a_shared_pool_end_with_the_system() -> None:
    system = ActorSystem(dispatchers={"io": 3})
    all_run = threading.Barrier(3)

    def meet(_actor: Counter) -> threading.Thread:
        all_run.wait(TIMEOUT)
        return threading.current_thread()

    refs = [system.block_on(system.spawn(Counter, dispatcher="io")) for _ in range(3)]
    replies = [ref.ask_threadsafe(Counter.run(meet)) for ref in refs]
    threads = [reply.result(TIMEOUT) for reply in replies]
    system.block_on(system.shutdown())
    block_until(lambda: not any(thread.is_alive() for thread in threads), "the threads have ended")


# ---------------------------------------------------------------- habits from Pykka


def query_through_another_actor(system: ActorSystem, connection: sqlite3.Connection) -> None:
    inner = system.block_on(system.spawn(Counter))
    outer = system.block_on(system.spawn(Counter))
    query = Counter.run(lambda _: connection.execute("SELECT 1"))
    system.block_on(outer.ask(Counter.run(lambda _: system.block_on(inner.ask(query)))))


def test_a_connection_of_another_thread_gets_one_note(blocking: ActorSystem) -> None:
    connection = sqlite3.connect(":memory:")
    with closing(connection), pytest.raises(sqlite3.ProgrammingError) as raised:
        query_through_another_actor(blocking, connection)
    assert "".join(raised.value.__notes__).count("`def on_started`") == 1


def test_another_error_gets_no_such_note(blocking: ActorSystem) -> None:
    counter = blocking.block_on(blocking.spawn(Counter))
    with pytest.raises(ValueError, match="invalid literal") as raised:
        blocking.block_on(counter.ask(Counter.add("tea")))
    assert not hasattr(raised.value, "__notes__")


def test_a_simulated_test_is_not_blamed_for_the_connection_of_an_actor() -> None:
    connection = sqlite3.connect(":memory:")

    def scenario(sim: Simulation) -> None:
        sim._call_in_thread(lambda: query_through_another_actor(ActorSystem(), connection))

    with closing(connection):
        error = simulate(scenario).error
    assert isinstance(error, sqlite3.ProgrammingError)
    notes = "".join(error.__notes__)
    assert "`def on_started`" in notes
    assert "A plain `def` test" not in notes


@pytest.mark.parametrize("arguments", [(), ("shop.db",), ("shop.db", 1, 2)])
def test_start_on_the_class_says_what_to_write(arguments: tuple[Any, ...]) -> None:
    with pytest.raises(TypeError, match=r"on the class.*block_on\(system\.spawn\(lambda"):
        _ = Counter.start(*arguments)


def test_an_instance_can_be_started_from_a_thread(blocking: ActorSystem) -> None:
    counter = blocking.block_on(Counter().start())
    assert blocking.block_on(counter.ask(Counter.add("2"))) == 2
    blocking.block_on(counter.stop())
    blocking.block_on(counter.join())


@pytest.mark.parametrize("factory", [Counter, pool(Counter, 2)])
def test_a_ref_tells_a_thread_how_to_ask(blocking: ActorSystem, factory: Any) -> None:
    ref: Any = blocking.block_on(blocking.spawn(factory))
    with pytest.raises(AttributeError, match=r"system\.block_on\(ref\.ask\(\w+\.add\("):
        ref.add("1")
    with pytest.raises(AttributeError, match=r"'proxy'; a ref has no proxy, so write"):
        ref.proxy()


def test_the_future_of_a_thread_has_its_public_name(blocking: ActorSystem) -> None:
    counter = blocking.block_on(blocking.spawn(Counter))
    future: Any = counter.ask_threadsafe(Counter.add("1"))
    assert future.result(TIMEOUT) == 1
    with pytest.raises(AttributeError, match="'Future' object has no attribute 'get'"):
        future.get()


def test_spawn_says_how_to_pass_arguments(blocking: ActorSystem) -> None:
    class Needy(Actor[Any]):
        def __init__(self, path: str) -> None: ...

    class Broken(Actor[Any]):
        def __init__(self) -> None:
            raise TypeError("a fault of its own")

    needy: Any = Needy
    with pytest.raises(TypeError, match=r"the actor's name; write spawn\(lambda: Needy\("):
        blocking.block_on(blocking.spawn(needy, "shop.db"))
    with pytest.raises(TypeError) as raised:
        blocking.block_on(blocking.spawn(Broken))
    assert not hasattr(raised.value, "__notes__")


# ---------------------------------------------------------------- simulated tests and their reports


def report_of(function: Callable[[], object]) -> str:
    async def scenario() -> None:
        await asyncio.to_thread(function)

    failure = explore(scenario, 40).failure
    assert failure is not None
    return failure.explain()


@pytest.mark.search
def test_a_race_of_messages_shows_the_calling_threads_and_no_handover() -> None:
    def shop() -> None:
        system = ActorSystem()
        counter = system.block_on(system.spawn(Counter, "counter"))

        def buy() -> None:
            if system.block_on(counter.ask(Counter.add("0"))) == 0:
                system.block_on(counter.ask(Counter.add("1")))

        with ThreadPoolExecutor(2) as buyers:
            buyers.submit(buy)
            buyers.submit(buy)
        assert system.block_on(counter.ask(Counter.add("0"))) == 1

    report = report_of(shop)
    assert "receives add('1') from buy#1 before add('0') from buy#2" in report
    assert "waiting for effactor's event loop" not in report
    assert "the thread of counter" not in report


@pytest.mark.search
def test_a_deadlock_shows_the_wait_of_block_on() -> None:
    report = report_of(lambda: ActorSystem().block_on(asyncio.Event().wait()))
    assert "waits for effactor's event loop at test_block_on.py" in report
    assert "continued after waiting for effactor's event loop" in report


def test_the_tasks_of_a_thread_adopt_its_earlier_name() -> None:
    clients = Clients()
    clients.name_thread("/thread#1", "worker-40")
    clients.names["/task#1"] = clients.names["/thread#1"]
    clients.adopt_thread_names({"/thread#1": "/worker-8#1"})
    assert clients.name("/task#1") == "worker-8#1"


@pytest.mark.explore(schedules=3)
def test_a_strategy_allows_an_exception_after_a_tell_in_a_test_with_threads() -> None:
    system = ActorSystem(strategy=OneForOneStrategy(decider={KeyError: Directive.RESTART}))
    counter = system.block_on(system.spawn(Counter))
    counter.tell_threadsafe(Counter.add("1"))
    counter.tell_threadsafe(Counter.run(lambda _: {"tea": 1}["coffee"]))
    with ThreadPoolExecutor(1) as callers:
        total = callers.submit(lambda: system.block_on(counter.ask(Counter.add("2"))))
    assert total.result() == 2


@pytest.mark.parametrize("is_in_thread", [False, True])
def test_a_periodic_timer_that_fires_only_on_time_is_out_of_reach(is_in_thread: bool) -> None:
    async def scenario() -> None:
        async with ActorSystem() as system:
            counter = await system.spawn(Counter)
            await counter.ask(Counter.run(lambda me: me.context.every(600, Counter.add("1"))))
            await (asyncio.to_thread(time.sleep, 601) if is_in_thread else asyncio.sleep(601))
            assert await counter.ask(Counter.add("0")) == 1

    verdict = explore(scenario, 3)
    assert verdict.ok
    assert "periodic add timer of /Counter (600 s)" in verdict.out_of_reach


_REQUEST: ContextVar[str] = ContextVar("request", default="none")
_REGION: ContextVar[str] = ContextVar("region", default="none")


def _variables_that_an_actor_sees() -> object:
    class Audit(Actor[str]):
        def on_receive(self, message: str) -> tuple[str, str]:
            return _REGION.get(), _REQUEST.get()

    _REGION.set("eu")
    system = ActorSystem()  # the first request may also be the one that creates the system
    _REQUEST.set("ada")
    audit = system.block_on(system.spawn(Audit))
    _REQUEST.set("bob")
    seen = system.block_on(audit.ask("who"))
    system.block_on(system.shutdown())
    return seen


def test_actors_do_not_inherit_the_variables_of_the_first_call() -> None:
    assert copy_context().run(_variables_that_an_actor_sees) == ("none", "none")


def test_nor_do_they_in_a_simulated_test() -> None:
    def scenario(sim: Simulation) -> object:
        return copy_context().run(_variables_that_an_actor_sees)

    assert simulate(scenario).value == ("none", "none")
