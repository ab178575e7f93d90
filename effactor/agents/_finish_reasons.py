"""What the reasons mean with which providers end a model's response.

The tables have each reason in lower case, both as pydantic-ai and LangChain normalize it, and as
providers send it. A reason that is in no table means that the provider has broken the response
off, like `error`. Another request may then succeed.

The sources are `FinishReason` of both libraries, and the table of each of their providers:
https://github.com/pydantic/pydantic-ai/blob/v2.85.0/pydantic_ai_slim/pydantic_ai/messages.py
https://github.com/pydantic/pydantic-ai/tree/v2.85.0/pydantic_ai_slim/pydantic_ai/models
https://pypi.org/project/langchain-protocol/0.0.22/ (`langchain_protocol/protocol.py`)

A streamed response needs a finish reason, unless its model is a fake of pydantic-ai or LangChain.
For a server that never sends one, the error tells the user to turn streaming off. We then cannot
tell whether that server has completed an answer.
"""

from typing import Final, NamedTuple

from effactor._internal.quoting import quoted


class Cause(NamedTuple):
    """The texts of a `ModelFailed`."""

    reason: str
    advice: str


COMPLETE: Final = frozenset(
    {"stop", "stop_sequence", "end_turn", "complete", "completed", "finish", "eos", "eos_token"}
)
"""The reasons of a complete answer."""

TOOL_CALLED: Final = frozenset({"tool_call", "tool_calls", "tool_use", "function_call"})
"""The reasons of a complete response that calls a tool."""

_AT_LIMIT: Final = ("length", "max_tokens", "max_output_tokens", "continuation")
_CONTEXT_IS_FULL: Final = ("context_exceeded", "model_context_window_exceeded", "model_length")
_FILTERED: Final = (
    *("content_filter", "content_filtered", "guardrail_intervened", "sensitive", "safety"),
    *("blocklist", "prohibited_content", "recitation", "spii", "model_armor", "escalation"),
    *("image_safety", "image_prohibited_content", "image_recitation", "pup_limited_disabled"),
)
CUT_OFF: Final[dict[str | None, Cause]] = {
    **dict.fromkeys(
        _AT_LIMIT, Cause("the response reached the limit of tokens", "allow more tokens")
    ),
    **dict.fromkeys(
        _CONTEXT_IS_FULL, Cause("the response filled the model's context", "shorten the request")
    ),
    **dict.fromkeys(
        _FILTERED, Cause("a content filter stopped the response", "change the request")
    ),
    "refusal": Cause("the model refused the request", "change the request"),
}
"""The reasons of an incomplete response after which another request would end in the same way."""

_RETRY: Final = "set retries in the agent's class to request it again"


def is_broken_off(reason: str) -> bool:
    """Return whether *reason* means an error of the provider, or is unknown."""
    return reason not in COMPLETE and reason not in TOOL_CALLED and reason not in CUT_OFF


def broken_off_text(model: object, reason: str) -> str:
    """Return the text of the error for a reason of which `is_broken_off` is true."""
    return (
        f"{model}: the provider has ended the response with the reason {quoted(reason)}, which "
        f"does not mean a complete answer; {_RETRY}"
    )


def ended_early_text(model: object, without_streaming: str) -> str:
    """Return the text of the error for a stream that has ended without a reason."""
    return (
        f"{model}: the stream has ended before the response was complete; {_RETRY}, or "
        f"{without_streaming} if the server never sends a finish reason"
    )
