"""`RunContent`: what the id of a run in memory stands for, so that a repetition can be recognized.

A call is compared by the digest of its arguments, as in `Durable`. The parts that the digest leaves
out, because they cannot be stored, are compared with `==`. So is any program that is not a call.

Invariants:

* A comparison never raises. An `==` that raises means "different".
* We keep no object alive that equals only itself, unless its class allows no weak reference. Once
  such an object is gone, nobody can pass it again.

Rejected: `==` on whole calls. It refuses the repetition of a call whose run has changed a list
among its arguments.
"""

import weakref
from collections.abc import Callable, Mapping
from contextlib import suppress
from types import MethodType
from typing import TYPE_CHECKING, Any, Final, cast, final, override

from effactor._internal.lazy_annotations import cached_signature
from effactor._internal.quoting import class_of, quoted
from effactor._steps.scopes import current_scope
from effactor.programs._effects import Handling
from effactor.programs._names import name_of
from effactor.programs._program import AnyProgram, Block, Handle
from effactor.programs._runs import other_call_error, other_start_error
from effactor.programs._services import _Offer
from effactor.programs._structure import with_leaves
from effactor.topics._errors import Unencodable, unencodable_as
from effactor_interpreters.runtime.persistence.encoding import encoding_of

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System

type _Call = Block[Any, Any, Any]

_GONE: Final = object()


@final
class _Part:
    """One object of a program, for comparisons. *is_weak* holds it weakly, if that is possible."""

    __slots__ = ("_reference", "_value")

    def __init__(self, value: object, *, is_weak: bool = False) -> None:
        self._value = value
        self._reference: Callable[[], object] | None = None
        with suppress(TypeError):
            if type(value) is MethodType:  # it equals only the methods of the same object
                self._reference = weakref.WeakMethod(value)
            elif is_weak or not _has_equality(value):
                self._reference = weakref.ref(value)
        if self._reference is not None:
            self._value = None

    @property
    def value(self) -> object:
        if self._reference is None:
            return self._value
        value = self._reference()
        return _GONE if value is None else value

    @override
    def __eq__(self, other: object) -> bool:
        if type(other) is not _Part:
            return False
        mine = self.value
        theirs = other.value
        if mine is _GONE or theirs is _GONE:
            return False
        try:
            return mine is theirs or bool(mine == theirs)
        except Exception:  # for example, the result for two arrays has no truth value
            return False

    __hash__ = None  # type: ignore[assignment]  # pyright: ignore[reportAssignmentType]


def _has_equality(value: object) -> bool:
    return class_of(value).__eq__ is not object.__eq__


def _part_of_tree(node: object, leaf: object) -> _Part:
    """Return what we compare of one value in a program or a handler.

    Of a provided session or client that is only its class, because each request may have its own.
    """
    is_service = isinstance(node, _Offer) and not isinstance(leaf, type)
    return _Part(class_of(leaf) if is_service and not _has_equality(leaf) else leaf)


def _compared_tree(program: AnyProgram) -> tuple[AnyProgram, list[tuple[_Call, object]]]:
    """Return what we compare of a program, and the arguments without `__eq__` of its calls.

    The tree has only the classes of those arguments, so that an error can name the one that is new.
    """
    left_out: list[tuple[_Call, object]] = []

    def part_of(node: object, leaf: object) -> _Part:
        if not isinstance(node, Block):
            return _part_of_tree(node, leaf)
        call: _Call = node  # pyright: ignore[reportUnknownVariableType]
        if leaf is call.function or _has_equality(leaf):
            return _Part(leaf)
        left_out.append((call, leaf))
        return _Part(class_of(leaf))

    return with_leaves(program, part_of), left_out


