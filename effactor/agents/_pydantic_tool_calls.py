"""`ToolCallKeys`: a capability of pydantic-ai that every agent has, durable or not."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, final

from pydantic_ai.capabilities import AbstractCapability, CapabilityOrdering
from typing_extensions import override

from effactor.programs._checkpoints import checkpoint
from effactor.programs._step_keys import current_scope

if TYPE_CHECKING:
    from pydantic_ai import RunContext, ToolCallPart
    from pydantic_ai.capabilities import WrapOutputProcessHandler, WrapToolExecuteHandler
    from pydantic_ai.output import OutputContext
    from pydantic_ai.tools import ToolDefinition


@final
@dataclass
class ToolCallKeys(AbstractCapability[Any]):
    """Gives each call of a tool or output function a key of its own, also if it is not stored.

    Attributes:
        report: Gets the name and the arguments of a tool before its call; None if nobody listens.
    """

    report: Callable[[object], Awaitable[None]] | None

    @override
    def get_ordering(self) -> CapabilityOrdering:
        # So the checkpoints in the hooks of other capabilities belong to the call, too.
        return CapabilityOrdering(position="outermost")

    @override
    async def wrap_tool_execute(
        self,
        ctx: RunContext[Any],
        *,
        call: ToolCallPart,
        tool_def: ToolDefinition,
        args: dict[str, Any],
        handler: WrapToolExecuteHandler,
    ) -> Any:
        sent = call.args_as_dict()
        async with _own_key(call.tool_name, sent):
            if self.report is not None:
                await checkpoint("progress", self.report, {"tool": call.tool_name, "args": sent})
            return await handler(args)

    @override
    async def wrap_output_process(
        self,
        ctx: RunContext[Any],
        *,
        output_context: OutputContext,
        output: Any,
        handler: WrapOutputProcessHandler,
    ) -> Any:
        if not output_context.has_function:
            return await handler(output)
        async with _own_key("output"):
            return await handler(output)


@asynccontextmanager
async def _own_key(*identity: object) -> AsyncGenerator[None]:
    """Enclose a call that may have an effect, although it may be no checkpoint."""
    outer = current_scope.get()
    if outer is None:
        yield
        return
    with outer.inner(*identity).entered():
        await outer.work.store_caught_errors()  # such as the response that asks for this call
        yield
