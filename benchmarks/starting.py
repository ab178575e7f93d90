"""Starting: the processor time of `import effactor`, of the command's help, and of `@program`.

Each sample of the first two is a process of its own, which finds the modules compiled. A *cold
start* imports effactor, and starts and stops a system. It is measured with all modules compiled,
and with only those of the standard library, as in an image whose installer has compiled nothing.
"""

import asyncio
import os
import shutil
import sys
import sysconfig
from asyncio.subprocess import DEVNULL, PIPE
from pathlib import Path
from resource import RUSAGE_CHILDREN, getrusage
from statistics import median
from tempfile import TemporaryDirectory
from time import process_time
from typing import Any

from benchmarks.measuring import TIME_MARGIN, Comparison, Effort, Row, at_most
from effactor import program

TOPIC = "starting"

_FIVE_LINES = """
    left = yield from free_ask(stock, order.item)
    if left == 0:
        return "too late"
    payment = free_call(order.card.charge, order.price)
    yield from payment.timeout(5)"""
_WORKFLOW = "from effactor import free_ask, free_call\ndef buy(stock, order):" + 10 * _FIVE_LINES
_COLD_START = """
import asyncio
from effactor import ActorSystem

async def main():
    async with ActorSystem():
        pass

asyncio.run(main())
"""


async def rows(effort: Effort) -> list[Row]:
    await _sample()  # compiles the modules
    samples = [await _sample() for _ in range(effort.repetitions)]
    bare, ours, printed = (median(of_kind) for of_kind in zip(*samples, strict=True))
    what = "import effactor, beyond import asyncio"
    more = median(sample[1] - sample[0] for sample in samples)
    detail = f"{ours:.0f} ms against {bare:.0f} ms"
    defined = median(_definition() for _ in range(10 * effort.repetitions))
    return [
        Row(TOPIC, what, more, "ms", detail, at_most(46, TIME_MARGIN)),
        Row(
            TOPIC, "effactor --help", printed, "ms", "all of the process", at_most(130, TIME_MARGIN)
        ),
        Row(
            TOPIC,
            "@program on 50 lines",
            defined,
            "ms",
            "with its check",
            at_most(1.6, TIME_MARGIN),
        ),
        await _cold_start(effort),
    ]


async def _cold_start(effort: Effort) -> Row:
    """Compare two caches of bytecode: one with all modules, and one with the standard library."""
    comparison = Comparison({"all": [], "standard": []}, {})
    library = Path(sysconfig.get_path("stdlib")).relative_to("/")
    with TemporaryDirectory() as folder:
        await _milliseconds("-X", f"pycache_prefix={folder}/all", "-c", _COLD_START)
        shutil.copytree(Path(folder, "all", library), Path(folder, "standard", library))
        for _ in range(effort.repetitions):
            for cache, samples in comparison.samples.items():
                options = "-B", "-X", f"pycache_prefix={folder}/{cache}"
                samples.append(await _milliseconds(*options, "-c", _COLD_START))
    milliseconds = comparison.medians()
    detail = f"{milliseconds['standard']:.0f} ms against {milliseconds['all']:.0f} ms"
    detail += comparison.spread("standard", "all")
    ratio = comparison.ratio("standard", "all")
    return Row(TOPIC, "a cold start without bytecode", ratio, "x as long", detail)


def _definition() -> float:
    """Return the milliseconds in which `@program` looks for a forgotten `yield from`."""
    with TemporaryDirectory() as folder:
        file = Path(folder, "shop.py")
        file.write_text(_WORKFLOW, encoding="utf-8")
        names: dict[str, Any] = {"__name__": "shop"}
        exec(compile(_WORKFLOW, file, "exec"), names)  # noqa: S102
        began = process_time()
        program(names["buy"])
        return 1e3 * (process_time() - began)


async def _sample() -> tuple[float, float, float]:
    """Return the milliseconds of `import asyncio`, of `import effactor` and of the help."""
    return (
        await _milliseconds("-c", "import asyncio"),
        await _milliseconds("-c", "import effactor"),
        await _milliseconds("-m", "effactor", "--help"),
    )


async def _milliseconds(*arguments: str) -> float:
    before = seconds_of_children()
    await run_python(*arguments)
    return 1e3 * (seconds_of_children() - before)


def seconds_of_children() -> float:
    """Return the CPU time of all child processes that have ended."""
    usage = getrusage(RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


async def run_python(*arguments: str) -> None:
    environment = {k: v for k, v in os.environ.items() if k != "PYTHONDONTWRITEBYTECODE"}
    process = await asyncio.create_subprocess_exec(
        sys.executable, *arguments, stdout=DEVNULL, stderr=PIPE, env=environment
    )
    _, errors = await process.communicate()
    if process.returncode:
        msg = f"python {' '.join(arguments)} failed: {errors.decode()}"
        raise AssertionError(msg)