@final
class RunContent:
    """What an id stands for.

    Args:
        where: The verb, for errors.
        is_compared: Whether to refuse a call that is too large to be compared.
        is_id_chosen: False if effactor has generated the id. Hardly anybody repeats such a call, so
            we keep none of its arguments alive.
    """

    __slots__ = ("_compared", "_handlers", "_left_out", "_name", "is_id_chosen")

    def __init__(
        self,
        where: str,
        system: System,
        program: AnyProgram,
        *,
        is_compared: bool,
        is_id_chosen: bool = True,
    ) -> None:
        self.is_id_chosen: Final = is_id_chosen
        self._name: Final = name_of(program)
        self._handlers: tuple[object, ...] = ()  # of the `handle` calls around the program
        self._left_out: tuple[_Part, ...] = ()  # what `_compared` does not cover
        self._compared: str | AnyProgram  # the digest of a call, or else a copy of the program
        call = program
        while isinstance(call, Handle):
            self._handlers += (with_leaves(Handling[Any](call.table), _part_of_tree),)
            call = call.source
        if not isinstance(call, Block):
            self._compared, arguments = _compared_tree(program)
            self._left_out = tuple(_Part(argument) for _call, argument in arguments)
            return
        scope = current_scope.get()
        refuses_too_large = scope is None or scope.work.refuses_too_large_calls
        left_out: list[object] = []
        try:
            self._compared = encoding_of(system).values.loose_digest(
                [self._name, *_arguments_of(call).items()],
                with_owners=True,
                refuses_too_large=is_compared and refuses_too_large,
                left_out=left_out,
            )
        except Unencodable as error:
            subject = f"{where}: the call of {self._name}"
            raise unencodable_as(subject, subject, error.reason) from None
        self._left_out = tuple(_Part(part, is_weak=not is_id_chosen) for part in left_out)

    def check_repetition(
        self, where: str, system: System, run_id: str, program: AnyProgram
    ) -> None:
        """Raise `ValueError` unless *program* repeats the program that has the id.

        Like `Durable`, this accepts a call with or without its handlers.
        """
        other = RunContent(where, system, program, is_compared=True)
        is_same_kind = type(self._compared) is type(other._compared)
        has_same_parts = len(self._left_out) == len(other._left_out)
        if not (is_same_kind and has_same_parts and self._compared == other._compared):
            if where == "free_start":
                raise other_call_error(run_id)
            raise other_start_error(where, run_id, self._name, other._name)
        owner = f"{where}: the id {quoted(run_id)} belongs to {self._name}"
        for index, part in enumerate(other._left_out):
            if part != self._left_out[index]:
                raise ValueError(
                    f"{owner} with other arguments: the {class_of(part.value).__name__} in "
                    f"{_place_of(index, system, program)} is not equal to that of the first call; "
                    "use another id for another request, give the class of a request __eq__, and "
                    "pass a session or a client with provide(...) and not as an argument"
                )
        if self._handlers and other._handlers and self._handlers != other._handlers:
            raise ValueError(
                f"{owner} with other effect handlers; call handle(...) once and keep its result, "
                "provide equal values, or use another id"
            )


def _arguments_of(call: _Call) -> Mapping[str, object]:
    """Return the arguments by the names of their parameters, with the defaults."""
    function = cast("Any", call.function).function
    try:
        bound = cached_signature(function).bind(*call.args, **call.kwargs)
    except TypeError:  # the run itself reports that the arguments do not fit
        return {"*args": call.args, "**kwargs": call.kwargs}
    bound.apply_defaults()
    return dict(bound.arguments)


def _place_of(index: int, system: System, program: AnyProgram) -> str:
    """Name the argument in *program* that has the part with this *index* among those left out."""
    call = program
    while isinstance(call, Handle):
        call = call.source
    if not isinstance(call, Block):
        inner_call, part = _compared_tree(program)[1][index]
        names = (name for name, argument in _arguments_of(inner_call).items() if argument is part)
        return next((f"the argument {quoted(name)}" for name in names), "its arguments")
    parts: list[object] = []
    for name, argument in _arguments_of(call).items():
        encoding_of(system).values.loose_digest(argument, left_out=parts)
        if index < len(parts):
            return f"the argument {quoted(name)}"
    return "its arguments"
