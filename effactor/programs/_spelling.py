"""The repr of a program: the expression that builds it.

Each node returns a `Spelling` from its method `__effactor_spelling__`, and so do a few values that
programs hold, such as topics. `expression` writes that spelling as text. `copy.replace` of an
operation calls it, so that the builder checks the new values.

Invariants:

* Evaluating the text gives an equal program, if its functions and values can be evaluated, and if
  it is not shortened.
* The work is bounded by the length of the text, however deep a program is and however often it
  repeats a node.
* The user's values go through `quoted`, which hides secrets.
* Inside `quoted`, a program is written by `_structure.render`, as its classes and fields. Journals
  store those texts, and a workflow may pass the text of an error to a step, so they must not
  change.
* A stored run may have passed a repr of that form to a step. So we report both forms to
  `on_outline`, with which a replay recognizes the step.
"""

import functools
import inspect
import keyword
import math
from collections.abc import Callable, Iterable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from types import FunctionType, MethodType, NoneType, UnionType
from typing import Any, Final, NamedTuple, get_args, get_origin

from effactor._internal.lazy_annotations import cached_signature
from effactor._internal.module_names import is_effactor_module
from effactor._internal.quoting import (
    class_of,
    is_quoting,
    is_shared,
    noted_outline,
    quoted,
    repr_fields,
    stable_repr,
    without_credentials,
)
from effactor.programs._structure import ProgramNode, render


@dataclass(frozen=True, slots=True)
class Spelling:
    """A call that builds a value.

    Attributes:
        function: What is called. In `catch(Error)(function)` it is itself a `Spelling`.
        is_method: Whether the first of *args* is written before the name of the function.
    """

    function: Any
    args: tuple[object, ...]
    kwargs: Mapping[str, object]
    is_method: bool = False

    def called_with(self, argument: object) -> Spelling:
        """Return the spelling of a call of this spelling's result."""
        return Spelling(self, (argument,), {})


@dataclass(frozen=True, slots=True)
class Verbatim:
    """Stands in a spelling for a value that no expression builds."""

    text: str


AND: Final = Verbatim("&")
"""As the function of a spelling, it stands for the operator between its two arguments."""


def spelled(function: Any, /, *args: Any, **kwargs: Any) -> Spelling:
    """Spell a call of one of our builders, without the keywords that have their default."""
    return Spelling(function, args, _without_defaults(function, kwargs))


def spelled_method(cls: type[Any], name: str, /, *args: Any, **kwargs: Any) -> Spelling:
    """Like `spelled`, for a method of *cls*. The first of *args* is its object."""
    method = getattr(cls, name)
    return Spelling(method, args, _without_defaults(method, kwargs), is_method=True)


def spell_as(function: Callable[..., object], spell: Callable[..., Spelling]) -> None:
    """Spell the node that holds a builder's internal *function* as the call of that builder.

    *spell* gets the arguments of a `@program` function, or the source of a `bind`.
    """
    vars(function)["__effactor_spell__"] = spell


def spelling_of_builder(function: object, *args: object) -> Spelling | None:
    """Return the spelling that `spell_as` has declared for *function*, if any."""
    spell = vars(function).get("__effactor_spell__") if type(function) is FunctionType else None
    return None if spell is None else spell(*args)


def _without_defaults(
    function: Callable[..., object], kwargs: dict[str, object]
) -> dict[str, object]:
    if not kwargs:
        return kwargs
    parameters = cached_signature(function).parameters

    def is_default(name: str, value: object) -> bool:
        default = parameters[name].default if name in parameters else inspect.Parameter.empty
        return type(value) is type(default) and value == default

    return {name: value for name, value in kwargs.items() if not is_default(name, value)}


class _Limits(NamedTuple):
    characters: int
    characters_of_value: int
    levels: int
    items: int


# A program that exceeds the first limits is written again, within the second ones.
_WHOLE: Final = _Limits(characters=5_000, characters_of_value=5_000, levels=40, items=5_000)
_SHORTENED: Final = _Limits(characters=1_000, characters_of_value=200, levels=6, items=10)

_current_writer: ContextVar[_Writer | None] = ContextVar("effactor_repr", default=None)
"""The writer of the outermost program. A program inside a user's value counts towards its limits.
"""


def expression(node: ProgramNode) -> str:
    """Return the repr of a program. `...` stands for what is left out of a very large one."""
    outer = _current_writer.get()
    if outer is not None:
        return outer.write(node)
    if is_quoting():
        return render(node)
    writer = _Writer(_WHOLE)
    text = writer.write_root(node)
    if writer.is_incomplete:
        text = _Writer(_SHORTENED).write_root(node)
    return noted_outline(text, lambda: stable_repr(node))


