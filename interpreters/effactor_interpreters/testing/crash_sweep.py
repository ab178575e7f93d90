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
# ruff: noqa: SLF001, FBT003
# pyright: reportPrivateUsage=false

from __future__ import annotations

import asyncio
import inspect
import math
import re
import sys
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from contextvars import copy_context
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final, cast

from typing_extensions import override

from effactor._arguments import check_callable, check_type, waiting_time
from effactor._quoting import quoted
from effactor.errors import BadToken, Unencodable
from effactor.programs._exits import Died
from effactor.programs._names import shown
from effactor.programs._program import Block, Program
from effactor.programs._structure import is_program
from effactor.traces._trace import Trace
from effactor_interpreters.durable.interpreter import Durable
from effactor_interpreters.durable.travel import Travel
from effactor_interpreters.fibers.stepping import _Stepper
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script import Tape, UniformRandom
from effactor_interpreters.simulation.exploration.explore import Failure, Verdict
from effactor_interpreters.simulation.reports.explain import SWEEP
from effactor_interpreters.simulation.sandbox.guard import Inside, guarded
from effactor_interpreters.simulation.sandbox.patches import Patches
from effactor_interpreters.simulation.scenario.arguments import check_count, check_seed
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Run, run_in
from effactor_interpreters.simulation.world.world import SimulatedWorld

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.runtime.virtual.registry import Actors

_RUN: Final = "sweep"
_ON_TIME: Final = Conditions(jitter=0, max_delay=0)
# Rows that differ from each other, with the key of a step, and words for the user.
_STORED: Final = """SELECT n, key, CASE kind WHEN 'step' THEN 'result of the step `' || what || '`'
    WHEN 'start' THEN 'start of the run' WHEN 'end' THEN 'end of the run' ELSE what END FROM events
    UNION ALL SELECT n, '', 'sending of the ' || what FROM inbox
    UNION ALL SELECT version, '', 'state of the actor ' || name FROM actors"""


class _Crash(BaseException):
    """Ends the simulation of a life; the code that runs in it never sees this."""


class _Verdict(Verdict):
    @override
    def __str__(self) -> str:
        return "\n".join([super().__str__(), *(f"not on Temporal: {it}" for it in self.left_out)])

    __repr__ = __str__  # of `assert verdict.ok`, pytest shows its beginning and its end


