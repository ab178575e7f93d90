"""The errors of flows."""

from typing import Any, override

from effactor._internal.errors import EffactorError, exported_by
from effactor._internal.quoting import outlined


@exported_by("effactor.flow")
class BadFlow(EffactorError, ValueError):
    """A text is not a valid flow, or a flow cannot be written as text.

    Attributes:
        problems: The problems, each with its location.
    """

    def __init__(self, problems: tuple[str, ...]) -> None:
        super().__init__(problems)
        self.problems = problems

    @override
    def __str__(self) -> str:
        return "\n".join(self.problems)


@exported_by("effactor.flow")
class FilterFailed(EffactorError):
    """The predicate of a flow's `filter` was false.

    Attributes:
        value: The value that did not pass.
    """

    _user_values = ("value",)

    def __init__(self, value: object) -> None:
        super().__init__(value)
        self.value = value

    @override
    def __str__(self) -> str:
        return f"filter: the predicate is false for {outlined(self.value)}"


@exported_by("effactor.flow")
class GuardFailed(EffactorError):
    """The check of a flow's `guard` returned false.

    Attributes:
        value: The value that did not pass.
    """

    _user_values = ("value",)

    def __init__(self, value: object) -> None:
        super().__init__(value)
        self.value = value

    @override
    def __str__(self) -> str:
        return f"guard: the check is false for {outlined(self.value)}"


@exported_by("effactor.flow")
class NoBranch(EffactorError, LookupError):
    """The output of a flow has a type for which `branch` has no flow.

    Attributes:
        value: The output.
        types: The types that have a branch.
    """

    _user_values = ("value",)

    def __init__(self, value: object, types: tuple[type[Any], ...]) -> None:
        super().__init__(value, types)
        self.value = value
        self.types = types

    @override
    def __str__(self) -> str:
        names = ", ".join(kind.__name__ for kind in self.types)
        return (
            f"branch: no flow for {type(self.value).__name__}, got {outlined(self.value)}; "
            f"there are branches for {names}; add one for object as the default"
        )


@exported_by("effactor.flow")
class LoopExhausted(EffactorError, RuntimeError):
    """A flow's loop did not end within its maximum number of rounds.

    Attributes:
        max_iter: The maximum number of rounds.
        value: The input of the next round.
    """

    _user_values = ("value",)

    def __init__(self, max_iter: int, value: object) -> None:
        super().__init__(max_iter, value)
        self.max_iter = max_iter
        self.value = value

    @override
    def __str__(self) -> str:
        return (
            f"loop: no Done within max_iter={self.max_iter} rounds; "
            f"the input of the next round is {outlined(self.value)}"
        )
