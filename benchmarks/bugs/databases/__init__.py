"""Five races between a web service and its real Postgres, Redis and SQLite, and what finds them.

* `service`, `deployment`, `scenarios`: what a user would write
* `searching`, `with_frontrun`: the searches of effactor, and those of frontrun
* `figures`: the private servers, and the rows of the table
"""

from importlib import import_module

from benchmarks.durable import in_a_process
from benchmarks.measuring import Effort, Row

TOPIC = "databases"


async def rows(effort: Effort) -> list[Row]:
    """Measure in a new process, because the searches need event loops of their own."""
    made: list[Row] = in_a_process(_rows, effort)
    return made


def _rows(effort: Effort) -> object:
    return list(import_module("benchmarks.bugs.databases.figures").measure(effort))