class _Life(SimulatedWorld):
    """One process. Crash 1 is before its first transaction, 2 is after it; 0 never comes."""

    durable: Any = None  # once it has accepted the arguments
    is_checked = False
    ending = ""
    transactions = 0

    def __init__(self, seed: int, crash: int, dead: _Life | None = None, downtime: int = 0) -> None:
        super().__init__(Tape(UniformRandom(str(seed))), seed, _ON_TIME, max_refuels=100)
        if dead is not None:
            self.databases, self.records = dead.databases, dead.records
            # A restart takes some time, or a program that reads the clock itself would pass.
            self.nanoseconds = dead.nanoseconds + downtime * 10**9 + 10**6
        self.crash, self.died = crash, self.loop().create_future()  # its result says where
        self.steps_begun: dict[str, str] = {}  # by key; after its death only those not stored
        self.timers_left: list[float] | None = None  # in seconds, when it has resumed the run
        self.disk: Any = self.database("sim.db")
        vars(self.disk)["transact"] = self._transact
        self.disk.disown()

    def run(self, work: Callable[[_Life, ActorSystem], Any], max_steps: int) -> Run[Any]:
        """Simulate until the end of *work*, or until the crash."""

        def scenario(sim: Any) -> None:
            sim.run_coroutine(work(self, sim.system), until=self.died)
            if self.died.done():
                raise _Crash

        return copy_context().run(run_in, self, scenario, max_steps)

    def watch(self, durable: Durable, local: dict[str, Unencodable]) -> None:
        """Record the steps that *durable* begins, and in *local* those that cannot travel."""
        travel = Travel(durable._programs)

        def perform(
            key: str, step: Any, trace: Any, real: Any = durable._parts.performer.perform
        ) -> Any:
            text = self.steps_begun[key.split("/", 2)[2]] = shown(step)
            self.note("io", "/run", "/run", text)
            try:
                travel.dumps(step)
            except Unencodable as error:
                local.setdefault(error.reason, Unencodable(text, error.reason))
            return real(key, step, trace)

        self.durable, vars(durable._parts.performer)["perform"] = durable, perform

    def _machine(self) -> Any:
        return self.durable and getattr(self.durable._drivers.get(_RUN), "machine", None)

    async def _transact(self, function: Callable[[Any], Any], *, writes: bool = True) -> Any:
        # A step of its own takes long: only if others can come first, or to notice an endless loop.
        if self.wake_ups.ready or self.died.done() or not self.transactions % 100:
            await asyncio.sleep(0)
        if writes and not self.is_checked:
            if self.timers_left is None and (machine := self._machine()) is not None:
                self.timers_left = [due - self.now().timestamp() for due in machine.dues()]
            self.transactions, self.steps = self.transactions + 1, self.steps + 1
            if 0 < self.crash <= 2 * self.transactions:
                with suppress(_Crash):
                    self.disk.apply(partial(self._die, function))
                await asyncio.Future()
        return self.disk.apply(function)

    def _die(self, function: Callable[[Any], Any], db: Any) -> None:
        """Apply the last transaction to see what it stores; roll it back if the crash is first."""
        before, is_before = set(db.execute(_STORED)), self.crash % 2
        function(db)
        after = db.execute(_STORED).fetchall()
        for _, key, _ in before if is_before else after:
            self.steps_begun.pop(key, None)
        new = " and the ".join(row[2] for row in after if row not in before) or "status of the run"
        self.died.set_result(f"{'before' if is_before else 'after'} it stored the {new}")
        self.note("crash", "/run", "/run", None)
        self.parked = self.loop().unfinished()  # or the garbage collector would close them
        if is_before:
            raise _Crash

    @override
    def end(self) -> None:
        machine = self._machine()
        self.waits: list[str] = machine.waits() if machine is not None else []
        if not self.died.done():
            super().end()

    def close(self) -> None:
        """Close the coroutines of a process that has died."""
        # Clean-up that needs its task or its context, as that of anyio does, fails here.
        hook = sys.unraisablehook
        sys.unraisablehook = lambda _: None
        try:
            with Inside(self):
                super().end()
        finally:
            sys.unraisablehook = hook


