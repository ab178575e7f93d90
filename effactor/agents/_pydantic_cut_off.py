"""Turns a pydantic-ai response that a limit of tokens or a filter has cut off into `ModelFailed`.

What pydantic-ai does with such a response depends on where it was cut. It returns a plain text as
the output, raises one of several exceptions, or asks the model to try again. We raise the same
error in all these cases, so that callers can catch it, and no layer of retries pays for it again.

A response whose tool calls are all accepted is usable, so its run continues.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, final

from pydantic_ai import CallToolsNode, ModelRequestNode, UnexpectedModelBehavior
from pydantic_ai.capabilities import AbstractCapability
from typing_extensions import override

from effactor.agents._errors import ModelFailed
from effactor.agents._models import INCOMPLETE

if TYPE_CHECKING:
    from pydantic_ai import ModelRequestPart, ModelResponse, RunContext
    from pydantic_ai.capabilities import AgentNode, NodeResult


def require_complete(response: ModelResponse, cause: BaseException | None = None) -> None:
    """Raise `ModelFailed` if *response* was cut off."""
    if response.finish_reason in INCOMPLETE:
        raise ModelFailed(str(response.model_name), *INCOMPLETE[response.finish_reason]) from cause


def _asks_for_correction(part: ModelRequestPart) -> bool:
    # Older releases of pydantic-ai reject a call with a `RetryPromptPart`, and newer ones with a
    # `ToolReturnPart`: https://ai.pydantic.dev/api/messages/
    return part.part_kind == "retry-prompt" or getattr(part, "outcome", None) == "retried"


@final
@dataclass
class FailWhenCutOff(AbstractCapability[Any]):
    """Fails a run that cannot use a response which was cut off."""

    @override
    async def after_node_run(
        self, ctx: RunContext[Any], *, node: AgentNode[Any], result: NodeResult[Any]
    ) -> NodeResult[Any]:
        if isinstance(node, CallToolsNode) and isinstance(result, ModelRequestNode):
            is_rejected = any(map(_asks_for_correction, result.request.parts))
            if is_rejected or not node.model_response.tool_calls:
                require_complete(node.model_response)
        return result

    @override
    async def on_node_run_error(
        self, ctx: RunContext[Any], *, node: AgentNode[Any], error: Exception
    ) -> NodeResult[Any]:
        if isinstance(error, UnexpectedModelBehavior) and isinstance(node, CallToolsNode):
            require_complete(node.model_response, error)
        raise error