class _Writer:
    def __init__(self, limits: _Limits) -> None:
        self.is_incomplete = False
        self._limits = limits
        self._room = limits.characters
        self._level = 0

    def write_root(self, node: ProgramNode) -> str:
        token = _current_writer.set(self)
        try:
            # A secret may be recognized only by the key before it, so look at the whole text.
            return without_credentials(self.write(node))
        finally:
            _current_writer.reset(token)

    def write(self, value: object) -> str:
        if self._room <= 0:
            return self._gap()
        room = self._room
        text = self._text(value)
        self._room = room - len(text)
        self.is_incomplete |= self._room <= 0
        return text

    def _gap(self) -> str:
        self.is_incomplete = True
        return "..."

    def _text(self, value: Any) -> str:
        if is_shared(value):
            return quoted(value)
        spelling = _spelling_of(value)
        if spelling is not None:
            return self._one_level_deeper(self._chain, spelling)
        cls = class_of(value)
        if cls in {list, tuple, dict}:
            return self._one_level_deeper(self._container, value)
        if cls in {set, frozenset} and 0 < len(value) <= self._limits.items:
            return self._one_level_deeper(self._set, value)
        if get_origin(value) is not None and get_args(value):
            return self._one_level_deeper(self._type_with_arguments, value)
        if cls is functools.partial:
            arguments = ", ..." if value.args or value.keywords else ""  # they may be secrets
            return f"functools.partial({self.write(value.func)}{arguments})"
        if cls is MethodType and is_effactor_module(class_of(value.__self__).__module__):
            return f"{self.write(value.__self__)}.{value.__name__}"  # such as `ref.free_tell`
        if name := _name_or_literal(value):
            return name
        # `quoted` would write these fields too, but only the first items of a list in them.
        fields = repr_fields(value)
        if fields is not None:
            return self._one_level_deeper(self._call, Spelling(cls, (), dict(fields)))
        return quoted(value, self._limits.characters_of_value)

    def _one_level_deeper[T](self, write: Callable[[T], str], value: T) -> str:
        if self._level == self._limits.levels:
            return self._gap()
        self._level += 1
        try:
            return write(value)
        finally:
            self._level -= 1

    def _chain(self, spelling: Spelling) -> str:
        """Write a call, and the calls on whose result it is a method.

        We go from the last method to the first, because a chain may have a million links.
        """
        methods: list[str] = []
        link: Spelling | None = spelling
        start: object = None
        while link is not None and link.is_method and self._room > 0:
            start, *args = link.args
            name = link.function.__name__
            self._room -= len(f".{name}()")
            methods.append(f".{name}({self._arguments(args, link.kwargs)})")
            link = _spelling_of(start)
        first = self.write(start) if link is None or link.is_method else self._call(link)
        return first + "".join(reversed(methods))

    def _call(self, spelling: Spelling) -> str:
        if spelling.function is AND:
            return f"({' & '.join(map(self.write, spelling.args))})"
        return f"{self.write(spelling.function)}({self._arguments(spelling.args, spelling.kwargs)})"

    def _arguments(self, args: Iterable[object], kwargs: Mapping[str, object]) -> str:
        positional = self._joined(self.write, args)
        keywords = self._joined(lambda name: self._keyword(name, kwargs[name]), kwargs)
        return ", ".join(filter(None, (positional, keywords)))

    def _keyword(self, name: str, value: object) -> str:
        if name.isidentifier() and not keyword.iskeyword(name):
            return f"{name}={self.write(value)}"
        return f"**{self.write({name: value})}"

    def _container(self, value: Any) -> str:
        if class_of(value) is dict:
            pairs = self._joined(lambda pair: ": ".join(map(self.write, pair)), value.items())
            return f"{{{pairs}}}"
        items = self._joined(self.write, value)
        if class_of(value) is list:
            return f"[{items}]"
        return f"({items},)" if len(value) == 1 else f"({items})"

    def _set(self, value: Any) -> str:
        # Sort the items, because the order of a set depends on the hash seed.
        text = f"{{{', '.join(sorted(map(self.write, value)))}}}"
        return text if class_of(value) is set else f"frozenset({text})"

    def _type_with_arguments(self, form: object) -> str:
        arguments = [None if each is NoneType else each for each in get_args(form)]
        if isinstance(form, UnionType):
            return " | ".join(map(self.write, arguments))
        return f"{self.write(get_origin(form))}[{self._joined(self.write, arguments)}]"

    def _joined[T](self, write: Callable[[T], str], items: Iterable[T]) -> str:
        texts: list[str] = []
        for item in items:
            if self._room <= 0 or len(texts) == self._limits.items:
                texts.append(self._gap())
                break
            texts.append(write(item))
            self._room -= len(", ")
        return ", ".join(texts)


def _spelling_of(value: object) -> Spelling | None:
    if type(value) is Spelling:
        return value
    spell = getattr(type(value), "__effactor_spelling__", None)
    return None if spell is None or is_shared(value) else spell(value)


def _name_or_literal(value: object) -> str:
    """Return the text of a function, a class, `...` or an infinite number, and otherwise ""."""
    if type(value) is Verbatim:
        return value.text
    if value is ...:
        return "..."
    if type(value) is float and math.isinf(value):
        return f"float('{value}')"
    try:
        name = getattr(value, "__qualname__", None) if callable(value) else None
    except Exception:  # a user's `__getattr__` may raise anything
        return ""
    return name.rpartition("<locals>.")[2] if isinstance(name, str) else ""
