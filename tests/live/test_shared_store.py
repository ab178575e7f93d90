"""Several real processes share one file as the store of the same persistent actor."""

from __future__ import annotations

import json
import subprocess
import sys
from contextlib import ExitStack
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from pathlib import Path

HOST = """
import asyncio, sys
from effactor import Actor, ActorSystem, SendOptions, virtual

class Counter(Actor[int], persistent="counter"):
    count = 0
    def on_receive(self, message):
        self.count += 1
        return self.count
    def save_state(self): return self.count
    def load_state(self, state): self.count = state

async def main():
    async with ActorSystem(store=sys.argv[1]) as system:
        print("ready", flush=True)
        input()
        ref, shared, own = virtual(Counter, "a"), [], []
        for number in range(20):
            shared.append(await system.ask(ref, 1, options=SendOptions(id=str(number))))
            own.append(await system.ask(ref, 1))
        print([shared, own])

asyncio.run(main())
"""


@pytest.mark.slow
def test_each_message_counts_once_whichever_process_handles_it(tmp_path: Path) -> None:
    command = [sys.executable, "-c", HOST, str(tmp_path / "shop.db")]
    with ExitStack() as stack:
        pipe = subprocess.PIPE
        hosts = [
            stack.enter_context(subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True))
            for _ in range(3)
        ]
        for host in hosts:
            assert host.stdout is not None
            assert host.stdout.readline() == "ready\n"
        for host in hosts:
            print(file=host.stdin, flush=True)
        shared, own = zip(*(json.loads(host.communicate()[0]) for host in hosts), strict=True)
    assert shared[0] == shared[1] == shared[2]
    assert sorted([*shared[0], *own[0], *own[1], *own[2]]) == list(range(1, 81))
