"""A model that needs no API key. It understands "pay Ada 30" and "balance"."""

import asyncio
import json
import re
from collections.abc import AsyncIterator

from pydantic_ai import ModelMessage, ToolReturnPart, UserPromptPart
from pydantic_ai.models.function import AgentInfo, DeltaToolCall, DeltaToolCalls

SECONDS_PER_WORD = 0.08
CLOSING = (
    "I am a scripted model, and I write slowly on purpose. Reload the page or kill the server "
    "while I write, and you will still get this answer exactly once."
)


async def respond(
    messages: list[ModelMessage], _info: AgentInfo
) -> AsyncIterator[str | DeltaToolCalls]:
    parts = [part for message in messages for part in message.parts]
    questions = [str(part.content) for part in parts if isinstance(part, UserPromptPart)]
    results = [str(part.content) for part in messages[-1].parts if isinstance(part, ToolReturnPart)]
    payments = re.findall(r"(?i)\bpay (\w+) (\d{1,9})\b", questions[-1])
    if results:
        text = " ".join([*results, CLOSING])
    elif payments:
        for index, (recipient, euros) in enumerate(payments):
            arguments = json.dumps({"recipient": recipient, "euros": int(euros)})
            yield {index: DeltaToolCall("pay", arguments)}
        return
    elif "balance" in questions[-1].lower():
        yield {0: DeltaToolCall("balance", "{}")}
        return
    else:
        text = f'This is question {len(questions)}, and you began with "{questions[0][:60]}".'
    for word in re.findall(r"\S+\s*", text):
        await asyncio.sleep(SECONDS_PER_WORD)
        yield word
