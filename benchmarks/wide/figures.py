"""The rows of the topic `wide`."""

from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks.measuring import Effort, Row
from benchmarks.wide import commands, interpreters, methods, nodes

SECTIONS: Final = (
    interpreters.live,
    methods.of_coroutines,
    methods.of_threads,
    interpreters.simulated,
    nodes.with_latency,
    interpreters.dry,
    interpreters.durable,
    methods.of_persistent_actors,
    commands.processes,
)


async def rows(effort: Effort) -> list[Row]:
    # Not in the folder for temporary files, which may be in memory.
    with TemporaryDirectory(prefix=".bench-", dir=".") as folder:
        return [row for section in SECTIONS for row in await section(effort, Path(folder))]
