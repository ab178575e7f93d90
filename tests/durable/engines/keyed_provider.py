"""A provider that records each call with its key, and ways to run its workflows on each engine."""

from collections.abc import AsyncGenerator, Callable, Coroutine
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import wraps
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, Final

from durable.every_engine import ENGINES, on_engines
from lives import Engine, ticking
from waiting import eventually

from effactor import ActorSystem, Do, Program, free_call, program
from effactor.programs import step_attempt, step_key

if TYPE_CHECKING:
    from effactor.durable import Durable, RunStatus


type EngineTest = Callable[[Engine], Coroutine[Any, Any, None]]


@dataclass
class Provider:
    """*outages* has how often each call raises after its effect."""

    calls: list[str] = field(default_factory=list[str])
    keys: list[str] = field(default_factory=list[str])
    attempts: list[int] = field(default_factory=list[int])
    outages: dict[str, int] = field(default_factory=dict[str, int])
    may_end: bool = False
    is_fixed: bool = False

    def count_keys(self) -> int:
        return len(set(self.keys))


provider = Provider()


def reset(**outages: int) -> None:
    Provider.__init__(provider, outages=outages)


def act(what: str, *_ignored: object) -> str:
    provider.calls.append(what)
    provider.keys.append(step_key())
    provider.attempts.append(step_attempt())
    if provider.outages.get(what):
        provider.outages[what] -= 1
        raise ConnectionError(what)
    return what


async def act_async(what: str) -> str:
    return act(what)


def step(what: str) -> Program[str]:
    return free_call(act, what)


def on(*kinds: str) -> Callable[[EngineTest], Any]:
    def decorate(test: EngineTest) -> Any:
        @wraps(test)
        async def fresh(engine: Engine) -> None:
            reset()
            await test(engine)

        return on_engines(*kinds)(fresh)

    return decorate


on_each_engine: Final = on(*ENGINES)
also_under_run_free: Final = on("run_free", *ENGINES)


@dataclass
class Runner:
    """Runs named programs as durable runs, or else with `run_free`."""

    system: ActorSystem | None
    durable: Durable | None
    main: Any

    async def run(self, name: str) -> Any:
        if self.durable is not None:
            return await ticking(self.durable.run(self.main(name), id=name))
        assert self.system is not None
        return await self.system.run_free(self.main(name))


def named(bodies: dict[str, Program[Any, Any]]) -> Any:
    @program
    def main(name: str) -> Do[Any, Any]:
        return (yield from bodies[name])

    return main


@asynccontextmanager
async def runner_of(engine: Engine, bodies: dict[str, Program[Any, Any]]) -> AsyncGenerator[Runner]:
    main = named(bodies)
    if engine.where is None:
        with TemporaryDirectory() as folder:
            async with ActorSystem(store=f"{folder}/shop.db") as system:
                yield Runner(system, None, main)
    else:
        async with engine.process(main) as durable:
            yield Runner(None, durable, main)


async def stuck(durable: Durable, run: str) -> RunStatus:
    async def state() -> str:
        return (await durable.status(run)).state

    await eventually(state, "stuck")
    return await durable.status(run)
