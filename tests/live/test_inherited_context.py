"""A thread that inherits its context never acts for the step that has started it."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest
from waiting import TIMEOUT

pytestmark = pytest.mark.process

SCRIPT: Final = """
import asyncio, json
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar

from effactor import ActorSystem, free_call, program
from effactor.durable import Durable
from effactor.programs import checkpoint, step_key, step_progress

POOL = ThreadPoolExecutor(1)
REQUEST = ContextVar("request", default=None)
both_are_running = asyncio.Barrier(2)


def or_refusal(function, *args):
    try:
        return function(*args)
    except RuntimeError:
        return "refused"


async def key_of_checkpoint():
    return await checkpoint("key", or_refusal, step_key)


def in_pool(loop):
    on_loop = asyncio.run_coroutine_threadsafe(key_of_checkpoint(), loop)
    return {
        "key": or_refusal(step_key),
        "progress": or_refusal(step_progress, 50),
        "checkpoint in a new loop": asyncio.run(key_of_checkpoint()),
        "checkpoint on the loop": on_loop.result(),
        "request": REQUEST.get(),
    }


async def charge():
    REQUEST.set("first")
    loop = asyncio.get_running_loop()
    await both_are_running.wait()
    seen = await loop.run_in_executor(POOL, in_pool, loop)
    seen["to_thread has the key"] = await asyncio.to_thread(step_key) == step_key()
    await both_are_running.wait()
    return seen


@program
def pay():
    return (yield from free_call(charge))


async def main():
    async with ActorSystem() as system:
        async with Durable(system, "runs.db", [pay]) as durable:
            stored = await asyncio.gather(*(durable.run(pay(), id=id) for id in "ab"))
        print(json.dumps(stored))


asyncio.run(main())
"""


@pytest.mark.parametrize("inherits", [0, 1])
def test_a_thread_of_a_pool_has_no_step(tmp_path: Path, inherits: int) -> None:
    (tmp_path / "shop.py").write_text(SCRIPT)
    command = [sys.executable, "-X", f"thread_inherit_context={inherits}", "shop.py"]
    output = subprocess.check_output(command, cwd=tmp_path, timeout=TIMEOUT)
    expected = {
        "key": "refused",
        "progress": "refused",
        "checkpoint in a new loop": "refused",
        "checkpoint on the loop": "refused",
        "request": "first" if inherits else None,
        "to_thread has the key": True,
    }
    assert json.loads(output) == [expected, expected]
