"""A workflow treats context variables as a coroutine does in asyncio.

The generator draws a workflow as data, and runs it twice: as a program, and as plain asyncio, where
a branch, a fork and an async call are tasks. Both must read the same values at the same places.
"""

import asyncio
import decimal
import random
from contextvars import ContextVar, copy_context
from typing import NamedTuple

import pytest
from effort import sample, seeds
from every_interpreter import dry, durable, in_every_interpreter, live, simulation
from worlds import Live, in_one_of_each

from effactor import (
    Actor,
    ActorSystem,
    Timeout,
    free_call,
    free_sleep,
    free_thread,
    gather,
    program,
    pure,
    race,
    run_free,
    traverse,
    zip_,
)
from effactor.interpreters import step
from effactor.programs import Again, never
from effactor.streams import stream_of

TENANT = ContextVar("tenant")  # it has no default, so only a token can unset it
LANGUAGE = ContextVar("language", default="en")
VARIABLES = {"tenant": TENANT, "language": LANGUAGE}


def values():
    return TENANT.get("nobody"), LANGUAGE.get()


class Statement(NamedTuple):
    kind: str
    label: str  # unique; also the value that the statement sets
    variable: str
    bodies: list


LEAVES = ["set", "set", "read", "sleep", "call", "async call"]
AROUND_ONE = [
    "with",
    "token",
    "workflow",
    "timeout",
    "retry",
    "fork",
    "cleanup",
    "loser",
    "expired",
]
AROUND_SEVERAL = ["gather", "zip", "traverse", "one at a time", "stream"]


def random_body(draw, label, depth, left_out):
    body = []
    for number in range(draw.randint(1, 3)):
        kinds = LEAVES + (AROUND_ONE + AROUND_SEVERAL if depth else [])
        kind = draw.choice([each for each in kinds if each not in left_out])
        own = f"{label}.{number}"
        size = 3 if kind in AROUND_SEVERAL else int(kind in AROUND_ONE)
        bodies = [random_body(draw, f"{own}:{each}", depth - 1, left_out) for each in range(size)]
        body.append(Statement(kind, own, draw.choice(list(VARIABLES)), bodies))
    return body


def read_and_set(variable, label):
    before = values()
    VARIABLES[variable].set(label)
    return before


async def read_and_set_later(variable, label):
    await asyncio.sleep(0)
    return read_and_set(variable, label)


# ------------------------------------------------------------ as a program


@program
def as_program(body, seen):
    for statement in body:
        yield from statement_as_program(statement, seen)
        seen[statement.label] = values()


@program
def statement_as_program(statement, seen):
    kind, label, variable, bodies = statement
    parts = [as_program(body, seen) for body in bodies]
    match kind:
        case "set":
            VARIABLES[variable].set(label)
        case "sleep":
            yield from free_sleep(1)
        case "call":
            seen[label, kind] = yield from free_call(read_and_set, variable, label)
        case "async call":
            seen[label, kind] = yield from free_call(read_and_set_later, variable, label)
        case "with":
            yield from within(variable, label, parts[0])
        case "token":
            token = VARIABLES[variable].set(label)
            yield from parts[0]
            VARIABLES[variable].reset(token)
        case "workflow":
            yield from parts[0]
        case "timeout":
            yield from parts[0].timeout(100_000)
        case "retry":
            yield from pure(None).map(lambda _: VARIABLES[variable].set(label)).retry(1)
            yield from parts[0]
        case "cleanup":
            yield from free_sleep(1).ensure(parts[0])
        case "fork":
            fork = yield from parts[0].fork()
            VARIABLES[variable].set(label)
            yield from fork.join()
        case "loser":
            yield from race(free_sleep(1), within(variable, label, never()).ensure(parts[0]))
        case "expired":
            try:
                yield from within(variable, label, never()).timeout(1)
            except Timeout:
                yield from parts[0]
        case "gather":
            yield from gather(parts)
        case "zip":
            yield from zip_(*parts)
        case "traverse" | "one at a time":
            limit = 2 if kind == "traverse" else 1
            yield from traverse(range(3), lambda number: parts[number], concurrency=limit)
        case "stream":
            yield from stream_of(range(3)).traverse(lambda number: parts[number], 2).to_list()


@program
def within(variable, label, body):
    with VARIABLES[variable].set(label):
        yield from body


