"""`Formats`: picks the JSON converter ("shape") for an annotation, or a faster library codec."""

import sys
import typing
from collections import Counter, OrderedDict, abc, defaultdict, deque
from collections.abc import Callable, Collection, Mapping
from enum import Enum
from functools import cached_property
from types import NoneType, UnionType
from typing import (
    Annotated,
    Any,
    Final,
    Literal,
    NamedTuple,
    NotRequired,
    ReadOnly,
    Required,
    get_args,
    get_origin,
    override,
)

from returns.io import IO, IOFailure, IOResult, IOSuccess
from returns.maybe import Maybe, Nothing, Some
from returns.result import Failure, Result, Success
from typing_extensions import is_typeddict

from effactor._internal.declared import declared_fields
from effactor._internal.module_names import module_of
from effactor._internal.standard_types import FROZENDICT, UNWRAP
from effactor._internal.type_aliases import unaliased
from effactor.actors._methods import is_method_message
from effactor.programs._type_hints import arguments_of
from effactor.topics._codecs import Conversion
from effactor.topics._json import containers, pydantic_types, records, scalars
from effactor.topics._json.containers import Variant
from effactor.topics._json.exact import exact_test
from effactor.topics._json.former_fields import FormerKeySearch
from effactor.topics._json.shape import Data, Shape, all_shapes, msgspec, parse, serialize
from effactor.topics._json.unions import Union
from effactor.topics._renames import Renames

_QUALIFIERS: Final = (Final, Required, NotRequired, ReadOnly)
# Maps each collection type in an annotation to the concrete class that decoding produces.
_ITEMS: Final[dict[Any, type[Any]]] = {
    list: list,
    abc.Sequence: list,
    abc.MutableSequence: list,
    abc.Collection: list,
    set: set,
    abc.Set: set,
    abc.MutableSet: set,
    frozenset: frozenset,
}
_ENTRIES: Final[dict[Any, type[Any]]] = {
    dict: dict,
    abc.Mapping: dict,
    abc.MutableMapping: dict,
    OrderedDict: OrderedDict,
}
_ENCODER: Final = msgspec.json.Encoder()
_write_with_msgspec: Final = _ENCODER.encode
# The buffers that `_write_if_small` tries. The last is less than a value's repeated parts may take.
_BUFFER_SIZES: Final = (1 << 10, 1 << 14, 1 << 18, 1 << 21)


class JsonFormat(NamedTuple):
    """The functions that write and read one type as JSON.

    Attributes:
        writers: Alternative encoders, fastest first. If one fails on a value or does not preserve
            it, the codec tries the next.
        read: Decodes the output of any of the writers.
        write_if_small: Like the first writer, but returns None if that would fail or write much.
        is_exact: Tells that the first writer and `read` keep a value as it is. It may be false for
            any value, or raise.
    """

    writers: tuple[Callable[[Any], bytes], ...]
    read: Callable[[bytes], Any]
    write_if_small: Callable[[Any], bytes | None] | None = None
    is_exact: Callable[[Any], bool] | None = None


