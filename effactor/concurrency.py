"""Concurrency: run several programs at the same time.

The functions take programs and return a program::

    from effactor import free_sleep, pure, run_free
    from effactor.concurrency import gather, race

    assert run_free(gather([pure(1), pure(2)])) == [1, 2]
    assert run_free(race(pure("fast"), free_sleep(5).then(pure("slow")))) == "fast"

* `gather`, `traverse` and `zip_`: the results of all programs
* `race`, `first_success` and `at_least`: the results of the first programs
* `Fiber`: a program in the background, started with `program.fork()`
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor.programs.concurrency.at_least import at_least
from effactor.programs.concurrency.first_success import first_success
from effactor.programs.concurrency.fork import Fiber
from effactor.programs.concurrency.parallel import Quorum, gather, never, traverse
from effactor.programs.concurrency.race import race
from effactor.programs.concurrency.zip import zip_
from effactor.public_names import public_names

__all__ = [
    "Fiber",
    "Quorum",
    "at_least",
    "first_success",
    "gather",
    "never",
    "race",
    "traverse",
    "zip_",
]

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__)
