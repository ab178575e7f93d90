"""The values and functions that connect the layers of a mixture of agents (`effactor.moa`).

Serialized flows refer to these by name, so every `Registry` contains them. The functions are
annotated with `Any`, so that `effactor.flow.check` accepts them next to any other step.
"""

# We turn off pyright's checks for unknown types, because a layer's result can have any type.
# pyright: reportUnknownMemberType=false, reportUnknownVariableType=false
# pyright: reportUnknownArgumentType=false

from dataclasses import dataclass
from typing import Any, Generic, final

from effactor._internal.typevars import T


@final
@dataclass(frozen=True)
class LayerOutput(Generic[T]):  # noqa: UP046
    """The output of an aggregator that has a directive for the next layer.

    Attributes:
        result: The layer's result.
        directive: An instruction for the next layer's proposers, or None.
    """

    result: T
    directive: Any = None


@final
@dataclass(frozen=True)
class Directed(Generic[T]):  # noqa: UP046
    """The input of proposers if the layer before returned a directive.

    Attributes:
        input: The input.
        directive: The directive.
    """

    input: T
    directive: Any


def directed(given: Any) -> Any:
    """Convert a layer's output to the next layer's input, attaching any directive."""
    if not isinstance(given, LayerOutput):
        return given
    if given.directive is None:
        return given.result
    return Directed(given.result, given.directive)


def output(answer: Any) -> LayerOutput[Any]:
    """Convert the result of an aggregator to a layer's output."""
    return answer if isinstance(answer, LayerOutput) else LayerOutput(answer)


def result(answer: Any) -> Any:
    """Return the result of the last layer."""
    return answer.result if isinstance(answer, LayerOutput) else answer