# ------------------------------------------------------------ as plain asyncio


async def as_coroutine(body, seen):
    for statement in body:
        await statement_as_coroutine(statement, seen)
        seen[statement.label] = values()


async def statement_as_coroutine(statement, seen):
    kind, label, variable, bodies = statement
    parts = [as_coroutine(body, seen) for body in bodies]
    match kind:
        case "set":
            VARIABLES[variable].set(label)
        case "call":
            seen[label, kind] = read_and_set(variable, label)
        case "async call":
            seen[label, kind] = await asyncio.create_task(read_and_set_later(variable, label))
        case "with" | "token":
            with VARIABLES[variable].set(label):
                await parts[0]
        case "workflow" | "timeout" | "cleanup" | "expired":
            await parts[0]
        case "retry":
            VARIABLES[variable].set(label)
            await parts[0]
        case "fork":
            task = asyncio.create_task(parts[0])
            VARIABLES[variable].set(label)
            await task
        case _:
            await asyncio.gather(*parts)


def in_asyncio(body):
    seen = {}
    asyncio.run(as_coroutine(body, seen))
    return seen


def in_a_handler(workflow):
    class Runner(Actor):
        def on_receive(self, message):
            return workflow

    async def body(system):
        return await (await system.spawn(Runner)).ask("go")

    return Live().run(body)


def as_a_run_in_memory(workflow):
    return Live().run(lambda system: system.runs.run(workflow, id="r"))


def with_all_propagated(workflow):
    async def body(_):
        async with ActorSystem(propagate=True) as system:
            return await system.run_free(workflow)

    return Live().run(body)


# For each way to run a workflow, the statements that it does not run in the way of asyncio.
WAYS = {
    live: [],
    simulation: [],
    in_a_handler: [],
    as_a_run_in_memory: [],
    with_all_propagated: [],
    dry: ["call", "async call"],
    durable: ["call", "with", "loser", "expired"],  # each step is a task, and `with` is refused
}


@pytest.mark.search
@pytest.mark.parametrize("interpreter", WAYS)
def test_a_random_workflow_reads_what_plain_asyncio_reads(interpreter):
    for seed in seeds(sample(gate=25, campaign=300)):
        body = random_body(random.Random(seed), "", 3, WAYS[interpreter])
        seen = {}
        interpreter(closed_over(body, seen))
        assert seen == in_asyncio(body), seed


def closed_over(body, seen):
    return pure(None).bind(lambda _: as_program(body, seen))


# ------------------------------------------------------------ directed cases


@program
def report(name):
    TENANT.set(name)
    yield from free_sleep(1)
    return TENANT.get()


@in_every_interpreter
def test_each_branch_has_its_own_variables(interpreter):
    both = traverse(["north", "south"], report).map(lambda names: (names, values()))
    assert interpreter(both) == (["north", "south"], ("nobody", "en"))


@program
def rounding(wait):
    with TENANT.set("north"), decimal.localcontext(prec=3):
        yield from wait
    LANGUAGE.set("de")


def has_no_trace_of_a_workflow():
    return values() == ("nobody", "en") and decimal.getcontext().prec > 3


@pytest.mark.parametrize("wait", [pure(None), free_sleep(1)])
@in_one_of_each
def test_a_run_works_on_a_copy_of_the_context_of_its_caller(world, wait):
    class Caller(Actor):
        async def on_receive(self, message):
            await self.context.run_free(rounding(wait))
            await self.context.system.run_free(rounding(wait))
            return has_no_trace_of_a_workflow()

    async def body(system):
        await system.run_free(rounding(wait))
        assert has_no_trace_of_a_workflow()
        assert await (await system.spawn(Caller)).ask("go")

    world.run(body)


@pytest.mark.parametrize("interpreter", [run_free, dry, step])
def test_a_run_without_a_system_works_on_a_copy_too(interpreter):
    interpreter(rounding(pure(None)))
    assert has_no_trace_of_a_workflow()


@in_one_of_each
def test_a_task_of_an_actor_gives_its_own_variables_to_its_run(world):
    class Caller(Actor):
        async def on_receive(self, message):
            async def work():
                TENANT.set(message)
                return await self.context.run_free(free_sleep(1).map(lambda _: TENANT.get()))

            return await asyncio.create_task(work())

    async def body(system):
        assert await (await system.spawn(Caller)).ask("north") == "north"

    world.run(body)


