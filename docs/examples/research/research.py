"""Answers a question about the Constitution of the United States.

python research.py "Who can declare war?"
"""

import argparse
import asyncio
import sys
from collections.abc import Callable
from functools import partial

from rich.console import Console
from rich.live import Live

from effactor.agents import AgentRun, AgentSystem, TaskEvent
from effactor.errors import ModelFailed
from effactor.flow import Flow, agent, loop
from fake_model import FakeModel
from researchers import Answer, Assistant, Critic, FactChecker, Search, Writer, judge, settle
from task_tree import TaskTree

reviewed = agent(Writer).flat_map(agent(FactChecker).zip(agent(Critic))).map(judge)

research: Flow[str, Answer] = (
    agent(Search, timeout=5).retry(2).flat_map(loop(reviewed, max_iter=4)).recover(settle)
)


async def follow(run: AgentRun[Answer], see: Callable[[TaskEvent], None]) -> Answer:
    """Call `see` with each event of a run. If this function is cancelled, cancel the run too."""

    async def show() -> None:
        async for event in run:
            see(event)

    showing = asyncio.create_task(show())
    try:
        await asyncio.shield(showing)
    except asyncio.CancelledError:
        await run.abort()
        await showing
        raise
    return run.result.output


async def answer(question: str, console: Console) -> Answer:
    tree = TaskTree(question)
    async with AgentSystem() as system:
        with Live(tree, console=console):
            return await follow(system.run_flow_stream(research, question), tree.see)


def main() -> int:
    parser = argparse.ArgumentParser(description="Answer a question about the Constitution.")
    parser.add_argument("question")
    parser.add_argument("--endpoint", metavar="URL", help="address of an OpenAI-compatible API")
    parser.add_argument("--model", metavar="NAME", help="name of the model")
    given = parser.parse_args()
    if not any(map(str.isalnum, given.question)):
        parser.error(f"question must contain words, got {given.question!r}")
    if (given.endpoint is None) != (given.model is None):
        parser.error("--endpoint and --model must be used together")
    if given.endpoint is None:
        Assistant.model = FakeModel(pause=0.01)
    elif not given.endpoint.startswith(("http://", "https://")):
        parser.error(f"--endpoint must begin with http:// or https://, got {given.endpoint!r}")
    else:
        try:
            from endpoint import Model
        except ImportError:
            parser.error("--endpoint needs pydantic-ai: pip install 'pydantic-ai-slim[openai]'")
        Assistant.real = partial(Model, given.endpoint, given.model)

    console = Console()
    try:
        found = asyncio.run(answer(given.question, console))
    except KeyboardInterrupt:
        console.print("\ncancelled")
        return 130
    except (ModelFailed, RuntimeError) as error:  # the errors of pydantic-ai are RuntimeErrors
        console.print(f"\n{error}", markup=False, highlight=False)
        return 1
    console.print(f"\n{found.text}", markup=False, highlight=False)
    for source in found.sources:
        console.print(f"  source: {source}", markup=False, highlight=False)
    for objection in found.objections:
        console.print(f"  objection: {objection}", markup=False, highlight=False)
    return 0


if __name__ == "__main__":
    sys.exit(main())
