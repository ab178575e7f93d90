"""`crash_sweep`: let the process of a durable run die at each transaction, recover, and check.

Each life of the process is a simulated world of its own; the next one takes over only the database
and the time. So nothing of a dead process can go on: its world never makes another step. To close
its coroutines runs their `finally`, which may change the user's fakes, so that waits for the end of
the sweep.

The user's `check` may be what resets these fakes. So each run that ends is checked, and nothing is
run a second time to count or to explain.

Rejected: crashing each actor and task of one world, which misses timers and callbacks.
"""

# The sweep looks into `Durable`, which has no hooks for it.
# ruff: noqa: SLF001
# pyright: reportPrivateUsage=false

from __future__ import annotations

import asyncio
import inspect
import math
import re
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from contextvars import copy_context
from dataclasses import replace
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor._arguments import check_callable, check_type, waiting_time
from effactor.errors import BadToken
from effactor.programs._exits import Died
from effactor.programs._program import Block
from effactor.programs._structure import is_program
from effactor_interpreters.durable.interpreter import Durable
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script import Tape, UniformRandom
from effactor_interpreters.simulation.exploration.explore import Verdict, failure_of
from effactor_interpreters.simulation.reports.explain import SWEEP
from effactor_interpreters.simulation.sandbox.guard import Inside, guarded
from effactor_interpreters.simulation.scenario.arguments import check_count, check_seed
from effactor_interpreters.simulation.scenario.run import run_in
from effactor_interpreters.simulation.world.world import SimulatedWorld

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from effactor.programs._program import Program
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.runtime.virtual.registry import Actors
    from effactor_interpreters.simulation.scenario.simulation import Simulation

_RUN: Final = "run"
_STORED: Final = """
SELECT n, key, CASE kind WHEN 'step' THEN 'the result of the step `' || what || '`'
    WHEN 'start' THEN 'the start of ' || what WHEN 'end' THEN 'the end of the run'
    WHEN 'timer' THEN 'the end of the ' || what ELSE 'the receipt of the ' || what END FROM events
UNION ALL SELECT n, '', 'the ' || what FROM inbox
UNION ALL SELECT version, '', 'the state of the actor ' || name FROM actors
"""


class _Crash(BaseException):
    """Ends the simulation of a life, and nothing inside of it."""


@final
class _Life(SimulatedWorld):
    """One process. Crash 1 is before its first transaction, 2 is after it; 0 never comes."""

    def __init__(self, plan: Any, crash: int, dead: _Life | None = None, downtime: int = 0) -> None:
        seed = plan.seed + (dead.crash if dead else 0)  # a new process draws other numbers
        super().__init__(
            Tape(UniformRandom(str(seed))), seed, Conditions(jitter=0, max_delay=0), 100
        )
        self.plan, self.crash, self.points = plan, crash, 0
        self.disk: Any = dead.disk if dead else self.database("sim.db")
        self.databases["sim.db"], self.disk.transact = self.disk, self._transact
        self.disk.disown()
        self.nanoseconds, self.records = (dead.nanoseconds, dead.records) if dead else (0, [])
        self.begins = self.clock() + downtime
        self.died = self.loop().create_future()  # with words for where
        self.unstored: dict[str, str] = {}  # the steps that it has begun, by key
        self.dues: list[float] | None = None  # of the timers with which it has resumed the run
        self.durable: Any = None
        self.has_ended = False

    def live(self, sim: Simulation) -> None:
        """Run until the check has passed, or until the crash."""
        durable = Durable(sim.system, "sim.db", self.plan.programs, **self.plan.options)
        durable._programs.call_of(SWEEP, self.plan.program, "")
        self.durable, performer = durable, durable._parts.performer

        def perform(key: str, operation: Any, real: Any = performer.perform) -> Any:
            self.unstored[key] = (
                operation.describe() if hasattr(operation, "describe") else repr(operation)
            )
            return real(key, operation)

        vars(performer).update(perform=perform)
        sim.run_coroutine(self._work(sim.system), until=self.died)
        if self.died.done():
            self.parked = self.loop().unfinished()  # or the garbage collector would close them
            raise _Crash

    async def _work(self, system: ActorSystem) -> None:
        plan = self.plan
        await self._send_signals(until=self.begins)
        await asyncio.sleep(self.begins - self.clock())
        await _called(system, plan.on_start, system)
        async with self.durable:
            await self.durable.start(plan.program, id=_RUN)
            self.sending = asyncio.create_task(self._send_signals(until=math.inf))
            outcome = await self.durable._exit_of(plan.program, _RUN)
            self.has_ended = True
            if plan.check is None and isinstance(outcome, Died):
                raise outcome.defect
            given = {
                name: system if name == "system" else each
                for name, each in zip(plan.takes, (outcome, system), strict=False)
            }
            answer = await _called(system, plan.check, *given.values())
            if answer is not None and not answer:
                raise AssertionError(
                    f"check returned {answer!r}, after the run had ended with {outcome!r}"
                )

    async def _send_signals(self, until: float) -> None:
        """Send those that are not stored yet, as a client does that tries until it succeeds."""
        [(sent,)] = await self.durable._journal.read("SELECT total(seq) FROM sqlite_sequence")
        for name, value, after in self.plan.signals[int(sent) :]:
            if after >= until:
                break
            await asyncio.sleep(after - self.clock())
            with suppress(LookupError):  # the run has ended
                await self.durable.signal(_RUN, name, value)

    async def _transact(self, function: Callable[[Any], Any], *, writes: bool = True) -> Any:
        await asyncio.sleep(0)
        if writes and not self.has_ended:
            machine = getattr(self.durable._drivers.get(_RUN), "machine", None)
            if self.dues is None and machine is not None:
                self.dues = [due - self.now().timestamp() for due in machine.dues()]
            self.points += 2
            if 0 < self.crash <= self.points:
                with suppress(_Crash):
                    self.disk.apply(lambda db: self._die(function, db))
                await asyncio.Future()
        result = self.disk.apply(function)
        await asyncio.sleep(0)
        return result

    def _die(self, function: Callable[[Any], Any], db: Any) -> None:
        """Apply the last transaction to see what it stores; roll it back if the crash is first."""
        before, is_after = db.execute(_STORED).fetchall(), self.crash == self.points
        function(db)
        after = db.execute(_STORED).fetchall()
        new = " and ".join(row[2] for row in after if row not in set(before)) or "its status"
        stored = {row[1] for row in (after if is_after else before)}
        self.unstored = {
            key: it for key, it in self.unstored.items() if key.split("/", 2)[2] not in stored
        }
        self.died.set_result(f"{'after' if is_after else 'before'} it stored {new}")
        self.note("crash", "/process", "/process", None)
        if not is_after:
            raise _Crash

    @override
    def end(self) -> None:
        if not self.died.done():
            super().end()

    def close(self) -> None:
        """Close the coroutines of a process that has died."""
        with Inside(self):
            super().end()


