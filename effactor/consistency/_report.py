"""`Report`: the result of a check."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from effactor.errors import Undecided

Verdict = Literal["ok", "violated", "unknown"]


@dataclass(frozen=True)
class Report:
    """The result of a check.

    `bool(report)` is True for the verdict `"ok"` and False for `"violated"`. For `"unknown"` it
    raises `Undecided`.

    Attributes:
        verdict: `"ok"`, `"violated"`, or `"unknown"` if the limit was reached first.
        operations: The number of checked operations, without failed ones.
        configurations: The number of explored configurations.
        limit: The maximum number of configurations.
    """

    verdict: Verdict
    operations: int
    configurations: int
    limit: int

    @property
    def ok(self) -> bool:
        """Whether the verdict is `"ok"`."""
        return self.verdict == "ok"

    def __bool__(self) -> bool:
        if self.verdict == "unknown":
            raise Undecided(self.operations, self.limit)
        return self.verdict == "ok"
