"""One double spend and its fix, in 24 usual stacks of Python services.

* `wallet`, `two_payments`: the data, and the ways in which a test pays twice at once
* `services`, `django_service`: what a user would write
* `catalogue`: the stacks, and what a search must show for each
* `searching`: the searches in one stack
* `thread_races`, `with_effactor`, `with_frontrun`: four races with psycopg2, and both tools
* `figures`: the private servers, and the rows of the table
"""

from importlib import import_module

from benchmarks.measuring import Effort, Row

TOPIC = "stacks"


async def rows(effort: Effort) -> list[Row]:
    """Measure each stack in a new process, because Django can be configured only once."""
    return list(import_module("benchmarks.bugs.stacks.figures").measure(effort))
