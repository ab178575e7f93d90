"""The tags of generic models, such as `generic shop/Page[list[shop/Member]]`.

pydantic makes a class for each `Page[X]`. Handlers and waits tell these classes apart, and each
dumps only the fields of its `X`. So the tag of such a model names the whole type:

- A class has its stored name, as `name_in_tag` writes it.
- An alias, a type variable, a sentinel, or any type that we cannot spell, has the name of a
  variable that holds it.
- A `Literal` and the metadata of `Annotated` may hold JSON's scalars, as in `#%22paid%22`, and the
  members of enums.

Invariants:

- A tag is only written if it gives back the very same class.
- A text from a tag never stands where a type is expected, because pydantic would evaluate it. For
  the same reason a tag cannot build the metadata of pydantic, but only name a variable.

Rejected: the arguments as one more key of the state. Earlier releases would ignore it, and a list
of models would take much longer to read.
"""

import json
import re
import typing
from collections.abc import Iterator
from enum import Enum
from types import GenericAlias, NoneType
from typing import Annotated, Any, Final, Generic, Literal, NamedTuple, final
from urllib.parse import quote, unquote

from effactor._internal.quoting import class_of
from effactor._internal.standard_types import is_sentinel
from effactor.programs._type_hints import format_type
from effactor_interpreters.storage.values.class_names import (
    GENERIC,
    ClassNames,
    name_from_tag,
    name_in_tag,
)
from effactor_interpreters.storage.values.refusal import MissingClass, RefusedPart

_TOKEN: Final = re.compile(r"[\[\]]|[^\[\],]+")
_SCALAR: Final = "#"
_SCALARS: Final = (str, int, float, bool, NoneType)
_CONSTANTS: Final[dict[str, object]] = {"None": None, "NoneType": NoneType, "...": ...}
_MODULES_OF_GENERICS: Final = frozenset(
    {"builtins", "collections", "collections.abc", "re", "typing", "typing_extensions"}
)


class _Spelling(NamedTuple):
    """A parsed type: `list[int]` has the name "list", and one argument."""

    name: str
    arguments: list[_Spelling] | None = None


