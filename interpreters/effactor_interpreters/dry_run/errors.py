"""The error of a dry run that lacks an answer."""

from typing import override

from effactor._internal.errors import EffactorError


class MissingAnswer(EffactorError):
    """The dry run needs a result for an operation, but `answers=` has none, or has `never()`.

    Attributes:
        operation: The operation, as text.
        advice: The stub to add.
    """

    def __init__(self, operation: str, advice: str) -> None:
        super().__init__(operation, advice)
        self.operation = operation
        self.advice = advice

    @override
    def __str__(self) -> str:
        return f"no answer for {self.operation}: {self.advice}"