class Formats:
    """Builds the `JsonFormat` for each type of one codec."""

    def __init__(self, conversions: Mapping[type[Any], Conversion], renames: Renames) -> None:
        self._conversions = conversions
        self._renames = renames
        # Create only one shape per class or alias, so that recursive types do not recurse forever.
        self._shapes: dict[Any, Shape] = {}

    def converted(self, cls: type[Any], conversion: Conversion) -> JsonFormat:
        """Return the format for a class with custom encode and decode functions."""
        return _format_of(_converted(cls, conversion))

    def declared(self, annotation: Any) -> JsonFormat:
        """Derive the format of a message from its type annotation.

        Custom encode and decode functions still apply to the types nested inside it.

        Raises:
            TypeError: If a nested annotation cannot be evaluated.
        """
        try:
            shape = self._unregistered_shape(annotation)
            search = FormerKeySearch(shape)  # this evaluates all annotations, and may fail
        except Exception as error:
            raise TypeError(f"{scalars.unsupported_type_message(annotation)}; {error}") from error
        general = _format_of(shape)
        fastest = _fastest_format(annotation, shape, general)
        if not search:
            return fastest

        def read(text: bytes) -> Any:
            return general.read(text) if search.may_find_in(text) else fastest.read(text)

        return fastest._replace(read=read, is_exact=None)

    def shape_of(self, annotation: Any) -> Shape:
        """Return the converter for *annotation*, preferring any registered custom functions."""
        cls = get_origin(annotation) or annotation
        if isinstance(cls, type) and cls in self._conversions:
            return _converted(cls, self._conversions[cls])
        return self._unregistered_shape(annotation)

    def _unregistered_shape(self, annotation: Any) -> Shape:
        if annotation is None:
            annotation = NoneType
        cls = get_origin(annotation) or annotation
        if annotation is Any or annotation is object:
            return scalars.Undeclared()
        if cls is Annotated:
            return self._annotated(annotation)
        if unaliased(annotation) is not annotation:
            return self._shapes.setdefault(annotation, _Alias(annotation, self.shape_of))
        if cls in (typing.Union, UnionType):
            return self._union(annotation)
        if isinstance(cls, type):
            return self._container(cls, annotation) or self._instance(cls, annotation)
        return self._special_form(annotation)

    def _special_form(self, annotation: Any) -> Shape:
        origin = get_origin(annotation) or annotation
        if origin is Literal:
            return scalars.Literals(annotation)
        if origin in _QUALIFIERS:
            return self.shape_of(next(iter(get_args(annotation)), Any))
        if isinstance(annotation, typing.TypeVar):
            return self.shape_of(annotation.__bound__ or Any)
        if isinstance(annotation, typing.NewType):
            return self.shape_of(annotation.__supertype__)
        return scalars.Unsupported(annotation, object)

    def _annotated(self, annotation: Any) -> Shape:
        inner, *metadata = get_args(annotation)
        constraints = [item for item in metadata if isinstance(item, msgspec.Meta)]
        shape = self.shape_of(inner)
        if constraints and shape.cls is not object:
            return containers.Constrained(shape, constraints)
        return shape

    def _union(self, annotation: Any) -> Shape:
        members = members_of(annotation)
        if Any in members or object in members:
            return scalars.Undeclared()
        names = Counter(_name(member, with_module=False) for member in members)
        shapes: dict[str, Shape] = {}
        for member in members:
            # Omit the module from a union member's name unless that is ambiguous, so that the class
            # can later move to another module.
            is_ambiguous = names[_name(member, with_module=False)] > 1
            shapes[_name(member, with_module=is_ambiguous)] = self.shape_of(member)
        present_names = {
            former.rpartition(".")[2]: name
            for former, cls in self._renames.classes.items()
            for name, shape in shapes.items()
            if shape.cls is cls
        }
        return Union(shapes, present_names)

    def _container(self, cls: type[Any], annotation: Any) -> Shape | None:
        arguments = get_args(annotation)
        if cls is tuple and arguments and arguments[-1] is not Ellipsis:
            return containers.FixedTuple([self.shape_of(argument) for argument in arguments])
        first, second = _two_arguments(annotation)
        if cls is tuple or cls in _ITEMS:
            return containers.Array(_ITEMS.get(cls, tuple), self.shape_of(first))
        if cls is deque:
            return containers.Deque(deque, self.shape_of(first))
        if cls is Counter:
            return containers.Entries(Counter, self.shape_of(first), self.shape_of(int))
        if cls is defaultdict:
            return containers.EntriesWithDefault(cls, self.shape_of(first), self.shape_of(second))
        if cls is FROZENDICT:
            return containers.Entries(cls, self.shape_of(first), self.shape_of(second))
        if cls in _ENTRIES:
            return containers.Entries(_ENTRIES[cls], self.shape_of(first), self.shape_of(second))
        return None

    def _result(self, cls: type[Any], annotation: Any) -> Shape:
        first, second = _two_arguments(annotation)
        content = self.shape_of(first)
        error = content if cls in (Failure, IOFailure) else self.shape_of(second)
        variants = {
            "success": _variant(Success, content),
            "failure": _variant(Failure, error),
            "some": _variant(Some, content),
            "nothing": Variant(type(Nothing), self.shape_of(None), _no_content, _nothing),
            "io": _variant(IO, content),
            "io_success": _variant(IOSuccess, content),
            "io_failure": _variant(IOFailure, error),
        }
        return containers.Variants(cls, variants)

    def _instance(self, cls: type[Any], annotation: Any) -> Shape:
        with_fields = _class_with_fields(cls)
        if with_fields is not None:
            shape = with_fields(annotation, self.shape_of, self._renames)
            return self._shapes.setdefault(annotation, shape)
        if cls in (Result, Success, Failure, Maybe, Some, IO, IOResult, IOSuccess, IOFailure):
            return self._result(cls, annotation)
        if issubclass(cls, Enum):
            return scalars.EnumMembers(cls)
        if cls in scalars.STANDARD:
            return scalars.Converted(cls, scalars.STANDARD[cls])
        if hasattr(cls, "__get_pydantic_core_schema__") and "pydantic" in sys.modules:
            return self._of_pydantic(cls, annotation)
        for base in scalars.SCALARS:
            if issubclass(cls, base):
                return scalars.Scalar(base, cls)
        if issubclass(cls, Exception):
            return records.Error(cls)
        return scalars.Unsupported(annotation, cls)

    def _of_pydantic(self, cls: type[Any], annotation: Any) -> Shape:
        pydantic = sys.modules["pydantic"]
        if issubclass(cls, pydantic.SecretStr):
            return pydantic_types.Secret(cls, self.shape_of(str))
        if issubclass(cls, pydantic.SecretBytes):
            return pydantic_types.Secret(cls, self.shape_of(bytes))
        if issubclass(cls, pydantic.Secret):
            [content] = get_args(annotation) or arguments_of(cls, pydantic.Secret) or [Any]
            return pydantic_types.Secret(cls, self.shape_of(content))
        return pydantic_types.Adapted(annotation)