def crash_sweep(
    program: Program[Any, Any, Any],
    check: Callable[..., object] | Program[Any, Any, Any] | None = None,
    *,
    actors: Actors = (),
    programs: Sequence[Callable[..., Program[Any, Any, Any]]] = (),
    handlers: Mapping[type[Any], Callable[[Any], Any]] | None = None,
    shared: Mapping[str, object] | None = None,
    signals: Mapping[str, object] | Sequence[tuple[str, object]] = (),
    setup: Callable[[], object] | None = None,
    on_start: Callable[[ActorSystem], object] | None = None,
    max_downtime: float = math.inf,
    temporal: bool = False,
    seed: int = 0,
    max_steps: int = MAX_STEPS,
    token: str | None = None,
) -> Verdict:
    """Crash a durable program before and after each transaction, recover, and check the result.

    The program runs in the simulator, on the real `Durable` and its SQL: first without a crash,
    then once for each crash. The dead process does nothing more, and runs no `finally`, finaliser
    or `on_stopped`. A new process resumes the run 1 ms later. If the run waits for a sleep or a
    timeout, the crash is also tried with a downtime that lets the first of them pass, and one that
    lets all pass. So the outcome may differ from that of a run without a crash: check an invariant.

    Python closes the coroutines of the dead processes when the sweep has ended, after all checks.

    In a test, write `verdict = crash_sweep(...)` and `assert verdict.ok, str(verdict)`.

    Args:
        program: A call of a function with `@program`, such as `checkout("ada")`.
        check: A function with `def`, `async def` or `@program`, which is called after each run; or
            a program. It may take the run's `Exit`, such as `Succeeded(5)`, and as a second
            argument, or by the name `system`, the live `ActorSystem`. It fails by raising, or by
            returning a false value other than None. Without it, the run must end without a defect;
            a failure such as `Timeout` passes. A stuck or endless run always fails.
        actors: The virtual actors, as for `Durable`.
        programs: Further functions with `@program`, for `Again`.
        handlers: As for `Durable`.
        shared: As for `Durable`. These objects survive the crash.
        signals: Names and values, as `{"approved": 500}` or a list of pairs. Each is stored once,
            in order, as soon as the run has started; if a crash comes first, after the restart.
        setup: Is called before each run, but not at the restart. It resets the fakes of the outside
            world, which survive the crash, as `setup=charges.clear` does.
        on_start: Is called with the system of each process, before the run starts or resumes. It
            may be async, and spawns plain actors.
        max_downtime: The longest downtime to try, in seconds; with 0 each restart is immediate.
        temporal: Whether the sweep fails for a step that cannot travel to a worker of Temporal,
            such as the call of a lambda. Otherwise the verdict only names it, in `left_out`.
        seed: Chooses the order of concurrent steps, and random numbers.
        max_steps: Number of simulated events after which a process counts as a livelock.
        token: `Failure.token` of a sweep: only this crash is tried, with its seed and downtime.

    Returns:
        The result, with the first failure if there is one. It has no page for `Failure.html`.

    Raises:
        BadToken: If *token* is not from a sweep, or the run ends before its crash.
    """
    checker: Any = (lambda: check) if is_program(check) else check
    for name, function in {"check": checker, "setup": setup, "on_start": on_start}.items():
        check_callable(SWEEP, name, function, "a function", optional=True)
    check_type(SWEEP, "programs", programs, list | tuple, "a list of functions with @program")
    check_seed(SWEEP, seed)
    check_count(SWEEP, "max_steps", max_steps)
    waiting_time(SWEEP, max_downtime, "max_downtime")
    todo: list[tuple[int, int]] = [(0, 0)]  # crashes and downtimes; the last one is next
    if token is not None:
        if not (found := re.fullmatch(r"crash-(\d+)-down-(\d+)-seed-(\d+)", str(token))):
            raise BadToken(token, "it is not the token of a crash sweep")
        todo, seed = [(int(found[1]), int(found[2]))], int(found[3])
    check_type(SWEEP, "signals", signals, Mapping | list | tuple, "a dict, or a list of pairs")
    pairs: list[Any] = list(signals.items() if isinstance(signals, Mapping) else signals)
    if not all(type(each) is tuple and len(each) == 2 for each in pairs):  # noqa: PLR2004
        raise TypeError(f"{SWEEP}: signals must be a dict, or a list of pairs, got {signals!r}")
    known: list[Any] = list(programs)
    local: dict[str, Unencodable] = {}
    if issubclass(type(program), Block):  # the call knows the body of its function
        known.append(SimpleNamespace(__effactor_program__=cast("Any", program).function))

    async def work(life: _Life, system: ActorSystem) -> None:
        if life is first:
            await _call(setup, system, system)
        durable = Durable(system, "sim.db", known, actors=actors, handlers=handlers, shared=shared)
        durable._programs.call_of(SWEEP, program, "")
        life.watch(durable, local)
        await _call(on_start, system, system)
        [(sent,)] = await durable._journal.read("SELECT coalesce(max(seq), 0) FROM sqlite_sequence")
        async with durable:
            for name, value in pairs[sent:]:
                await durable.start(program, id=_RUN)
                with suppress(LookupError):  # the run has ended
                    await durable.signal(_RUN, name, value)
            outcome = await durable._exit_of(program, _RUN)
            life.is_checked, life.ending = True, f"the run ended with {quoted(outcome)}"
            if temporal and local:
                raise next(iter(local.values()))
            if check is None and isinstance(outcome, Died):
                raise outcome.defect
            if not (answer := await _call(checker, outcome, system)) and answer is not None:
                raise AssertionError(f"check returned {answer!r}; the run ended with {outcome!r}")

    runs = 0
    with guarded(), ExitStack() as dead:
        dead.callback((patches := Patches()).undo)
        patches.put_inside(_Stepper, "out_of_fuel", _out_of_fuel)
        while todo:
            (crash, downtime), runs = todo.pop(), runs + 1
            first = last = _Life(seed, crash)
            run = first.run(work, max_steps)
            if first.died.done():
                dead.callback(first.close)
                last = _Life(seed + crash, 0, first, downtime)  # it draws other random numbers
                run = last.run(work, max_steps)
            elif token is not None and crash and run.error is None:
                raise BadToken(token, "the run ends before this crash; sweep again without a token")
            if run.error is not None:
                if first.durable is None:
                    raise run.error
                trace = Trace(tuple(each for each in run.trace if each.source == "/run"))
                token = f"crash-{crash}-down-{downtime}-seed-{seed}"
                story = _story(first, last, downtime)
                failure = Failure(run.error, token, story, trace, schedule=runs, strategy=SWEEP)
                return _Verdict(False, runs, False, failure, None, strategy=SWEEP, seed=seed)
            if token is None and not crash:
                todo = [(each, 0) for each in range(2 * first.transactions, 0, -1)]
            elif token is None and not downtime and (left := last.timers_left):
                longer = sorted({int(max(0, round(it, 2))) + 1 for it in (min(left), max(left))})
                todo += [(crash, each) for each in longer[::-1] if each <= max_downtime]
    verdict = _Verdict(True, runs, token is None, None, None, strategy=SWEEP, seed=seed)
    return replace(verdict, left_out=tuple(map(str, local.values())))


