"""Tracebacks, the dump and asyncio's tools say where a workflow waits."""

import asyncio
import re
from contextlib import redirect_stdout
from io import StringIO
from traceback import extract_tb

import pytest
from every_interpreter import in_every_interpreter
from lives import process, simulated
from worlds import Live

from effactor import (
    Actor,
    ActorSystem,
    Durable,
    Timeout,
    actormethod,
    free_call,
    free_run_child,
    free_sleep,
    free_thread,
    gather,
    program,
    pure,
)


@program
def wait_for_the_driver():
    yield from free_sleep(30)


@program
def dispatch():
    yield from gather([pure(None), wait_for_the_driver().timeout(60)])


@program
def ride():
    searching = yield from dispatch().fork()
    yield from searching.join()


@program
def book():
    yield from ride().timeout(1)


def functions_in(error):
    frames = extract_tb(error.__traceback__)
    return [frame.name for frame in frames if frame.filename == __file__]


@in_every_interpreter
def test_the_traceback_of_a_timeout_leads_through_all_nested_workflows(interpreter):
    seen = []

    @program
    def main():
        try:
            yield from book()
        except Timeout as error:
            seen.append(functions_in(error))

    interpreter(main())
    assert seen[0] == ["main", "book", "ride", "dispatch", "wait_for_the_driver"]


async def poll():
    await asyncio.sleep(30)


async def test_the_traceback_of_a_timeout_ends_inside_the_awaited_function(system):
    with pytest.raises(Timeout) as caught:
        await system.run_free(free_call(poll).timeout(1))
    lines = [frame.line for frame in extract_tb(caught.value.__traceback__)]
    assert "await asyncio.sleep(30)" in lines


def dumped(system):
    with redirect_stdout(StringIO()) as output:
        system.dump()
    return re.sub(r" for [\d.]+ s| \(.*\)| at \S+", "", output.getvalue())


CHAIN = "of 30 s in wait_for_the_driver\n    called in dispatch\n    called in ride\n"


async def test_the_dump_shows_that_chain_under_the_id_of_a_run_in_memory(system):
    await system.runs.start(ride(), id="r1")
    await asyncio.sleep(1)
    assert f"the run 'r1' waits for the end of a sleep {CHAIN}" in dumped(system)


@simulated
async def test_the_dump_shows_that_chain_under_the_id_of_a_durable_run():
    async with ActorSystem() as system, Durable(system, "shop.db", [ride]) as durable:
        await durable.start(ride(), id="r1")
        await asyncio.sleep(1)
        chain = "in wait_for_the_driver\n    called in dispatch\n    called in ride\n"
        assert re.search(f"the run 'r1' waits for .* {chain}", dumped(system))


@program
def tour():
    yield from free_run_child(ride(), id="leg")


async def test_the_dump_shows_the_id_of_a_child_run_too(system):
    await system.runs.start(tour(), id="r1")
    await asyncio.sleep(1)
    assert f"the run 'r1' waits in its child 'leg' for the end of a sleep {CHAIN}" in dumped(system)


@program
def descend(depth):
    yield from descend(depth - 1) if depth else free_sleep(30)


async def test_the_dump_cuts_the_chain_of_a_recursive_workflow(system):
    await system.runs.start(descend(100), id="r1")
    await asyncio.sleep(1)
    assert "... and 80 more callers" in dumped(system)


async def name_of_task():
    return asyncio.current_task().get_name()


@program
def ask_for_name():
    return (yield from free_call(name_of_task))


async def test_the_task_of_a_call_is_named_after_its_function_and_its_run(system):
    assert await system.runs.run(ask_for_name(), id="r1") == "name_of_task in /sim/run r1"
    assert await system.run_free(ask_for_name()) == "name_of_task in /sim/ask_for_name#1"


async def test_the_task_of_a_call_in_a_thread_is_named_after_its_function(system):
    loop = asyncio.get_running_loop()

    async def names_of_tasks():
        return [task.get_name() for task in asyncio.all_tasks()]

    def look():
        return asyncio.run_coroutine_threadsafe(names_of_tasks(), loop).result()

    assert "look in /sim/run r1" in await system.runs.run(free_thread(look), id="r1")


@simulated
async def test_the_task_of_a_durable_step_is_named_after_its_function_and_its_run():
    async with process(ask_for_name) as durable:
        name = await durable.run(ask_for_name(), id="r1")
        assert name.startswith("name_of_task in r1")


def test_a_task_factory_need_not_accept_a_name():
    async def body(system):
        loop = asyncio.get_running_loop()
        loop.set_task_factory(lambda loop, work: asyncio.Task(work, loop=loop))
        try:
            return await system.run_free(ask_for_name())
        finally:
            loop.set_task_factory(None)

    assert Live().run(body).startswith("name_of_task")


class Warehouse(Actor):
    @actormethod
    async def where(self) -> str:
        await asyncio.sleep(0)
        return asyncio.format_call_graph()

    @actormethod
    def where_without_a_wait(self) -> str:
        return asyncio.format_call_graph()


@pytest.mark.parametrize("method", ["where", "where_without_a_wait"])
async def test_asyncio_draws_the_call_graph_of_a_handler(system, method):
    warehouse = await system.spawn(Warehouse, "warehouse")
    assert f"Warehouse.{method}()" in await warehouse.ask(getattr(Warehouse, method)())