class _Alias(Shape):
    """Converts a type alias such as `type Tree = int | list[Tree]`, or a union with one.

    The alias is resolved on first use, because it may be recursive.
    """

    def __init__(self, alias: Any, shape_of: Callable[[Any], Shape]) -> None:
        self._alias = alias
        self._shape_of = shape_of

    @cached_property
    def _shape(self) -> Shape:
        return self._shape_of(unaliased(self._alias))

    @override
    def write(self, value: Any) -> Data:
        return self._shape.write(value)

    @override
    def read(self, data: Data) -> Any:
        return self._shape.read(data)

    @override
    def kinds(self) -> Collection[type]:
        return self._shape.kinds()

    @override
    def parts(self) -> Collection[Shape]:
        return (self._shape,)

    @override
    def resolved(self) -> Shape:
        return self._shape

    @override
    def is_known_to_msgspec(self) -> bool:
        """Return False if the alias contains itself, other than through a class with fields.

        msgspec 0.23 overflows the stack when it makes a decoder for such an alias.
        """
        return self not in all_shapes(self._shape, except_inside=records.WithFields)


def _two_arguments(annotation: Any) -> tuple[Any, ...]:
    """Return the first two arguments of a generic type, using `Any` for missing arguments."""
    return (*get_args(annotation), Any, Any)[:2]


def _variant(cls: type[Any], content: Shape) -> Variant:
    return Variant(cls, content, unwrap=UNWRAP[cls], wrap=cls)


def _no_content(_value: object) -> None:
    return None


def _nothing(_content: None) -> object:
    return Nothing


