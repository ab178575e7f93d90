"""Turns a pydantic-ai response that a limit of tokens or a filter has cut off into `ModelFailed`.

What pydantic-ai does with such a response depends on where it was cut. It returns a plain text as
the output, raises one of several exceptions, or asks the model to try again. We raise the same
error in all these cases, so that callers can catch it, and no layer of retries pays for it again.

A response whose tool calls are all accepted is usable, so its run continues.

A response that the provider has broken off is another matter, because another request may well
succeed. It ends with an error or an unknown reason, or its stream ends without a reason.
pydantic-ai would use its text or run its tool calls. We raise a `ModelAPIError` first, as for a
lost connection.
"""

import sys
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, final, override

from pydantic_ai import (
    CallToolsNode,
    ModelAPIError,
    ModelRequestNode,
    ModelRequestPart,
    ModelResponse,
    RunContext,
    UnexpectedModelBehavior,
)
from pydantic_ai.capabilities import AbstractCapability, AgentNode, NodeResult
from pydantic_ai.models import Model, ModelRequestContext
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.models.wrapper import WrapperModel

from effactor.actors._model_failed import ModelFailed
from effactor.agents._finish_reasons import (
    CUT_OFF,
    broken_off_text,
    ended_early_text,
    is_broken_off,
)

type ResponseFields = Mapping[str, Any]
"""The fields of a `ModelResponse`. A durable run has them only as JSON."""


def finish_reason_of(response: ResponseFields) -> str:
    """Return the normalized reason, or the provider's own if pydantic-ai does not know it."""
    return response.get("finish_reason") or _providers_reason(response)


def _providers_reason(response: ResponseFields) -> str:
    details: ResponseFields = response.get("provider_details") or {}
    return str(details.get("finish_reason") or "").lower()


def require_complete(response: ModelResponse, cause: BaseException | None = None) -> None:
    """Raise `ModelFailed` if *response* was cut off."""
    if texts := CUT_OFF.get(finish_reason_of(vars(response))):
        raise ModelFailed(str(response.model_name), *texts) from cause


def require_not_broken_off(
    response: ResponseFields, model: Model | None, *, is_streamed: bool
) -> None:
    """Raise `ModelAPIError` if the provider has broken off this response of *model*."""
    name = str(response["model_name"])
    reason = finish_reason_of(response)
    state = response.get("state")  # older releases of pydantic-ai, such as 1.88, have none
    # pydantic-ai requests the rest of a suspended response.
    if state == "suspended" or reason in CUT_OFF:
        return
    if reason and is_broken_off(reason):
        raise ModelAPIError(name, broken_off_text(name, _providers_reason(response) or reason))
    if state == "incomplete" or (is_streamed and _lacks_reason(response, model)):
        raise ModelAPIError(name, ended_early_text(name, "set streams = False"))


def _lacks_reason(response: ResponseFields, model: Model | None) -> bool:
    """Return whether a real provider has sent no reason. A fake model has no URL."""
    url = response.get("provider_url")
    if not url or _providers_reason(response):
        return False
    # For chat completions, pydantic-ai puts "stop" in place of a missing reason. Other models,
    # such as xAI's, report only the normalized reason. This can go if it marks such a response:
    # https://github.com/pydantic/pydantic-ai/blob/v2.85.0/pydantic_ai_slim/pydantic_ai/models/openai/_chat_streaming.py
    return not response.get("finish_reason") or _uses_chat_completions(model, url)


def _uses_chat_completions(model: Model | None, url: str) -> bool:
    """Return whether *model*, or a model inside it, requests OpenAI's chat completions at *url*."""
    if isinstance(model, WrapperModel):
        return _uses_chat_completions(model.wrapped, url)
    if isinstance(model, FallbackModel):
        return any(_uses_chat_completions(each, url) for each in model.models)
    # We must not import that module, because it needs the optional package `openai`.
    openai = sys.modules.get("pydantic_ai.models.openai")
    if model is None or openai is None or not isinstance(model, openai.OpenAIChatModel):
        return False
    return str(model.base_url).rstrip("/") == url.rstrip("/")


def _asks_for_correction(part: ModelRequestPart) -> bool:
    # Older releases of pydantic-ai reject a call with a `RetryPromptPart`, and newer ones with a
    # `ToolReturnPart`: https://ai.pydantic.dev/api/messages/
    return part.part_kind == "retry-prompt" or getattr(part, "outcome", None) == "retried"


@final
@dataclass
class FailWhenBrokenOff(AbstractCapability[Any]):
    """Fails a request whose response the provider has broken off.

    A durable run makes that check before it stores a response, and not for those that it replays.
    """

    # Whether we have asked for a stream. Older releases of pydantic-ai do not tell their hooks.
    streams: bool

    @override
    async def after_model_request(
        self, ctx: RunContext[Any], *, request_context: ModelRequestContext, response: ModelResponse
    ) -> ModelResponse:
        is_streamed = getattr(request_context, "streaming", self.streams)
        require_not_broken_off(vars(response), request_context.model, is_streamed=is_streamed)
        return response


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
