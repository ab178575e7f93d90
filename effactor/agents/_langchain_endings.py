"""Checks that each model in a LangChain runnable has completed its response.

A parser drops the metadata of a message, so the output of a chain does not show why a response has
ended. A callback sees the response of every model in the chain. It only records what it sees,
because LangChain logs each exception of a callback.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, final, override
from uuid import UUID

from langchain_core.callbacks import BaseCallbackHandler
from langchain_core.messages import BaseMessage
from langchain_core.outputs import Generation, LLMResult

from effactor.actors._model_failed import ModelFailed
from effactor.agents._finish_reasons import (
    CUT_OFF,
    TOOL_CALLED,
    Cause,
    broken_off_text,
    ended_early_text,
    is_broken_off,
)

# The keys under which integrations report the provider's own reason.
_KEYS: Final = ("finish_reason", "finishReason", "stop_reason", "stopReason", "done_reason")
_FOR_TOOL: Final = Cause(
    "the model called a tool instead of replying", "for tools, use a PydanticAgent"
)


@dataclass
class _Response:
    """What we know of a response that is still arriving."""

    is_fake: bool = False
    is_streamed: bool = False
    # We keep the reason of the latest chunk. In the merged message, a reason that came twice
    # reads "stopstop".
    reason: str = ""


@final
class ResponseEndings(BaseCallbackHandler):
    """Watches one call of a runnable, whose name is *name*."""

    run_inline = True  # otherwise LangChain calls each method in a thread

    def __init__(self, name: str) -> None:
        self._name = name
        self._arriving: dict[UUID, _Response] = {}
        self._output_reason = ""
        self._failure: Exception | None = None
        # The text of the latest response, if that response calls a tool.
        self._text_beside_tool: str | None = None

    @override
    def on_llm_start(
        self, serialized: dict[str, Any], prompts: list[str], *, run_id: UUID, **kwargs: Any
    ) -> None:
        self._begin(run_id, kwargs)

    @override
    def on_chat_model_start(
        self,
        serialized: dict[str, Any],
        messages: list[list[BaseMessage]],
        *,
        run_id: UUID,
        **kwargs: Any,
    ) -> None:
        self._begin(run_id, kwargs)

    def _begin(self, run_id: UUID, details: Mapping[str, Any]) -> None:
        # `_type` is the model's `_llm_type`, such as "generic-fake-chat-model". LangChain's fake
        # models stream without a reason.
        parameters: Mapping[str, object] = details.get("invocation_params") or {}
        self._arriving[run_id] = _Response(is_fake="fake" in str(parameters.get("_type")).lower())

    @override
    def on_llm_new_token(self, token: object, *, run_id: UUID, **kwargs: Any) -> None:
        response = self._arriving.setdefault(run_id, _Response())
        response.is_streamed = True
        response.reason = _reason_of(kwargs.get("chunk")) or response.reason

    @override
    def on_llm_end(self, response: LLMResult, *, run_id: UUID, **kwargs: Any) -> None:
        arrived = self._arriving.pop(run_id, _Response())
        for generation, *_other_candidates in filter(None, response.generations):
            reason = arrived.reason or _reason_of(generation)
            has_tool = reason in TOOL_CALLED or _calls_tool(getattr(generation, "message", None))
            self._text_beside_tool = generation.text if has_tool else None
            if reason:
                self._record(reason)
            elif arrived.is_streamed and not arrived.is_fake:
                text = ended_early_text(self._name, "give the model disable_streaming=True")
                self._failure = self._failure or ConnectionError(text)

    def on_output(self, message: BaseMessage) -> None:
        """Check a message that the runnable returns. It need not come from a model of LangChain."""
        self._output_reason = _reason_in(message.response_metadata) or self._output_reason
        if self._output_reason in CUT_OFF:
            self._record(self._output_reason)
        elif self._output_reason in TOOL_CALLED or _calls_tool(message):
            self._failure = self._failure or ModelFailed(self._name, *_FOR_TOOL)

    def on_output_end(self, text: str) -> None:
        """Check the runnable's whole output."""
        if self._output_reason:
            self._record(self._output_reason)
        # A chain may use a tool call, as `with_structured_output` does. If it only passes on the
        # text beside the call, that text is no answer.
        if text == self._text_beside_tool:
            self._failure = self._failure or ModelFailed(self._name, *_FOR_TOOL)

    def require_complete(self) -> None:
        """Raise the error of the first response so far that was not complete."""
        if self._failure is not None:
            raise self._failure

    def _record(self, reason: str) -> None:
        if self._failure is not None:
            return
        if reason in CUT_OFF:
            self._failure = ModelFailed(self._name, *CUT_OFF[reason])
        elif is_broken_off(reason):
            self._failure = ConnectionError(broken_off_text(self._name, reason))


def _calls_tool(message: object) -> bool:
    return bool(getattr(message, "tool_calls", ()) or getattr(message, "invalid_tool_calls", ()))


def _reason_of(generation: object) -> str:
    """Return the finish reason of a response or of its chunk, or "" if it has none."""
    if not isinstance(generation, Generation):
        return ""
    metadata = getattr(getattr(generation, "message", None), "response_metadata", {})
    return _reason_in({**(generation.generation_info or {}), **metadata})


def _reason_in(metadata: Mapping[str, Any]) -> str:
    # The fields `finish_state` and `normalized_finish_reason` are described in:
    # https://github.com/langchain-ai/langchain/blob/langchain-core==1.9.9/libs/core/langchain_core/language_models/_finish_reason.py
    state = metadata.get("finish_state")
    normalized = metadata.get("normalized_finish_reason")
    details: Mapping[str, object] = metadata.get("incomplete_details") or {}
    # The first of these that is set decides.
    reasons = [
        None if state == "complete" else state,
        None if normalized == "other" else normalized,
        details.get("reason"),
        *map(metadata.get, _KEYS),
        # Old releases of langchain-openai report only this for the Responses API.
        metadata.get("status") if metadata.get("object") == "response" else None,
        normalized,
        state,
    ]
    return next((each.lower() for each in reasons if each and isinstance(each, str)), "")
