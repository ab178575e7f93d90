"""`ToolCallKeys`: a capability of pydantic-ai that every agent has, durable or not.

Invariant: in a durable run, a tool call that asks for approval has the same key when a later step
makes it. The call may have paid already, in code from before a deployment. The key travels in the
metadata of the model's response, which the later step gets with the history.

Rejected: a stuck run if a call that was begun before now asks for approval. A crash just before an
ordinary request for approval looks the same, and no deployment could repair that run.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, final

from pydantic_ai import ApprovalRequired, CallDeferred, ModelResponse
from pydantic_ai.capabilities import AbstractCapability, CapabilityOrdering
from typing_extensions import override

from effactor.programs._checkpoints import checkpoint
from effactor.programs._step_keys import current_scope

if TYPE_CHECKING:
    from pydantic_ai import RunContext, ToolCallPart
    from pydantic_ai.capabilities import WrapOutputProcessHandler, WrapToolExecuteHandler
    from pydantic_ai.output import OutputContext
    from pydantic_ai.tools import ToolDefinition

    from effactor.agents._begun_calls import BegunCalls
    from effactor.programs._step_keys import KeyScope

_DEFERRED_KEYS: Final = "effactor_step_keys"  # in the metadata of a response; by the call's id


@final
@dataclass
class ToolCallKeys(AbstractCapability[Any]):
    """Gives each call of a tool or output function a key of its own, also if it is not stored.

    Attributes:
        report: Gets the name and the arguments of a tool before its call; None if nobody listens.
        begun_calls: None outside of a durable run.
    """

    report: Callable[[object], Awaitable[None]] | None
    begun_calls: BegunCalls | None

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
        begun_calls = self.begun_calls
        earlier_key = "" if begun_calls is None else _deferred_keys(ctx).get(call.tool_call_id, "")
        async with _own_key(call.tool_name, sent, earlier_key=earlier_key) as scope:
            if self.report is not None:
                await checkpoint("progress", self.report, {"tool": call.tool_name, "args": sent})
            if begun_calls is None or scope is None:
                return await handler(args)
            if tool_def.durable is False:  # the others are marked with their checkpoints
                await begun_calls.mark(f"tool {call.tool_name}")
            try:
                return await handler(args)
            except (ApprovalRequired, CallDeferred):
                _keep_key(ctx, call, scope.key)
                raise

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


def _latest_response(ctx: RunContext[Any]) -> ModelResponse:
    return next(each for each in reversed(ctx.messages) if isinstance(each, ModelResponse))


def _deferred_keys(ctx: RunContext[Any]) -> dict[str, str]:
    keys: dict[str, str] = (_latest_response(ctx).metadata or {}).get(_DEFERRED_KEYS, {})
    return keys


def _keep_key(ctx: RunContext[Any], call: ToolCallPart, key: str) -> None:
    response = _latest_response(ctx)
    keys = _deferred_keys(ctx) | {call.tool_call_id: key}
    response.metadata = (response.metadata or {}) | {_DEFERRED_KEYS: keys}


@asynccontextmanager
async def _own_key(*identity: object, earlier_key: str = "") -> AsyncGenerator[KeyScope | None]:
    """Enclose a call that may have an effect, although it may be no checkpoint."""
    outer = current_scope.get()
    if outer is None:
        yield None
        return
    scope = outer.inner(*identity)
    if earlier_key:
        scope.take_key(earlier_key)
    with scope.entered():
        await outer.work.store_caught_errors()  # such as the response that asks for this call
        yield scope