def _out_of_fuel(world: SimulatedWorld, stepper: _Stepper, fiber: Any) -> bool:
    """Raise `Livelock` in a program that loops without a step."""
    world.refuel("/run")
    return super(_Stepper, stepper).out_of_fuel(fiber)


async def _call(function: Any, first: object, system: ActorSystem) -> Any:
    """Call a function of the user with the arguments that it needs, and wait for its answer."""
    given: Any = ()
    with suppress(TypeError, ValueError):  # None, or a builtin such as `dict.clear`
        given = inspect.signature(function).parameters.values()
    needed = [it for it in given if it.default is it.empty or it.name == "system"]
    names, rest = [it.name for it in needed if it.kind <= it.VAR_POSITIONAL], [system, first]
    named = {it.name: system for it in needed if (it.name, it.kind) == ("system", it.KEYWORD_ONLY)}
    arguments = [system if it == "system" else rest.pop() for it in names[:2]]
    answer = function and function(*arguments, **named)
    if inspect.isgenerator(answer) or inspect.isasyncgen(answer):
        raise TypeError(f"{SWEEP}: {answer.__name__} is a generator, and has not run; add @program")
    answer = system.run_free(answer) if is_program(answer) else answer
    return await answer if inspect.isawaitable(answer) else answer


def _story(first: _Life, last: _Life, downtime: int) -> tuple[str, ...]:
    """Say which crash it was, which steps ran twice, and what a run that hangs waits for."""
    lines = ["it fails without a crash", *filter(None, [last.ending])]
    if first is not last:
        lines = [f"the process died {first.died.result()}, and was down for {downtime:,} s"]
        if first.crash == 1:  # nothing had happened, so the run is as the one without a crash
            lines.append("if the check sees the effects of an earlier run, reset them with setup=")
        for key, step in first.steps_begun.items():
            if step in last.steps_begun.values():
                how = "the same" if key in last.steps_begun else "a new"
                lines.append(f"the step `{step}` ran twice, the second time with {how} step_key()")
    return (*lines, *(f"the run waits for {each}" for each in last.waits))
