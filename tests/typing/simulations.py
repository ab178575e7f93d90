"""What a simulation answers: the scenario's own type, in whichever way it is written."""

import math
from functools import partial
from typing import Any, assert_type

from vocabulary import Counter, Get, Inc, Reserve, counter, shop

from effactor import ActorRef, Effect, Program, free_ask, perform, pure
from effactor.interpreters import SimulatedRun, Simulation, Verdict, explore, replay, simulate
from effactor.programs import Exit


class Draw(Effect[int]):
    pass


count = free_ask(counter, Get())
draw = perform(Draw())


def scenario(sim: Simulation) -> int:
    one = sim.spawn(Counter, "counter")
    assert_type(one, ActorRef[Inc | Get])
    assert_type(sim.spawn(lambda: Counter(3)), ActorRef[Inc | Get])
    assert_type(sim.run(free_ask(one, Get())), int)
    assert_type(sim.run_all([free_ask(one, Get()), free_ask(one, Get())]), list[int])
    assert_type(sim.run(free_ask(shop, Reserve("tea")).attempt()).value_or(0), int)
    assert_type(sim.actor(one), Any)
    sim.spawn(3)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    sim.run(draw)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    return 1


async def in_steps(sim: Simulation) -> str:
    one = await sim.system.spawn(Counter)
    assert_type(await sim.system.run_free(free_ask(one, Get())), int)
    return "done"


async def without_actors() -> str:
    return "done"


async def loads(rows: int, sim: Simulation) -> int:
    return rows


def silent(sim: Simulation) -> None:
    sim.always(lambda: True)


assert_type(simulate(count), SimulatedRun[int])
assert_type(simulate(pure("a"), seed=1, max_delay=math.inf), SimulatedRun[str])
assert_type(simulate(scenario), SimulatedRun[int])
assert_type(simulate(in_steps, 2), SimulatedRun[str])
assert_type(simulate(silent), SimulatedRun[None])
assert_type(simulate(without_actors), SimulatedRun[str])
assert_type(simulate(partial(loads, rows=3)), SimulatedRun[int])
assert_type(simulate(scenario).value, int)
assert_type(simulate(count).outcome, Exit[int, Any])
assert_type(simulate(lambda sim: sim.run(count)), SimulatedRun[int])

assert_type(replay(count, "ef6:"), SimulatedRun[int])
assert_type(replay(scenario, "ef6:"), SimulatedRun[int])
assert_type(replay(in_steps, "ef6:"), SimulatedRun[str])
assert_type(replay(without_actors, "ef6:"), SimulatedRun[str])

assert_type(explore(count), Verdict)
assert_type(explore(scenario, schedules=10, max_delay=0), Verdict)
assert_type(explore(in_steps), Verdict)
assert_type(explore(without_actors), Verdict)
explore(loads)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
explore(draw)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
simulate(draw)  # type: ignore[arg-type]  # pyright: ignore[reportCallIssue, reportArgumentType]
simulate(count, time="real")  # type: ignore[call-overload]  # pyright: ignore[reportCallIssue]


def unfinished(sim: Simulation) -> Program[int]:
    return pure(1)


# A scenario runs its programs itself; the one it returns is only a value.
assert_type(simulate(unfinished), SimulatedRun[Program[int]])
