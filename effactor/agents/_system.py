"""`AgentSystem`: run agents and flows in an actor system, and find agents by their cards."""

from collections.abc import Awaitable, Callable, Sequence
from inspect import isawaitable
from itertools import count
from typing import Any, Protocol, Self, TypeAlias, TypedDict, Unpack, override
from weakref import WeakKeyDictionary, WeakValueDictionary

from effactor._internal.arguments import Duration, check_type, seconds
from effactor._internal.arguments import count as a_count
from effactor.actors._actor import Actor
from effactor.actors._checks import check_spawn
from effactor.actors._ref import ActorRef
from effactor.actors._spawn_options import SpawnOptions
from effactor.actors._supervision import ShutdownMode, When
from effactor.actors._task import Assignment, Task
from effactor.agents._agent import AgentActor, AgentCard, check_agent, not_a_flow
from effactor.agents._run import AgentRun
from effactor.programs._program import Program
from effactor.programs._structure import require_function
from effactor_interpreters.runtime.interface.services import Services
from effactor_interpreters.runtime.system.actor_system import ActorSystem

Catalogue: TypeAlias = list[tuple[ActorRef[Any], AgentCard]]  # noqa: UP040
"""Running agents, each with its card."""


class RunOptions(TypedDict, total=False):
    """The options of `AgentSystem.run`."""

    timeout: Duration | None
    credits: int


class _Runs:
    """The agent runs of one `ActorSystem`, shared by all `AgentSystem` objects that use it."""

    def __init__(self) -> None:
        self.by_id: WeakValueDictionary[str, AgentRun[Any]] = WeakValueDictionary()
        self.numbers = count(1)


_RUNS: WeakKeyDictionary[ActorSystem, _Runs] = WeakKeyDictionary()


class FlowLike[In, Out](Protocol):
    """The part of `Flow` that this module needs.

    We cannot import `Flow`, because the flow package imports this package.
    """

    def to_program(self, input: In, /) -> Program[Out, Exception]:  # noqa: A002 - as in `run`
        """Convert the flow to a program."""
        ...


def _check_flow(where: str, flow: object) -> None:
    if isinstance(flow, type) or not hasattr(flow, "to_program"):
        raise not_a_flow(where, "flow", flow)


class FlowAgent[In, Out](AgentActor[In, Out]):
    """An agent that runs a whole flow as one task. The flow's agents run as its subtasks."""

    def __init__(self, flow: FlowLike[In, Out]) -> None:
        self.flow: FlowLike[In, Out] = flow

    @override
    def execute(self, input: In, /) -> Program[Out, Exception]:
        return self.flow.to_program(input)


