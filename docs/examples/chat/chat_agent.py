"""The assistant: an agent of pydantic-ai, with the tools of the bank's MCP server."""

import os
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fastmcp.client.transports import StdioTransport
from pydantic_ai import (
    Agent,
    DeferredToolRequests,
    DeferredToolResults,
    ModelMessagesTypeAdapter,
    ModelResponse,
    RunContext,
)
from pydantic_ai.mcp import CallToolFunc, MCPToolset, ToolResult
from pydantic_ai.models import Model
from pydantic_ai.models.function import FunctionModel
from typing_extensions import override

from chat_table import TurnId, load_history
from effactor import exponential, recurs
from effactor.agents import PydanticAgent
from effactor.programs import step_key
from scripted_model import respond

BANK_SERVER = str(Path(__file__).with_name("bank_server.py"))


def choose_model() -> Model:
    if not os.environ.get("OPENAI_API_KEY"):
        return FunctionModel(stream_function=respond)

    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.profiles.openai import OpenAIModelProfile

    # Otherwise, a response that ends with a closed connection counts as complete.
    strict = OpenAIModelProfile(openai_chat_streaming_requires_finish_reason=True)
    return OpenAIChatModel(os.environ.get("OPENAI_MODEL", "gpt-5-mini"), profile=strict)


async def call_with_key(
    _context: RunContext[Any], call_tool: CallToolFunc, name: str, arguments: dict[str, Any]
) -> ToolResult:
    return await call_tool(name, arguments, metadata={"idempotency_key": step_key()})


bank = MCPToolset[Any](
    StdioTransport(sys.executable, [BANK_SERVER], keep_alive=False),
    process_tool_call=call_with_key,
    tool_error_behavior="error",
    init_timeout=60,
)

banker = Agent[Any, Any](
    choose_model(),
    instructions="You help with the user's bank account. Answer briefly, in plain text.",
    toolsets=[bank.approval_required(lambda _context, tool, _arguments: tool.name != "balance")],
    output_type=[str, DeferredToolRequests],
)


@dataclass
class Question:
    turn: TurnId
    text: str


@dataclass
class Decisions:
    turn: TurnId
    approved: dict[str, bool]  # by the id of a tool call
    messages: str  # of the last reply


@dataclass
class ToolCall:
    id: str
    tool: str
    args: dict[str, Any]


@dataclass
class Reply:
    text: str
    calls_to_approve: list[ToolCall]
    messages: str  # only those of this turn, as JSON


class Assistant(PydanticAgent[Question | Decisions, Any]):
    agent = banker
    streams = True
    retries = exponential(1) & recurs(3)

    @override
    async def execute(self, task: Question | Decisions, /) -> Reply:
        history = await load_history(task.turn)
        if isinstance(task, Question):
            result = await self.run(task.text, message_history=history)
            messages = result.new_messages()
        else:
            earlier = ModelMessagesTypeAdapter.validate_json(task.messages)
            decisions = DeferredToolResults(approvals={**task.approved})
            result = await self.run(
                None, message_history=history + earlier, deferred_tool_results=decisions
            )
            messages = earlier + result.new_messages()

        texts = [each.text for each in messages if isinstance(each, ModelResponse) and each.text]
        calls = result.output.approvals if isinstance(result.output, DeferredToolRequests) else []
        return Reply(
            "\n\n".join(texts),
            [ToolCall(call.tool_call_id, call.tool_name, call.args_as_dict()) for call in calls],
            ModelMessagesTypeAdapter.dump_json(messages).decode(),
        )