@final
class GenericTags:
    """Converts between the classes of generic models and their tags."""

    def __init__(self, classes: ClassNames) -> None:
        self._classes = classes
        self._tags: dict[type[Any], str] = {}
        self._models: dict[str, Any] = {}

    def tag_of(self, cls: Any) -> str:
        """Return the tag of a class such as `Page[int]`, or raise `RefusedPart`."""
        tag = self._tags.get(cls)
        if tag is None or self._models[tag] is not cls:
            tag = GENERIC + self._spelled(cls)
            self._models[tag] = cls  # a notebook may have redefined a part of it
            self._tags[cls] = tag
        return tag

    def find(self, tag: str) -> Any:
        """Return the class with this tag, or raise `RefusedPart`."""
        cls = self._models.get(tag)
        if cls is None:
            spelling = _parsed(tag.removeprefix(GENERIC))
            cls = self._classes.find(name_from_tag(spelling.name))
            # A deploy may have replaced the generic class by one that takes no arguments.
            if _metadata_of(cls).get("parameters"):
                cls = self._type(spelling)
            self._models[tag] = cls
        return cls

    def _spelled(self, hint: Any) -> str:
        """Spell a type by its parts, or else by the name of a variable."""
        for name, constant in _CONSTANTS.items():
            if hint is constant:
                return name
        refusal = None
        try:
            text = self._spelled_by_parts(hint)
            if text is not None and self._type(_parsed(text)) == hint:
                return text
        except RefusedPart as refusal_of_part:
            refusal = refusal_of_part
        variable = self._classes.name_of_variable(hint) if _is_type(hint) else None
        if variable is not None:
            return name_in_tag(variable)
        raise refusal or _without_name(hint)

    def _spelled_by_parts(self, hint: Any) -> str | None:
        metadata = _metadata_of(hint)
        generic = metadata.get("origin") or typing.get_origin(hint)
        if generic is None or generic is hint:
            name = self._classes.stored_name(hint) if isinstance(hint, type) else None
            return name and name_in_tag(name)
        arguments = metadata.get("args") or typing.get_args(hint)
        is_alias_in_typing = class_of(hint).__module__ == "typing" == hint.__module__
        if is_alias_in_typing:  # `List[int]` differs from `list[int]`
            generic = getattr(typing, hint.__name__)
            if generic is hint:
                return None
        count = _count_of_types(generic, len(arguments))
        values = [self._spelled_value(value) for value in arguments[count:]]
        if "" in values:
            return None
        types = [self._spelled(argument) for argument in arguments[:count]]
        return f"{self._spelled(generic)}[{','.join(types + values)}]"

    def _spelled_value(self, value: Any) -> str:
        """Spell a part of a `Literal`, or the metadata of `Annotated`. Return "" if we cannot."""
        cls = class_of(value)
        if cls in _SCALARS:
            return _SCALAR + quote(json.dumps(value), safe="")
        if issubclass(cls, Enum) and cls.__members__.get(value.name) is value:
            return f"{self._spelled(cls)}[{quote(value.name, safe='')}]"
        return ""

    def _type(self, spelling: _Spelling) -> Any:
        found = self._named(spelling.name)
        if spelling.arguments is None:
            return found
        count = _count_of_types(found, len(spelling.arguments))
        types = [self._type(argument) for argument in spelling.arguments[:count]]
        values = [self._value(argument) for argument in spelling.arguments[count:]]
        arguments = (*types, *values)
        if _may_take_arguments(found):
            try:
                return found[arguments[0] if len(arguments) == 1 else arguments]
            except TypeError:
                pass
        raise RefusedPart(
            f"{format_type(found)} does not take the type arguments that it was stored with; keep "
            "its type parameters, and give each new one a default"
        )

    def _value(self, spelling: _Spelling) -> object:
        if spelling.arguments is None:
            value = json.loads(unquote(spelling.name.removeprefix(_SCALAR)))
            if class_of(value) in _SCALARS:
                return value
            raise RefusedPart(f"expected a scalar, got {type(value).__name__}")
        cls = self._named(spelling.name)
        [member] = spelling.arguments
        name = unquote(member.name)
        if name not in cls.__members__:
            raise RefusedPart(f"{cls.__name__} lacks a member; keep it, as an alias", name)
        return cls.__members__[name]

    def _named(self, text: str) -> Any:
        if text in _CONSTANTS:
            return _CONSTANTS[text]
        name = name_from_tag(text)
        try:
            return self._classes.find(name)
        except MissingClass:
            found = self._classes.variable_at(name)
            if _is_type(found):
                return found
            raise


def has_type_arguments(cls: type[Any]) -> bool:
    """Return whether pydantic has made *cls* from a generic model, as it makes `Page[int]`."""
    return _metadata_of(cls).get("origin") is not None


def _metadata_of(hint: object) -> dict[str, Any]:
    return vars(hint).get("__pydantic_generic_metadata__", {}) if isinstance(hint, type) else {}


def _count_of_types(generic: object, count_of_arguments: int) -> int:
    """Return how many arguments of *generic* are types. The remaining ones are values."""
    if generic is Literal:
        return 0
    return 1 if generic is Annotated else count_of_arguments


def _may_take_arguments(hint: object) -> bool:
    """Return whether a tag may subscript *hint*. With other classes, that could do anything."""
    if not isinstance(hint, type):
        return True
    return Generic in hint.__mro__ or hint.__module__ in _MODULES_OF_GENERICS


def _is_type(value: object) -> bool:
    cls = class_of(value)
    is_of_typing = cls.__module__ in {"typing", "typing_extensions"}
    return is_of_typing or issubclass(cls, type | GenericAlias) or is_sentinel(value)


def _without_name(hint: object) -> RefusedPart:
    return RefusedPart(
        f"its type argument {format_type(hint)} is not found in a module; define it at top level, "
        "or use an alias that is defined there"
    )


def _parsed(text: str) -> _Spelling:
    [spelling] = _parsed_list(iter(_TOKEN.findall(text)))
    return spelling


def _parsed_list(tokens: Iterator[str]) -> list[_Spelling]:
    spellings: list[_Spelling] = []
    for token in tokens:
        if token == "]":  # noqa: S105 - no password
            break
        if token == "[":  # noqa: S105 - no password
            spellings[-1] = _Spelling(spellings[-1].name, _parsed_list(tokens))
        else:
            spellings.append(_Spelling(token))
    return spellings
