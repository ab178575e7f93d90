"""`PydanticAgent`: run an agent of pydantic-ai as one of ours."""

from __future__ import annotations

from asyncio import CancelledError
from collections.abc import AsyncIterable, AsyncIterator, Sequence
from typing import TYPE_CHECKING, Any

from typing_extensions import TypeVar, override

from effactor._arguments import check_type, imported
from effactor._lazy import lazy_module
from effactor.agents._agent import AgentActor
from effactor.agents._models import INCOMPLETE
from effactor.errors import ModelFailed

if TYPE_CHECKING:
    import pydantic_ai
    from pydantic_ai import agent as pydantic_agent
else:
    pydantic_ai = lazy_module("pydantic_ai")
    pydantic_agent = lazy_module("pydantic_ai.agent")

In = TypeVar("In", default=str)
Out = TypeVar("Out", default=str)


class PydanticAgent(AgentActor[In, Out]):
    """An agent that runs an agent of pydantic-ai: `class Triage(PydanticAgent[str, Ticket])`.

    It needs `effactor[pydantic-ai]`. Subscribers of its task get the model's text as chunks, and
    each call of a tool as progress: `{"tool": name, "args": {...}}`. A structured output is parsed
    at the end. Cancelling the task cancels the request to the model and the running tools.
    """

    agent: pydantic_agent.AbstractAgent[Any, Out]
    """The agent of pydantic-ai, with its model, instructions, tools and type of output."""

    deps: Any = None
    """What its tools get as `ctx.deps`."""

    def __init__(
        self, agent: pydantic_agent.AbstractAgent[Any, Out] | None = None, *, deps: Any = None
    ) -> None:
        """Create an agent.

        Args:
            agent: The agent of pydantic-ai; None for that of the class.
            deps: The dependencies of its tools; None for those of the class.

        Raises:
            TypeError: If there is no agent of pydantic-ai.
        """
        name = type(self).__name__
        kind = imported(name, "pydantic_ai.agent", "pydantic-ai", "pydantic-ai").AbstractAgent
        chosen: Any = agent or getattr(self, "agent", None)
        hint = f"; set it in the class, or create the agent with partial({name}, agent)"
        check_type(name, "agent", chosen, kind, "an Agent of pydantic-ai", hint)
        self.agent, self.deps = chosen, self.deps if deps is None else deps

    @override
    async def execute(self, input: In, /) -> Out:
        """Return the output for a prompt. For another type of input, override this and call `run`.

        Args:
            input: The message of the user.
        """
        hint = "; override execute, and call self.run(prompt) there"
        check_type(type(self).__name__, "input", input, str, "a string", hint)
        return (await self.run(str(input))).output

    async def run(
        self, prompt: str | Sequence[pydantic_ai.UserContent] | None, /, **options: Any
    ) -> pydantic_ai.AgentRunResult[Out]:
        """Run the agent of pydantic-ai, and send its events to the subscribers of the task.

        Args:
            prompt: The message of the user.
            options: Arguments of pydantic-ai's `Agent.run`, such as `message_history`.

        Returns:
            The result, with the output, the messages and the usage.

        Raises:
            ModelFailed: If the last response was cut off by a limit of tokens or a content filter.
            CancelledError: If the run was cancelled in pydantic-ai, such as by `ctx.cancel()`.
            Exception: Any exception of pydantic-ai or of a tool.
        """
        from pydantic_ai import RunCancelled
        from pydantic_ai.capabilities import ProcessEventStream

        own = ProcessEventStream[Any](self._forward)
        options = {"deps": self.deps, "infer_name": False, **options}
        options["capabilities"] = [*(options.get("capabilities") or ()), own]
        try:
            result: pydantic_ai.AgentRunResult[Out] = await self.agent.run(prompt, **options)
        except RunCancelled as error:
            if isinstance(error, TimeoutError):
                raise
            raise CancelledError(str(error)) from error
        response = result.response
        if response.finish_reason in INCOMPLETE:
            raise ModelFailed(str(response.model_name), *INCOMPLETE[response.finish_reason])
        return result

    async def _forward(self, _context: object, events: AsyncIterable[Any]) -> AsyncIterator[Any]:
        from pydantic_ai import messages

        # Not the events themselves: their timestamps would differ between runs of one simulation.
        async for event in events:
            match getattr(event, "delta", None) or event:
                case messages.PartStartEvent(part=messages.TextPart(text)) if text:
                    await self.emit_chunk(text)
                case messages.TextPartDelta(text) if text:
                    await self.emit_chunk(text)
                case messages.FunctionToolCallEvent(part=call):
                    await self.emit_progress({"tool": call.tool_name, "args": call.args_as_dict()})
                case _:
                    pass
            yield event