async def _called(system: ActorSystem, function: Any, *arguments: object) -> Any:
    answer = function and function(*arguments)
    if is_program(answer):
        return await system.run_free(answer)
    return await answer if inspect.isawaitable(answer) else answer


def crash_sweep(
    program: Program[Any, Any, Any],
    check: Callable[..., object] | None = None,
    *,
    actors: Actors = (),
    programs: Iterable[Callable[..., Program[Any, Any, Any]]] = (),
    handlers: Mapping[type[Any], Callable[[Any], Any]] | None = None,
    shared: Mapping[str, object] | None = None,
    signals: Mapping[str, object] | Iterable[tuple[str, object] | tuple[str, object, float]] = (),
    setup: Callable[[], object] | None = None,
    on_start: Callable[[ActorSystem], object] | None = None,
    max_downtime: float = math.inf,
    seed: int = 0,
    max_steps: int = 50_000,
    token: str | None = None,
) -> Verdict:
    """Crash a durable program before and after each transaction, recover, and check the result.

    The program runs in the simulator, on the real `Durable` and its SQL: first without a crash,
    then once for each crash. The dead process does nothing more, and runs no `finally`, finaliser
    or `on_stopped`. A new process resumes the run at once. If the run waits for a sleep or a
    timeout, the crash is also tried with a downtime that lets the first of them pass, and one that
    lets all pass. So the outcome may differ from that of a run without a crash: check an invariant.

    In a test, write `verdict = crash_sweep(...)` and `assert verdict.ok, str(verdict)`.

    Args:
        program: A call of a function with `@program`, such as `checkout("ada")`.
        check: A function with `def`, `async def` or `@program`, which is called after each run. It
            may take the run's `Exit`, and as a second argument, or by the name `system`, the live
            `ActorSystem`. It fails by raising, or by returning a false value other than None.
            Without it, the run must end without a defect. A stuck or endless run always fails.
        actors: The virtual actors, as for `Durable`.
        programs: Further functions with `@program`, for `Again`.
        handlers: As for `Durable`.
        shared: As for `Durable`. These objects survive the crash.
        signals: The signals for the run, each stored once and in order: `{"approved": 500}`, or
            `[("approved", 500, 60)]` to send one 60 seconds after the start.
        setup: Is called before each run, but not at the restart. It resets the fakes of the outside
            world, which survive the crash, as `setup=charges.clear` does.
        on_start: Is called with the system of each process, before the run starts or resumes. It
            may be async, and spawns plain actors.
        max_downtime: The longest downtime to try, in seconds; with 0 each restart is immediate.
        seed: Chooses the order of concurrent steps, and random numbers.
        max_steps: Number of simulated events after which a process counts as a livelock.
        token: `Failure.token` of a sweep: only this crash is tried, with its seed and downtime.

    Returns:
        The result, with the first failure if there is one. `runs` counts the calls of *check*.

    Raises:
        BadToken: If *token* is not from a sweep, or the run ends before its crash.
    """
    for name, function in {"check": check, "setup": setup, "on_start": on_start}.items():
        check_callable(SWEEP, name, function, "a function", optional=True)
    check_type(SWEEP, "programs", programs, list | tuple | set, "a list of functions with @program")
    check_seed(SWEEP, seed)
    check_count(SWEEP, "max_steps", max_steps)
    waiting_time(SWEEP, max_downtime, "max_downtime")
    todo = [(0, 0)]  # crashes with their downtimes; the last one is next
    if token is not None:
        if not (found := re.fullmatch(r"crash-(\d+)-down-(\d+)-seed-(\d+)", str(token))):
            raise BadToken(token, "it is not the token of a crash sweep")
        todo, seed = [(int(found[1]), int(found[2]))], int(found[3])
    own = (
        [SimpleNamespace(__effactor_program__=program.function)]
        if isinstance(program, Block)
        else []
    )
    plan = SimpleNamespace(program=program, programs=[*own, *programs], seed=seed, check=check)
    plan.options = {"actors": actors, "handlers": handlers, "shared": shared}
    plan.on_start, plan.takes, plan.signals = on_start, _parameters(check), _signals(signals)
    runs = 0
    with guarded(), ExitStack() as dead:
        while todo:
            (crash, downtime), runs = todo.pop(), runs + 1
            if setup is not None:
                setup()
            first = last = _Life(plan, crash)
            run = copy_context().run(run_in, first, first.live, max_steps)
            if first.died.done():
                dead.callback(first.close)
                last = _Life(plan, 0, first, downtime)
                run = copy_context().run(run_in, last, last.live, max_steps)
            if run.error is not None:
                if first.durable is None:  # it has refused an argument
                    raise run.error
                name = f"crash-{crash}-down-{downtime}-seed-{seed}"
                failure = replace(
                    failure_of(run, program),
                    token=name,
                    deviations=_story(first, last, downtime),
                    steps=(),
                    schedule=runs,
                    strategy=SWEEP,
                    seed=seed,
                )
                return Verdict(False, runs, False, failure, None, strategy=SWEEP, seed=seed)
            if token is None and not crash:
                todo = [(each, 0) for each in range(first.points, 0, -1)]
            elif token is None and not downtime and last.dues:
                longer = {int(max(due, 0)) + 1 for due in (min(last.dues), max(last.dues))}
                todo += [(crash, each) for each in sorted(longer)[::-1] if each <= max_downtime]
    return Verdict(True, runs, token is None, None, None, strategy=SWEEP, seed=seed)