@pytest.mark.parametrize("concurrency", [None, 2])
@in_one_of_each
def test_a_hook_that_is_a_program_sets_a_variable_for_its_actor(world, concurrency):
    class Keeper(Actor):
        def on_started(self):
            return report("north")

        def on_receive(self, message):
            return gather([free_sleep(1).map(lambda _: TENANT.get())])

    async def body(system):
        options = {} if concurrency is None else {"concurrency": concurrency}
        assert await (await system.spawn(Keeper, **options)).ask("read") == ["north"]

    world.run(body)


def test_the_with_blocks_of_an_abandoned_program_end_in_their_own_contexts():
    endings = []

    @program
    def branch(name):
        try:
            with TENANT.set(name), decimal.localcontext(prec=3):
                yield from never()
        except BaseException as error:
            endings.append((type(error), values()))
            raise

    def abandon():
        stepping = step(gather([branch("north"), branch("south")]))
        decimal.setcontext(decimal.Context(prec=50))
        stepping.close()
        return decimal.getcontext().prec

    assert copy_context().run(abandon) == 50
    assert endings == [(GeneratorExit, ("nobody", "en"))] * 2


def rows():
    with TENANT.set("of the generator"):
        for _ in range(3):
            yield TENANT.get()


@pytest.mark.parametrize("wrap", [iter, lambda items: map(str, items)])
@pytest.mark.parametrize("interpreter", [live, simulation])
def test_a_generator_that_a_stream_advances_has_its_own_variables(interpreter, wrap):
    def with_tenant(row):
        return free_sleep(1).map(lambda _: (row, TENANT.get("nobody")))

    items = stream_of(wrap(rows())).traverse(with_tenant, 2).to_list()
    assert interpreter(items) == [("of the generator", "nobody")] * 3


class Report:
    def __init__(self, endings):
        self._endings = endings

    def __iter__(self):
        with TENANT.set("of the generator"):
            try:
                yield from range(9)
            finally:
                self._endings.append(TENANT.get("nobody"))


@pytest.mark.parametrize("wrap", [iter, lambda report: report], ids=["generator", "iterable"])
@pytest.mark.parametrize("is_kept", [False, True])
def test_a_generator_that_a_stream_leaves_early_ends_in_its_own_context(wrap, is_kept):
    endings = []
    kept = []

    @program
    def first_two():
        items = stream_of(wrap(Report(endings)))
        kept.extend([items] * is_kept)
        return (yield from items.take(2).to_list())

    assert live(first_two()) == [0, 1]
    kept.clear()
    assert endings == ["of the generator"]


@program
def rounds(seen):
    seen = [*seen, TENANT.get("nobody")]
    TENANT.set(f"round {len(seen)}")
    yield from pure(None)
    return seen if len(seen) == 3 else Again(rounds(seen))


def in_a_run_of_a_handler(workflow):
    class Runner(Actor):
        async def on_receive(self, message):
            return await self.context.system.run_free(workflow)

    async def body(system):
        return await (await system.spawn(Runner)).ask("go")

    return Live().run(body)


@pytest.mark.parametrize(
    "interpreter", [live, simulation, dry, run_free, as_a_run_in_memory, in_a_run_of_a_handler]
)
def test_a_round_in_memory_has_the_variables_of_the_round_before_it(interpreter):
    assert interpreter(rounds([])) == ["nobody", "round 1", "round 2"]
    assert has_no_trace_of_a_workflow()


@pytest.mark.parametrize("call", [free_call, free_thread])
def test_a_durable_step_has_the_variables_of_its_branch(call):
    @program
    def load(name):
        TENANT.set(name)
        yield from free_sleep(1)
        return (yield from call(values))

    assert durable(traverse(["north", "south"], load)) == [("north", "en"), ("south", "en")]


def test_a_durable_run_tries_the_except_of_a_parent_in_the_context_of_that_parent():
    def decline():
        raise PermissionError

    @program
    def checkout():
        token = TENANT.set("north")
        try:
            yield from gather([free_call(decline).ensure(free_call(list))])
        except PermissionError:
            TENANT.reset(token)
        return values()

    assert durable(checkout()) == ("nobody", "en")
