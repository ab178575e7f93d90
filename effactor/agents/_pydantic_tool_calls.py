"""`ToolCallKeys`: a pydantic-ai capability that gives each tool call an idempotency key.

Every agent has this capability, durable or not.

Invariant: in a durable run, a tool call that asks for approval keeps its key when a later step
executes it. The call may already have taken effect, under older code that needed no approval. The
key is saved in the metadata of the model's response, which the later step receives as part of the
message history.

Rejected: making the run stuck if a call that had already begun now asks for approval. A crash just
before an ordinary approval request looks the same, and no deployment could repair that run.
"""

from collections.abc import AsyncGenerator, Awaitable, Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, final, override

from pydantic_ai import ApprovalRequired, CallDeferred, ModelResponse, RunContext, ToolCallPart
from pydantic_ai.capabilities import (
    AbstractCapability,
    CapabilityOrdering,
    WrapOutputProcessHandler,
    WrapToolExecuteHandler,
)

from effactor._internal.context_managers import asynccontextmanager
from effactor._steps.scopes import KeyScope, current_scope
from effactor.programs._checkpoints import checkpoint

if TYPE_CHECKING:
    from pydantic_ai.output import OutputContext
    from pydantic_ai.tools import ToolDefinition

    from effactor._steps.begun_calls import BegunCalls

# The entry in a response's metadata that maps the ids of deferred tool calls to their idempotency
# keys.
_DEFERRED_KEYS: Final = "effactor_step_keys"


@final
@dataclass
class ToolCallKeys(AbstractCapability[Any]):
    """Gives each tool call and output function its own idempotency key, checkpointed or not.

    Attributes:
        report: Called with the tool's name and arguments before each call; None if nobody listens.
        begun_calls: Records which tool calls have begun; None outside of a durable run.
    """

    report: Callable[[object], Awaitable[None]] | None
    begun_calls: BegunCalls | None

    @override
    def get_ordering(self) -> CapabilityOrdering:
        # Wrap all other capabilities, so that checkpoints made in their hooks are scoped to the
        # tool call too.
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
            # This tool has no checkpoint, so record here that its call begins. `_CheckpointBackend`
            # does that for all other tools.
            if tool_def.durable is False:
                await begun_calls.mark(f"tool {call.tool_name}")
            try:
                return await handler(args)
            except ApprovalRequired, CallDeferred:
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
    """Run the block in a new scope with its own idempotency key, without making it a checkpoint."""
    outer = current_scope.get()
    if outer is None:
        yield None
        return
    scope = outer.inner(*identity)
    if earlier_key:
        scope.reuse_key(earlier_key)
    with scope.entered():
        # Suppose that an earlier checkpoint raised an exception, and the agent caught it and went
        # on to this call. Save that exception before the call has side effects, so that a replay
        # takes the same path. An incomplete model response is one such exception.
        await outer.work.store_caught_errors()
        yield scope
