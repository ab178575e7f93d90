"""Keeps the keys inside a step whose arguments match the journal, but have another digest.

The key of a checkpoint or of a subtask contains a digest of its arguments, which usually come from
those of its step. A replay accepts two differences that change such digests:

* The text of an error has lost its values: see `texts_with_values`. We give the step its former
  texts, so it gets the same arguments as before.
* A field's default has changed, and a digest omits the fields that have their default. The journal
  does not have the former default, so the step gets `has_other_digest`. It is stuck at its first
  checkpoint, and a step without checkpoints continues.

Invariant: a later attempt of a `retry` is treated like the attempt whose key it repeats.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, final

from effactor._internal.quoting import class_of
from effactor.programs._structure import ProgramNode, fields
from effactor.topics._errors import Undecodable, Unencodable
from effactor_interpreters.storage.values import Values
from effactor_interpreters.storage.values.digests import StrictDigest

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.texts_with_values import RewrittenText
    from effactor_interpreters.durable.records.steps import DurableStep


class _Difference(NamedTuple):
    """How to perform the attempts of a step whose arguments now have *digest*."""

    digest: str
    operation: Any
    has_other_digest: bool


@final
class FormerArguments:
    """The steps of one run whose arguments differ from those with which they have begun."""

    def __init__(self, values: Values) -> None:
        self._values = values
        self._differences: dict[str, _Difference] = {}  # by the key of the step

    def compare(
        self,
        step: DurableStep,
        stored: str,
        digest_of: Callable[[Any], str],
        texts: list[RewrittenText],
    ) -> None:
        """Remember a step that has matched the digest *stored*, after *texts* were put back.

        *digest_of* returns the digest of an operation's arguments.
        """
        operation = _with_texts(step.operation, texts, self._values) if texts else step.operation
        has_other_digest = _part_in_keys(digest_of(operation)) != _part_in_keys(stored)
        if texts or has_other_digest:
            difference = _Difference(digest_of(step.operation), operation, has_other_digest)
            self._differences.setdefault(step.key, difference)

    def applied_to(self, step: DurableStep, digest: str) -> DurableStep:
        """Return *step*, whose arguments have *digest*, as the engine must perform it."""
        difference = self._differences.get(step.key)
        if difference is None or difference.digest != digest:
            return step
        return step._replace(
            operation=difference.operation, encoded="", has_other_digest=difference.has_other_digest
        )


def _part_in_keys(digest: str) -> str:
    return StrictDigest.parse(digest.partition("+")[0]).without_defaults


def _with_texts(value: Any, texts: list[RewrittenText], values: Values) -> Any:
    """Return *value* with the former *texts*. Only the parts that have such a text are copied."""
    cls = class_of(value)
    if values.shared_name(value) is not None:
        return value
    if cls is str:
        return next((each.former for each in texts if each.current is value), value)
    restore = partial(_with_texts, texts=texts, values=values)
    if cls is tuple:
        return tuple(map(restore, value))
    if cls is list:
        return list(map(restore, value))
    if cls is dict:
        return {restore(key): restore(item) for key, item in value.items()}
    if cls is partial:
        return partial(value.func, *restore(value.args), **restore(value.keywords))
    if issubclass(cls, ProgramNode):
        node = cls.__new__(cls)
        for name, content in fields(value):
            setattr(node, name, restore(content))
        return node
    # Only the codec can copy an instance of any class. What it refuses, such as a function, stays.
    with suppress(Unencodable, Undecodable):
        encoded = values.dumps(value)
        rewritten = encoded
        for each in texts:
            rewritten = rewritten.replace(values.dumps(each.current), values.dumps(each.former), 1)
        if rewritten != encoded:
            return values.loads(rewritten)
    return value
