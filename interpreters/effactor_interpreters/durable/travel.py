"""`Travel` writes a step as text, so that any worker of Temporal can perform it."""

from __future__ import annotations

from functools import partial
from inspect import isclass, isroutine
from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor._fields import fields
from effactor._quoting import class_of
from effactor.topics._topic import Topic
from effactor_interpreters.durable.steps import STEPS
from effactor_interpreters.storage.values import Values

if TYPE_CHECKING:
    from effactor_interpreters.durable.programs import Programs


_KINDS: Final = {kind.__name__: kind for kind in STEPS}


@final
class Travel(Values):
    """Encodes and decodes the operations of steps."""

    def __init__(self, programs: Programs) -> None:
        named = {
            f"{module}:{name}": each
            for module, names in programs.modules().items()
            for name, each in names.items()
            if callable(each) or class_of(each) is Topic
        }
        # These are private to `Values`, and this is one of them.
        super().__init__(programs.values.renames, named | programs.values._shared)  # noqa: SLF001

    @override
    def _plain(self, value: Any, outer: tuple[int, ...], defect: object) -> Any:
        plain, cls = partial(self._plain, outer=(*outer, id(value)), defect=defect), class_of(value)
        if cls in STEPS:
            return {"$step": plain([cls.__name__, dict(fields(value) or ())])}
        if id(value) not in self._shared_as:
            if cls is partial:
                return {"$partial": plain([value.func, value.args, value.keywords])}
            if (
                isroutine(value)
                and id(owner := getattr(value, "__self__", value)) in self._shared_as
            ):
                return {"$method": plain([owner, value.__name__])}
            if isroutine(value) or isclass(value) or cls is Topic:
                raise TypeError(
                    "on Temporal it travels by its name; define or import it at the top of a "
                    "module of the programs, or name it, or the object of a method, in shared="
                )
        return super()._plain(value, outer, defect)

    @override
    def _read(self, data: dict[str, Any]) -> Any:
        if parts := data.get("$step"):
            return _KINDS[parts[0]](**parts[1])
        if parts := data.get("$partial"):
            return partial(parts[0], *parts[1], **parts[2])
        if (parts := data.get("$method")) and id(parts[0]) in self._shared_as:
            return getattr(*parts)
        return super()._read(data)