class AgentSystem:
    """Runs agents in an actor system.

    With `async with AgentSystem() as system`, the actor system stops at the end of the block.
    Otherwise, call `await system.shutdown()`.

    Attributes:
        actor_system: The actor system.
    """

    def __init__(self, actor_system: ActorSystem | None = None) -> None:
        """Create the system.

        Args:
            actor_system: The actor system of the agents; None creates a new one.
        """
        kind, hint = ActorSystem | None, '; write AgentSystem(ActorSystem("name"))'
        check_type("AgentSystem", "actor_system", actor_system, kind, "an ActorSystem", hint)
        self.actor_system: ActorSystem = ActorSystem() if actor_system is None else actor_system
        self._services = Services(self.actor_system)
        runs = _RUNS.setdefault(self.actor_system, _Runs())
        self._runs, self._numbers = runs.by_id, runs.numbers

    @property
    def name(self) -> str:
        """The actor system's name."""
        return self.actor_system.name

    # ------------------------------------------------------------ running agents and flows

    def run[In, Out](
        self,
        agent: Callable[[], Actor[Assignment[In, Out]]],
        input: In,  # noqa: A002 - named like `Task.input`
        run_id: str | None = None,
        *,
        timeout: Duration | None = None,
        credits: int = 256,  # noqa: A002 - the usual term in flow control
    ) -> AgentRun[Out]:
        """Start a new agent for one task, and follow its events.

        `async for event in system.run(Summary, text)` yields the events, and `await` returns the
        result. The agent stops at the end of the run.

        Args:
            agent: The agent's class, or a function without arguments that returns an agent.
            input: The input of the task.
            run_id: Name of the run, by which other code can `abort` it; None creates a name.
            timeout: Time limit for the whole run, in seconds.
            credits: Number of events that the run may be ahead of its reader.

        Returns:
            The run. It starts when it is iterated or awaited.

        Raises:
            ValueError: If another run with this id has not ended.
            TypeError: If *agent* does not return an agent.
        """
        check_spawn("run", agent, run_id, "agent", "run_id")
        check_agent("run", agent)
        timeout = seconds("run", "timeout", timeout)
        if run_id is not None and run_id in self._runs:
            what = f"run_id {run_id!r} belongs to another run that has not ended"
            raise ValueError(f"run: {what}; leave out run_id")
        name = self._free_name() if run_id is None else run_id
        ahead = a_count("run", "credits", credits)
        task = Task(input, name)
        run: AgentRun[Out] = AgentRun(self._services, agent, task, timeout, ahead, self._forget)
        self._runs[name] = run
        return run

    def _free_name(self) -> str:
        while True:
            name = f"run-{next(self._numbers)}"
            if name not in self._runs and not self._services.has_actor(name):
                return name

    def _forget(self, run: AgentRun[Any]) -> None:
        if self._runs.get(run.run_id) is run:  # a newer run may have reused the id
            del self._runs[run.run_id]

    async def run_flow[In, Out](self, flow: FlowLike[In, Out], input: In) -> Out:  # noqa: A002 - as in `run`
        """Run a flow, and return its output.

        Args:
            flow: The flow.
            input: Its input.

        Returns:
            The output of the flow. Failures are raised.
        """
        _check_flow("run_flow", flow)
        return await self.actor_system.run_free(flow.to_program(input))

    def run_flow_stream[In, Out](
        self,
        flow: FlowLike[In, Out],
        input: In,  # noqa: A002 - as in `run`
        run_id: str | None = None,
        **options: Unpack[RunOptions],
    ) -> AgentRun[Out]:
        """Run a flow, and follow the events of all its agents.

        Args:
            flow: The flow.
            input: Its input.
            run_id: See `run`.
            options: `timeout` and `credits`; see `run`.

        Returns:
            The run, as for a single agent that does the task of the whole flow.
        """
        _check_flow("run_flow_stream", flow)
        return self.run(lambda: FlowAgent(flow), input, run_id, **options)

    async def abort(self, run_id: str) -> bool:
        """Interrupt a run immediately, with all agents that work for it.

        Args:
            run_id: The run's id.

        Returns:
            True if a run with this id was running.
        """
        run = self._runs.get(run_id)
        if run is None:
            return False
        await run.abort()
        return True

    # ------------------------------------------------------------ spawning and finding agents

    async def spawn[M](
        self,
        agent: Callable[[], Actor[M]],
        name: str | None = None,
        **options: Unpack[SpawnOptions],
    ) -> ActorRef[M]:
        """Start an agent that runs until it is stopped, as `ActorSystem.spawn` does.

        Args:
            agent: The agent's class, or a function without arguments that returns an agent.
            name: Its name; None for a name made from the class name.
            options: The options of the agent, see `SpawnOptions`.

        Returns:
            Its ref, for `await ref.ask(Task(...))` and `ref.ask_stream(Task(...))`.
        """
        return await self.actor_system.spawn(agent, name, **options)

    def agents(self) -> Catalogue:
        """List the running agents that have a card, in the order of their start.

        Returns:
            Their refs, each with its card.
        """
        found: Catalogue = []
        for ref, kind in self._services.actor_classes().items():
            if issubclass(kind, AgentActor) and kind.card is not AgentActor.card:
                found.append((ref, kind.describe()))
        return found

    async def discover_all(
        self, match: Callable[[Catalogue], Sequence[Any] | Awaitable[Sequence[Any]]] | None = None
    ) -> Catalogue:
        """Select agents by their cards.

        Args:
            match: A function that gets the list of refs and cards, and returns the matching ones.
                It may be `async def`, for example to ask a model. None selects all agents.

        Returns:
            The selected refs, each with its card.
        """
        catalogue = self.agents()
        if match is None:
            return catalogue
        require_function("discover_all", "match", match, "those that fit")
        chosen = match(catalogue)
        return list(await chosen if isawaitable(chosen) else chosen)

    async def discover_one(
        self, match: Callable[[Catalogue], Any]
    ) -> tuple[ActorRef[Any], AgentCard] | None:
        """Select one agent by its card.

        Args:
            match: A function that gets the list of refs and cards, and returns one pair or None. It
                may be `async def`.

        Returns:
            The ref and the card, or None.
        """
        require_function("discover_one", "match", match, "the one that fits")
        chosen: Any = match(self.agents())
        return await chosen if isawaitable(chosen) else chosen  # type: ignore[no-any-return]

    # ------------------------------------------------------------ shutdown

    async def shutdown(
        self, mode: ShutdownMode | When = "graceful", *, timeout: Duration | None = 10.0
    ) -> None:
        """Stop all agents and the actor system; see `ActorSystem.shutdown`.

        Args:
            mode: The mode.
            timeout: Seconds after which running handlers are cancelled; None for no limit.
        """
        await self.actor_system.shutdown(mode, timeout=timeout)

    async def __aenter__(self) -> Self:
        """Start the actor system."""
        await self.actor_system.__aenter__()
        return self

    async def __aexit__(self, *error: Any) -> None:  # noqa: PYI036 - passed on unchanged
        """Shut down the actor system."""
        await self.actor_system.__aexit__(*error)
