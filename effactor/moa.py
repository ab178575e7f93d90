"""Mixtures of agents: in each layer several agents propose, and one agent aggregates.

After Wang, Wang, Athiwaratkun, Zhang, Zou, "Mixture-of-Agents Enhances Large Language Model
Capabilities", 2024. A layer is a flow.
"""

# pyright: reportUnknownMemberType=false, reportUnknownVariableType=false
# pyright: reportUnknownArgumentType=false

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, Self, TypeAlias, Unpack, overload

from effactor._internal.arguments import Duration, check_type, count, seconds
from effactor._internal.lazy import public_names
from effactor._internal.quoting import quoted
from effactor.actors._actor import Actor
from effactor.actors._supervision import ShutdownMode, When
from effactor.actors._task import Assignment
from effactor.agents._run import AgentRun
from effactor.agents._system import AgentSystem, RunOptions
from effactor.flow._constructors import agent, at_least, pure
from effactor.flow._flow import Flow, is_flow
from effactor.flow._mixture_steps import Directed, LayerOutput, directed, output, result

__all__ = ["Directed", "LayerOutput", "MoASystem", "moa_layer", "moa_tree"]

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__)


Member: TypeAlias = Callable[[], Actor[Any]] | Flow[Any, Any]  # noqa: UP040
"""A proposer or aggregator: an agent class, or a flow, such as another mixture."""


if TYPE_CHECKING:

    class LayerFlow[R](Flow[Any, LayerOutput[R]]):
        """The flow that `moa_layer` returns. This class exists only for type checkers.

        A layer's input type is `Any`, because it accepts both a plain value and the previous
        layer's output. If an argument's type contains `Any`, mypy matches both overloads of
        `moa_tree`, and cannot infer the result type. mypy does not notice an `Any` in a base class,
        so we declare this subclass. It can be removed if mypy relaxes
        `any_causes_overload_ambiguity`:
        https://github.com/python/mypy/blob/v2.4.1/mypy/checkexpr.py
        """


@overload
def moa_layer[R](
    proposers: Iterable[Member],
    aggregator: Callable[[], Actor[Assignment[Any, LayerOutput[R]]]] | Flow[Any, LayerOutput[R]],
    min_success: int = 1,
    timeout: Duration | None = None,
) -> LayerFlow[R]: ...
@overload
def moa_layer[R](
    proposers: Iterable[Member],
    aggregator: Callable[[], Actor[Assignment[Any, R]]] | Flow[Any, R],
    min_success: int = 1,
    timeout: Duration | None = None,
) -> LayerFlow[R]: ...
def moa_layer(
    proposers: Iterable[Member],
    aggregator: Member,
    min_success: int = 1,
    timeout: Duration | None = None,
) -> Flow[Any, LayerOutput[Any]]:
    """Create a layer: several agents propose concurrently, and one agent aggregates.

    Args:
        proposers: The agents or flows that propose. Each gets the layer's input, or a `Directed` if
            there is a directive.
        aggregator: The agent or flow that aggregates. It gets a `QuorumResult` with the proposals
            and the failures, and may return a `LayerOutput`.
        min_success: The minimum number of successful proposals.
        timeout: The time limit for each proposer, in seconds; None for no limit.

    Returns:
        A flow that returns a `LayerOutput`. Its input is a `LayerOutput` or any other value. It
        fails with `BranchesFailed` if there are too few proposals, or with the failure of the
        aggregator.

    Raises:
        ValueError: If there is no proposer, *min_success* is not between 1 and their number, or
            *timeout* is negative or not finite.
    """
    members = [
        _flow_of("proposers", member) for member in _listed("moa_layer: proposers", proposers)
    ]
    if not members:
        raise ValueError("moa_layer: proposers must not be empty")
    count("moa_layer", "min_success", min_success, most=len(members))
    timeout = seconds("moa_layer", "timeout", timeout)
    if timeout is not None:
        members = [member.timeout(timeout) for member in members]
    proposing = pure(directed).flat_map(at_least(min_success, *members))
    return proposing.flat_map(_flow_of("aggregator", aggregator)).map(output)


