"""Pickling for hosts: `Copier` pickles what travels over one link.

* A ref travels as its path and incarnation, and the link of the other end binds it.
* An error is pickled apart, so that one which cannot be rebuilt does not spoil its message.
* A class of a script travels whole only until the other end has confirmed it. That is quicker, and
  cloudpickle would replace the methods of the original with copies each time that it comes back.
"""

from __future__ import annotations

import io
import pickle
import traceback
from contextlib import suppress
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final

from effactor._arguments import imported
from effactor._quoting import quoted
from effactor.actors._ref import ActorRef, Unbound, binding_of
from effactor.actors._virtual import Address
from effactor_interpreters.fibers.exception_notes import note
from effactor_interpreters.runtime.asking.streamed_reply import END

if TYPE_CHECKING:
    from effactor_interpreters.hosts.calls import CallLink

_BASE: Final[Any] = imported(
    "a dispatcher of hosts", "cloudpickle", "cloudpickle", "processes"
).Pickler
_LOADING: Final[ContextVar[Copier]] = ContextVar("effactor_copier")
_WAY_OUT: Final = "send plain data, and create locks, files and connections in on_started"


class Copier:
    """Pickles and unpickles for one end of a link."""

    def __init__(self, link: CallLink) -> None:
        self.link: CallLink = link
        self.classes: dict[int, Any] = {}  # by their numbers; one table for a simulated link
        self.confirmed: dict[int, int] = {}  # the numbers that the other end knows, by `id`

    def dump(self, value: Any, error: BaseException | None = None) -> bytes:
        """Pickle a value, in which *error* is not pickled apart, or raise a TypeError."""
        pickler = _Pickler(out := io.BytesIO())
        pickler.copier, pickler.error, pickler.new = self, error, {}
        try:
            pickler.dump((value, pickler.new))  # which is filled by then
        except Exception as why:
            text = f"a value cannot be sent to another process: {quoted(why)}; {_WAY_OUT}"
            raise TypeError(text) from None
        return out.getvalue()

    def load(self, data: bytes) -> Any:
        """Unpickle a value, or raise a TypeError."""
        outer = _LOADING.set(self)
        try:
            value, new = pickle.loads(data)  # noqa: S301 - a home and its hosts trust each other
        except Exception as why:
            raise TypeError(
                f"a value from another process cannot be rebuilt: {quoted(why)}; its class must be "
                "installed on both ends, and work with pickle"
            ) from None
        finally:
            _LOADING.reset(outer)
        if new:
            self.classes |= new
            self.confirm(list(new))
            self.link.post("confirm", list(new))
        return value

    def confirm(self, numbers: list[int]) -> None:
        """Learn that the other end has these classes."""
        self.confirmed |= {id(self.classes[number]): number for number in numbers}


def is_local_code(value: object) -> bool:
    """Tell whether a value is a class that another process cannot import."""
    return isinstance(value, type) and (value.__module__ == "__main__" or "<" in value.__qualname__)


class _Pickler(_BASE):  # type: ignore[misc]  # cloudpickle has no types
    copier: Copier
    error: BaseException | None
    new: dict[int, Any]

    def reducer_override(self, value: Any) -> Any:
        copier = self.copier
        if type(value) is ActorRef:
            return _reduced_ref(copier, value)
        if value is END:
            return _end, ()
        if isinstance(value, BaseException) and value is not self.error:
            return _error, _parts(copier, value)
        if is_local_code(value):
            number = copier.confirmed.get(id(value), id(value) * copier.link.sign)
            copier.classes[number] = value
            if hasattr(copier.link.pipe, "classes") or id(value) in copier.confirmed:
                return _class, (number,)
            self.new[number] = value
        return super().reducer_override(value)  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]


def _reduced_ref(copier: Copier, ref: ActorRef[Any]) -> Any:
    bound, system = binding_of(ref), copier.link.system
    if type(bound) is Address:
        return ActorRef, (ref.path, None, bound)
    if getattr(bound, "system", system) is not system:
        raise TypeError(f"{ref!r} belongs to another system")
    return NotImplemented if isinstance(bound, Unbound) else (_ref, (ref.path, ref.incarnation))


def _parts(copier: Copier, error: BaseException) -> tuple[bytes, str, str]:
    """Return the pickle of an error, which is empty if there is none, its text and traceback."""
    data = b""
    with suppress(TypeError):
        data = copier.dump((error, error.args, error.__cause__), error)
    told: Any = traceback.TracebackException.from_exception(error)
    told.__notes__ = None  # they are in the pickle
    where = "".join(told.format()) if error.__traceback__ else ""
    return data, "".join(told.format_exception_only()).strip(), where


def _error(data: bytes, text: str, where: str) -> BaseException:
    error: BaseException
    try:
        # With `args`, because a constructor that builds the text has built it twice.
        error, error.args, error.__cause__ = _LOADING.get().load(data)
    except Exception:
        error = RuntimeError(text)
        note(error, "its class cannot be rebuilt in this process; give the class a __reduce__")
    if where:
        note(error, f"raised in another process:\n{where.rstrip()}")
    return error


def _ref(path: str, incarnation: int | None) -> ActorRef[Any]:
    return _LOADING.get().link.bind(ActorRef(path, incarnation, Unbound(path)))


def _class(number: int) -> Any:
    return _LOADING.get().classes[number]


def _end() -> Any:
    return END