def _parameters(check: Any) -> list[str]:
    """Name the arguments that *check* needs."""
    parameters = inspect.signature(check).parameters.values() if check else ()
    names = [
        it.name for it in parameters if it.default is it.empty and it.kind <= it.VAR_POSITIONAL
    ]
    if names[2:]:
        raise TypeError(f"{SWEEP}: check must take at most the exit and the system, got {names}")
    return names


def _signals(given: Any) -> list[Any]:
    """Return name, value and time of each signal."""
    expected = '{"approved": 500}, or [("approved", 500, 60)] with the seconds after the start'
    signals: list[Any] = []
    for each in given.items() if isinstance(given, Mapping) else given:
        match each:
            case (str(), _) | (str(), _, int() | float()):
                signals.append((*each, 0)[:3])
            case _:
                raise TypeError(f"{SWEEP}: signals must be like {expected}, got {given!r}")
    return signals


def _story(first: _Life, last: _Life, downtime: int) -> tuple[str, ...]:
    """Say which crash it was, and which steps ran twice."""
    if first is last:
        return ("it fails without a crash",)
    lines = [f"the process died {first.died.result()}", f"it was down for {downtime:,} s"]
    for key, step in first.unstored.items():
        if step in last.unstored.values():
            how = (
                "with the same step_key()"
                if key in last.unstored
                else "as a new step with a new key"
            )
            lines.append(f"the step `{step}` ran twice: before the crash, and again {how}")
    return tuple(lines)