@overload
def moa_tree[T, R](layers: Iterable[Flow[T, LayerOutput[R]]]) -> Flow[T, R]: ...
@overload
def moa_tree(layers: Iterable[Flow[Any, Any]]) -> Flow[Any, Any]: ...
def moa_tree(layers: Iterable[Flow[Any, Any]]) -> Flow[Any, Any]:
    """Chain layers, so that the output of each layer is the input of the next.

    Args:
        layers: The layers, from `moa_layer`; at least one.

    Returns:
        A flow that returns the result of the last layer.

    Raises:
        ValueError: If *layers* is empty.
    """
    flows = _listed("moa_tree: layers", layers)
    if not flows:
        raise ValueError("moa_tree: layers must not be empty; write [moa_layer(...)]")
    for layer in flows:
        check_type("moa_tree", "layers", layer, Flow, "results of moa_layer")
    tree = flows[0]
    for layer in flows[1:]:
        tree = tree.flat_map(layer)
    return tree.map(result)


def _listed[T](what: str, given: Iterable[T]) -> list[T]:
    if isinstance(given, type) or not isinstance(given, Iterable):  # pyright: ignore[reportUnnecessaryIsInstance]
        raise TypeError(f"{what} must be a list, got {quoted(given)}; write [...] around it")
    return list(given)


def _flow_of(argument: str, member: Member) -> Flow[Any, Any]:
    if is_flow(member):
        return member
    check_type("moa_layer", argument, member, Callable, "an agent class or a flow")
    return agent(member)


class MoASystem:
    """Runs mixtures of agents: `await MoASystem().run(moa_tree([...]), "a question")`.

    Attributes:
        agent_system: The agent system that runs them.
    """

    def __init__(self, agent_system: AgentSystem | None = None) -> None:
        """Create the system.

        Args:
            agent_system: The agent system; None creates a new one.
        """
        allowed = AgentSystem | None
        hint = "; leave it out"
        check_type("MoASystem", "agent_system", agent_system, allowed, "an AgentSystem", hint)
        self.agent_system: AgentSystem = AgentSystem() if agent_system is None else agent_system

    async def run[In, Out](self, tree: Flow[In, Out], input: In) -> Out:  # noqa: A002 - as in `Task.input`
        """Run a mixture of agents, and return its result.

        Args:
            tree: The result of `moa_tree`, or any flow.
            input: The input of the first layer.

        Returns:
            The result of the last layer.
        """
        return await self.agent_system.run_flow(tree, input)

    def run_stream[In, Out](
        self,
        tree: Flow[In, Out],
        input: In,  # noqa: A002 - as in `Task.input`
        run_id: str | None = None,
        **options: Unpack[RunOptions],
    ) -> AgentRun[Out]:
        """Run a mixture of agents, and follow the events of all its agents.

        Args:
            tree: The result of `moa_tree`, or any flow.
            input: The input of the first layer.
            run_id: See `AgentSystem.run`.
            options: `timeout` and `credits`; see `AgentSystem.run`.

        Returns:
            The run, for `async for event in system.run_stream(tree, question)`.
        """
        return self.agent_system.run_flow_stream(tree, input, run_id, **options)

    async def shutdown(
        self, mode: ShutdownMode | When = "graceful", *, timeout: Duration | None = 10.0
    ) -> None:
        """Stop all agents; see `ActorSystem.shutdown`.

        Args:
            mode: The mode.
            timeout: Seconds after which running handlers are cancelled; None for no limit.
        """
        await self.agent_system.shutdown(mode, timeout=timeout)

    async def __aenter__(self) -> Self:
        """Start the system."""
        await self.agent_system.__aenter__()
        return self

    async def __aexit__(self, *error: Any) -> None:  # noqa: PYI036 - they are only passed on
        """Shut down the system."""
        await self.agent_system.__aexit__(*error)
