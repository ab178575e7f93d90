"""Stream agents in memory, against those of Faust.

faust-streaming conflicts with dbos, so `make bench` installs it in the environment of the peers.
Its row is measured there, both sides in one process.
"""

import asyncio
import json
import subprocess
import sysconfig
from collections.abc import Callable
from dataclasses import asdict
from importlib import import_module
from pathlib import Path
from runpy import run_path
from typing import Any

from benchmarks.measuring import Case, Comparison, Effort, Row, compare, speedup
from effactor.stream_agents import App

TOPIC = "streams"


ROOT = Path(__file__).parents[1]
# The peers have no effactor. This environment has, and is searched after theirs.
AMONG_PEERS = """
import site, sys
site.addsitedir(sys.argv[1])
from benchmarks.streams import print_comparison
print_comparison(int(sys.argv[2]), float(sys.argv[3]))
"""


async def rows(effort: Effort) -> list[Row]:
    """Run `agents_in_memory` with the Python that has faust-streaming."""
    python = run_path(str(ROOT / "tests" / "support" / "kafka_node.py"))["PEERS"]
    packages = sysconfig.get_path("purelib")
    command = [python, "-c", AMONG_PEERS, packages, str(effort.repetitions), str(effort.scale)]
    printed = subprocess.check_output(  # noqa: ASYNC221 - nothing else runs
        command, cwd=ROOT, timeout=900
    )
    measured = Comparison(**json.loads(printed))
    return [speedup(TOPIC, "events of an agent in memory", measured, "ours", "theirs", 3.0)]


def print_comparison(repetitions: int, scale: float) -> None:
    print(json.dumps(asdict(asyncio.run(agents_in_memory(Effort(repetitions, scale))))))


async def agents_in_memory(effort: Effort) -> Comparison:
    """Measure how long agents take for the events that they are sent, in memory."""
    faust: Any = import_module("faust")
    theirs = faust.App("theirs", store="memory://", web_enabled=False)
    theirs.finalize()
    theirs.flow_control.resume()  # as it is once a worker has started
    handled = {"ours": 0, "theirs": 0}

    def case(name: str, defined: Callable[[Any], Any]) -> tuple[Any, Case]:
        async def count(stream: Any) -> None:
            async for _ in stream:
                handled[name] += 1

        async def number() -> int:
            return handled[name]

        async def send() -> None:
            last = handled[name] + events
            for each in range(events):
                await agent.send(value=each)  # in Faust, a little quicker than `cast`
            while handled[name] < last:  # noqa: ASYNC110 - theirs has no event
                await asyncio.sleep(0)

        agent = defined(count)
        return agent, Case(name, events, send, number)

    events = effort.times(10_000)
    app = App("ours")
    _, ours = case("ours", app.agent())
    agent, others = case("theirs", theirs.agent(theirs.channel()))
    async with app, agent:
        return await compare(effort, ours, others)