def _format_of(shape: Shape) -> JsonFormat:
    def write(value: Any) -> bytes:
        return serialize(shape.write(value))

    def read(text: bytes) -> Any:
        return shape.read(parse(text))

    return JsonFormat((write,), read)


def _fastest_format(annotation: Any, shape: Shape, general: JsonFormat) -> JsonFormat:
    """Return a format that leaves the work to pydantic or msgspec if they can do it."""
    if isinstance(shape, pydantic_types.PydanticModel) and not shape.own_fields:
        return JsonFormat(general.writers, shape.cls.model_validate_json)
    if not all(part.is_known_to_msgspec() for part in all_shapes(shape)):
        return general
    try:
        decoder = msgspec.json.Decoder(annotation)
    except TypeError:
        # Msgspec does not support this type, for example a union of two dataclasses.
        return general
    writers = (_write_with_msgspec, *general.writers)
    if not all(part.is_created_by_msgspec() for part in all_shapes(shape)):
        return JsonFormat(writers, general.read, _write_if_small)

    def read(text: bytes) -> Any:
        try:
            return decoder.decode(text)
        except msgspec.DecodeError as error:
            try:
                return general.read(text)
            except MemoryError:
                raise
            except Exception:
                raise error from None

    return JsonFormat(writers, read, _write_if_small, exact_test(shape.resolved()))


def _write_if_small(value: Any) -> bytes | None:
    """Write *value* with msgspec, which has no limit of its own, into a buffer that cannot grow.

    A `bytearray` refuses to be resized while it has a view:
    https://docs.python.org/3/library/stdtypes.html#memoryview.release
    """
    for size in _BUFFER_SIZES:
        buffer = bytearray(size)
        view = memoryview(buffer)
        try:
            _ENCODER.encode_into(value, buffer)
        except BufferError:
            continue
        except Exception:  # the caller measures the value before it looks for the cause
            return None
        finally:
            view.release()
        return bytes(buffer)
    return None


def _converted(cls: type[Any], conversion: Conversion) -> Shape:
    return scalars.Converted(cls, scalars.Functions(conversion.encode, conversion.decode))


def _class_with_fields(cls: Any) -> type[records.WithFields] | None:
    """Choose the converter class for a dataclass, model or the like. Return None otherwise."""
    if is_typeddict(cls):
        return records.DictWithTypes
    if declared_fields(cls) is None:
        return None
    if hasattr(cls, "model_validate_json"):
        return pydantic_types.PydanticModel
    if issubclass(cls, msgspec.Struct):
        return records.Struct
    if issubclass(cls, tuple):
        return records.TupleWithNames
    if is_method_message(cls):
        return records.MethodCall
    return records.Dataclass


def members_of(annotation: Any) -> list[Any]:
    """List the members of a union, flattening nested unions and aliases."""
    annotation = unaliased(annotation)
    origin = get_origin(annotation)
    if origin is Annotated and len(members_of(annotation.__origin__)) > 1:
        return members_of(annotation.__origin__)
    if origin in (typing.Union, UnionType):
        return [member for argument in get_args(annotation) for member in members_of(argument)]
    return [annotation]


def _name(annotation: Any, *, with_module: bool) -> str:
    """Return a union member's name, such as "list[Card]", independent of the Python version."""
    origin = get_origin(annotation) or annotation
    arguments = get_args(annotation)
    if origin is Annotated:
        return _name(arguments[0], with_module=with_module)
    if origin in (typing.Union, UnionType):
        return "|".join(sorted(_name(argument, with_module=with_module) for argument in arguments))
    name: str = getattr(origin, "__name__", None) or repr(origin)
    if with_module and isinstance(origin, type):
        name = f"{module_of(origin)}:{origin.__qualname__}"
    if not arguments:
        return name
    inside = ",".join(_name(argument, with_module=with_module) for argument in arguments)
    return f"{name}[{inside}]"
