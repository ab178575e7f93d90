"""Find a call in a program's body whose result differs in a replay, such as `datetime.now()`.

It only explains why a run does not fit its journal. So it goes by names, and may miss a call.
"""

from __future__ import annotations

import re
from types import FunctionType
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.durable.global_reads import global_reads
from effactor_interpreters.fibers.source_lines import is_users

if TYPE_CHECKING:
    from collections.abc import Iterable

_REPLACEMENTS: Final = {
    "free_now": re.compile(r".+\.(now|utcnow|today)|(time\.)?(time|monotonic)(_ns)?"),
    "free_uuid": re.compile(r"(uuid\.)?uuid[147]|secrets\.token_\w+"),
    "free_random": re.compile(r"(random\.)?(random|randint|randrange|uniform|choice|shuffle)"),
}
"""The calls that each operation replaces."""


class UnstableCall(NamedTuple):
    """A call such as `datetime.now`, the function that makes it, and the operation to use."""

    call: str
    function: str
    replacement: str

    def describe(self) -> str:
        """Say what is wrong, and what to write."""
        return (
            f"{self.function} calls {self.call}(), which returns another value in each replay, so "
            f'write "yield from {self.replacement}()" in the program'
        )


def find_unstable_call(bodies: Iterable[FunctionType]) -> UnstableCall | None:
    """Search the bodies of programs, and the plain functions of the user's that they call."""
    functions = list(bodies)
    for function in functions:  # it grows meanwhile
        for read in global_reads(function.__code__):
            if not read.is_called:
                continue
            called = function.__globals__.get(read.variable)
            if type(called) is FunctionType and is_users(called.__code__.co_filename):
                if called not in functions:
                    functions.append(called)
                continue
            call = ".".join((read.variable, *read.attributes))
            for replacement, pattern in _REPLACEMENTS.items():
                if pattern.fullmatch(call):
                    return UnstableCall(call, function.__name__, replacement)
    return None
