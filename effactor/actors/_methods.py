"""`@actormethod`, which derives a message class from a method's signature.

On its class, such a method is an ordinary frozen dataclass with the method's qualified name. So
pickle, codecs, traces and `answers=` treat `Counter.add(5)` like any hand-written message. The
actor's dispatch table gets a generated handler, which calls the method; see `_method_calls`.

Invariants:

* `Counter.add` is always the same class, also when it is read from a subclass that inherits it.
* A message is no routine for `inspect`, or the digests of durable steps would ignore its fields.

Rejected:

* Letting `@handler` guess. `def take(self, customer: str)` already means "handles every string".
* A proxy, as in `ref.add(5)`. Python cannot type it, and it would need a form for each way to send.
* A metaclass as the descriptor. `inspect.isroutine` would then be true for each message.
* Slots. A pickle from before a new parameter could not find that parameter's default.
"""

import dataclasses
import inspect
import types
from collections.abc import AsyncIterator, Callable, Coroutine, Hashable
from contextlib import suppress
from functools import wraps
from typing import (
    TYPE_CHECKING,
    Any,
    ClassVar,
    Concatenate,
    Final,
    Generic,
    Never,
    ParamSpec,
    Protocol,
    TypeVar,
    cast,
    final,
    overload,
)

from effactor._internal.durable_advice import for_durable_runs
from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor._internal.reader.decorators import supplied_arguments
from effactor._internal.type_aliases import unaliased
from effactor._internal.typevars import E, R
from effactor.actors._annotations import annotated_reply, evaluate
from effactor.actors._generators import returns_generator
from effactor.actors._handler import handler_mark_of
from effactor.actors._message import Message, declaration_of
from effactor.actors._method_calls import Filler, all_fields, filler_for
from effactor.programs import _structure
from effactor.programs._forgotten import UNFINISHED_RUNS
from effactor.programs._program import Program
from effactor.programs._type_hints import union

P = ParamSpec("P")
S_contra = TypeVar("S_contra", contravariant=True)
Returned_co = TypeVar("Returned_co", covariant=True)

_ABSENT: Final[Any] = object()
# What an annotation raises if it names a later class, or a module that only type checkers import.
_NOT_DEFINED_YET: Final = (NameError, AttributeError)


class MessageTo(Generic[S_contra]):  # noqa: UP046
    """The type of all messages that the methods of an actor class build with `@actormethod`.

    With `class Counter(Actor[MessageTo["Counter"]])`, type checkers refuse the messages of other
    actors. The refs then have the type `ActorRef[MessageTo[Counter]]`. This is optional: a plain
    `Actor` accepts every message as far as type checkers know.
    """

    __slots__ = ()


class _NoOwner:
    """The owner of a method until a class defines that method."""


class MethodMessage(MessageTo[S_contra], Message[R, E]):
    """The base class of the messages that `@actormethod` derives."""

    # The function whose signature gives the fields, and the class that has the message. The checks
    # for mistakes read the function, and annotations may use the names of the class.
    __effactor_method__: ClassVar[Callable[..., Any]]
    __effactor_owner__: ClassVar[type[object]] = _NoOwner
    # The type of the reply, once `__effactor_reply__` has been able to evaluate it.
    __effactor_evaluated_reply__: ClassVar[Any] = _ABSENT
    # `abc` reads this of the descriptor in the defining class, and of this class in subclasses.
    __isabstractmethod__: ClassVar[bool] = False
    # How the sender has written the arguments: see `SPELLING` of `_method_calls`.
    _effactor_spelling: ClassVar[str | None] = None

    def __bool__(self) -> bool:
        """Raise TypeError, because `if Seat.take(who):` sends nothing."""
        message = f"{name_of_message(type(self))}(...)"
        raise TypeError(
            f"{message} is a message, not its reply, so it has no truth value: send it, as in "
            f'"if (yield from free_ask(ref, {message})):" or "if await ref.ask({message}):"; to '
            'see whether a variable holds a message, write "is not None"'
            f"{for_durable_runs(UNFINISHED_RUNS)}"
        )

    @classmethod
    def __effactor_reply__(cls) -> Any:
        """Return the type of the reply, for `reply_type_of`.

        The method's return annotation may name a class that is defined later, such as the actor's
        own. Until then, the type is `Any`.
        """
        if cls.__effactor_evaluated_reply__ is _ABSENT:
            with suppress(*_NOT_DEFINED_YET):
                function = cls.__effactor_method__
                cls.__effactor_evaluated_reply__ = annotated_reply(cls.__effactor_owner__, function)
        reply = cls.__effactor_evaluated_reply__
        return Any if reply is _ABSENT else reply


def is_method_message(cls: type[object]) -> bool:
    """Return whether `@actormethod` has derived this class."""
    return issubclass(cls, MethodMessage)


def name_of_message(cls: type[object]) -> str:
    """Name a message class as its sender writes it, such as `Take` or `Counter.add`."""
    if is_method_message(cls):
        return cls.__qualname__.rpartition("<locals>.")[2]
    return cls.__name__


@final
class ActorMethod(Generic[P, Returned_co, R, E]):  # noqa: UP046
    """A decorated method: the message class on its class, and the method on an instance.

    The method returns `Returned_co`, such as a coroutine, and its message has the reply `R`.
    """

    def __init__(
        self, function: Callable[..., Any], message_class: type[Any], *, is_mixed_in: bool = False
    ) -> None:
        # Whether a mixin defines the function. This object then only gives the actor's class a
        # message, and an instance still finds the method by the MRO of its own class.
        self.is_mixed_in: bool = is_mixed_in
        self.__func__: Callable[..., Any] = function  # named as in `staticmethod`
        self.message_class: type[Any] = message_class
        self.__isabstractmethod__ = getattr(function, "__isabstractmethod__", False)

    def __set_name__(self, owner: type[object], _name: str) -> None:
        """Evaluate the annotations that name a local class, or a class inside of the actor's.

        Codecs look such names up in the module, where they would not find them.
        """
        cls = self.message_class
        _follow_rebuilt_class(self.__func__, cls.__effactor_owner__, owner)
        cls.__effactor_owner__ = owner
        cls.__effactor_reply__()
        for field in dataclasses.fields(cls):
            with suppress(*_NOT_DEFINED_YET):
                field.type = evaluate(owner, cls.__effactor_method__, field.type)
                cls.__annotations__[field.name] = field.type

    @property
    def __isabstractmethod__(self) -> bool:
        return bool(self.message_class.__isabstractmethod__)

    @__isabstractmethod__.setter
    def __isabstractmethod__(self, is_abstract: bool) -> None:
        self.message_class.__isabstractmethod__ = is_abstract

    @overload
    def __get__[S](self, actor: None, owner: type[S], /) -> Callable[P, MethodMessage[S, R, E]]: ...
    @overload
    def __get__(self, actor: object, owner: Any = None, /) -> Callable[P, Returned_co]: ...
    def __get__(self, actor: object, _owner: Any = None, /) -> Any:
        if actor is None:
            return self.message_class
        if self.is_mixed_in:
            bases = cast("object", super(self.message_class.__effactor_owner__, actor))
            return getattr(bases, self.message_class.__name__)
        return types.MethodType(self.__func__, actor)

    if not TYPE_CHECKING:

        def __call__(self, *_args: object, **_kwargs: object) -> Never:
            """Explain the mistake of a decorator above `@actormethod`, which calls this object."""
            raise misplaced_decorator_error(self.message_class)


def _follow_rebuilt_class(function: Any, old: type[object], new: type[object]) -> None:
    """Let `super()` in *function* mean the class *new*, if that is a rebuilt copy of *old*.

    attrs and dataclasses build a class anew to give it slots. At best they repair `super()` in
    plain functions, as `_create_slots_class` does, but not in an `ActorMethod`:
    https://github.com/python-attrs/attrs/blob/26.1.0/src/attr/_make.py
    """
    if (old.__name__, old.__bases__) != (new.__name__, new.__bases__):
        return
    while type(function) is types.FunctionType:
        cells = dict(zip(function.__code__.co_freevars, function.__closure__ or (), strict=True))
        if "__class__" in cells and cells["__class__"].cell_contents is old:
            cells["__class__"].cell_contents = new
        function = vars(function).get("__wrapped__")


def misplaced_decorator_error(message_class: type[object]) -> TypeError:
    return TypeError(
        f"@actormethod: {name_of_message(message_class)} has another decorator above "
        "@actormethod; put @actormethod first, and leave out @handler"
    )


class ActorMethodDecorator[E](Protocol):
    """The type of `actormethod(raises=...)`, for methods that declare the failures `E`."""

    @overload
    def __call__[**P, R](
        self, method: Callable[Concatenate[Any, P], Coroutine[Any, Any, R]], /
    ) -> ActorMethod[P, Coroutine[Any, Any, R], R, E]: ...
    @overload
    def __call__[**P, R, E1](
        self, method: Callable[Concatenate[Any, P], Program[R, E1]], /
    ) -> ActorMethod[P, Program[R, E1], R, E]: ...
    @overload
    def __call__[**P, R](
        self, method: Callable[Concatenate[Any, P], AsyncIterator[R]], /
    ) -> ActorMethod[P, AsyncIterator[R], list[R], E]: ...
    @overload
    def __call__[**P, R](
        self, method: Callable[Concatenate[Any, P], R], /
    ) -> ActorMethod[P, R, R, E]: ...


@overload
def actormethod[**P, R](
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, R]], /
) -> ActorMethod[P, Coroutine[Any, Any, R], R, Never]: ...
@overload
def actormethod[**P, R, E1](
    method: Callable[Concatenate[Any, P], Program[R, E1]], /
) -> ActorMethod[P, Program[R, E1], R, Never]: ...
@overload
def actormethod[**P, R](
    method: Callable[Concatenate[Any, P], AsyncIterator[R]], /
) -> ActorMethod[P, AsyncIterator[R], list[R], Never]: ...
@overload
def actormethod[**P, R](
    method: Callable[Concatenate[Any, P], R], /
) -> ActorMethod[P, R, R, Never]: ...
@overload
def actormethod[E](*, raises: type[E]) -> ActorMethodDecorator[E]: ...
@overload
def actormethod[E1, E2](*, raises: tuple[type[E1], type[E2]]) -> ActorMethodDecorator[E1 | E2]: ...
@overload
def actormethod[E1, E2, E3](
    *, raises: tuple[type[E1], type[E2], type[E3]]
) -> ActorMethodDecorator[E1 | E2 | E3]: ...
@overload
def actormethod[E](*, raises: tuple[type[E], ...] = ()) -> ActorMethodDecorator[E]: ...
def actormethod(method: Any = _ABSENT, /, *, raises: Any = ()) -> Any:
    """Make an actor's method a message: `await counter.ask(Counter.add(5))`.

    On the class, `Counter.add` is a message class: a frozen dataclass with a field for each
    parameter. The method is its handler, and the method's return annotation is the type of the
    reply. On an instance, `self.add(5)` is the ordinary method. An override in a subclass also
    handles the message, with or without the decorator. The method and its decorators get the
    arguments as the sender has written them, so an override has its own defaults.

    Args:
        method: A `def`, an `async def`, a `@program` or an async generator. It may not have
            `*args`, `**kwargs` or a mutable default.
        raises: The class of a declared failure, or a tuple of classes. They are the `E` of
            `Message[R, E]`: the sender gets such a failure, and the actor is not restarted.

    Returns:
        The decorated method, or a decorator if *method* is left out.

    Raises:
        TypeError: If the parameters of *method* cannot be the fields of a message, or if *raises*
            has something other than classes.
    """
    given: tuple[Any, ...] = raises if type(raises) is tuple else (raises,)  # pyright: ignore[reportUnknownVariableType]
    failures = tuple(map(unaliased, given))
    if not all(isinstance(failure, type) for failure in failures):
        raise TypeError(
            "@actormethod: raises must be a class or a tuple of classes, as in "
            f"raises=(SoldOut, Closed), got {quoted(raises)}"
        )

    def decorate(function: Any) -> ActorMethod[..., Any, Any, Any]:
        _check_function(function)
        return ActorMethod(function, _message_class(function, failures))

    return decorate if method is _ABSENT else decorate(method)


def _check_function(function: object) -> None:
    if isinstance(function, type):
        raise TypeError(
            f"@actormethod: expected a method, got the class {function.__name__}; to declare a "
            f"failure, write @actormethod(raises={function.__name__})"
        )
    if not inspect.isfunction(function):
        raise TypeError(
            f"@actormethod: expected an ordinary method that takes self, got {quoted(function)}"
        )
    where = f"@actormethod: {function.__qualname__}"
    if handler_mark_of(function) is not None:
        raise TypeError(
            f"{where} also has @handler; keep @actormethod to send the arguments as the message, "
            "or @handler to receive a message class"
        )
    if returns_generator(function):
        raise TypeError(f"{where} is a generator function; put @program below @actormethod")
    parameters = list(signature(function).parameters.values())
    if not parameters or parameters[0].kind is inspect.Parameter.KEYWORD_ONLY:
        raise TypeError(f"{where} takes no self; write def {function.__name__}(self, ...)")
    supplied = supplied_arguments(function)
    for parameter in parameters:
        if parameter.kind in {parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD}:
            raise TypeError(
                f"{where} takes {parameter}, but a message has fixed fields; name each parameter, "
                "or take a tuple or a mapping"
            )
        if parameter.name in supplied and parameter.default is parameter.empty:
            raise TypeError(
                f"{where}: a decorator supplies {parameter.name}, but each message would need it "
                "too; give that parameter a default, such as None, and supply it as a keyword"
            )
        if not isinstance(parameter.default, Hashable):
            raise TypeError(
                f"{where}: all messages would share the default of {parameter.name}, "
                f"{quoted(parameter.default)}; use None or an immutable value, such as a tuple"
            )


def _message_class(
    function: Callable[..., Any], failures: tuple[Any, ...], name: str = ""
) -> type[Any]:
    """Derive a message class from a signature. Its *name* is by default that of the function."""
    annotations: dict[str, Any] = {}
    namespace: dict[str, Any] = {
        "__annotations__": annotations,
        "__doc__": function.__doc__,
        "__module__": function.__module__,
        "__qualname__": function.__qualname__,
        "__effactor_method__": staticmethod(function),
    }
    _self, *parameters = signature(function).parameters.values()
    for parameter in parameters:
        is_annotated = parameter.annotation is not parameter.empty
        annotations[parameter.name] = parameter.annotation if is_annotated else Any
        has_default = parameter.default is not parameter.empty
        namespace[parameter.name] = dataclasses.field(
            default=parameter.default if has_default else dataclasses.MISSING,
            kw_only=parameter.kind is parameter.KEYWORD_ONLY,
        )
    generic: Any = MethodMessage  # its type arguments are known only at run time
    base = generic[Any, Any, union(failures) if failures else Never]
    cls: Any = types.new_class(
        name or function.__name__, (base,), None, lambda body: body.update(namespace)
    )
    dataclasses.dataclass(cls, frozen=True)
    cls.__init__ = _init_with_spelling(cls.__init__)
    return cast("type[Any]", cls)


def _init_with_spelling(init_of_dataclass: Callable[..., None]) -> Callable[..., None]:
    """Return an `__init__` that also records how the sender has written the arguments."""
    fillers: dict[object, Filler] = {}

    @wraps(init_of_dataclass)
    def init(message: MethodMessage[Any, Any, Any], /, *args: object, **kwargs: object) -> None:
        cls = type(message)
        if args and cls.__effactor_owner__ in type(args[0]).__mro__:
            raise TypeError(
                f"{name_of_message(cls)}(...) builds a message, so it takes no actor; to call the "
                f"method, write self.{cls.__name__}(...) or super().{cls.__name__}(...)"
            )
        kind_of_call = (len(args), *kwargs) if kwargs else len(args)
        fill = fillers.get(kind_of_call)
        if fill is None:
            init_of_dataclass(message, *args, **kwargs)  # it raises if the arguments do not fit
            fill = fillers[kind_of_call] = filler_for(cls, len(args), kwargs)
        fill(message.__dict__, args, kwargs)
        # Through the module, because cloudpickle copies this function with the globals that it
        # names, and cannot copy a context variable.
        if (watch := _structure.on_build.get()) is not None:
            watch(message)

    return init


def decorate_overrides(cls: type[object]) -> None:
    """Give *cls* a message for each plain method that overrides an `@actormethod`.

    Otherwise `Subclass.add(5)` would run the method, with 5 as its `self`.
    """
    overridden = [
        name
        for base in cls.__mro__[1:]
        for name, member in vars(base).items()
        if type(member) is ActorMethod
    ]
    for name in dict.fromkeys(overridden):
        function = _definition(cls, name)
        if not inspect.isfunction(function) or type(inspect.unwrap(function)) is ActorMethod:
            continue
        nearest = inspect.getattr_static(cls, name)
        if type(nearest) is ActorMethod and nearest.__func__ is function:
            continue  # a base class has the same mixin
        message_class = _message_of_override(function, message_classes(cls, name)[0])
        message_class.__module__ = cls.__module__
        message_class.__qualname__ = f"{cls.__qualname__}.{name}"
        is_mixed_in = vars(cls).get(name) is not function
        method = ActorMethod[..., Any, Any, Any](function, message_class, is_mixed_in=is_mixed_in)
        setattr(cls, name, method)
        method.__set_name__(cls, name)


def _message_of_override(function: Callable[..., Any], inherited: type[Any]) -> type[Any]:
    try:
        _check_function(function)
    except TypeError:
        # The parameters of an override such as `def add(self, *args)` cannot be fields.
        function = inherited.__effactor_method__
    return _message_class(function, declaration_of(inherited).failures, inherited.__name__)


def _definition(cls: type[object], name: str) -> Any:
    """Return what the first class in the MRO of *cls* has written under *name*."""
    members = (vars(base)[name] for base in cls.__mro__ if name in vars(base))
    return next(each for each in members if not _is_mixed_in(each))


def _is_mixed_in(member: object) -> bool:
    return type(member) is ActorMethod and member.is_mixed_in


def implementation_of(cls: type[object], name: str) -> Any:
    """Return the function that *cls* has for the `@actormethod` *name*, or what hides it."""
    return function_of(_definition(cls, name))


def function_of(member: Any) -> Any:
    """Return the function that `@actormethod` has decorated, and any other member unchanged."""
    is_decorated = type(member) is ActorMethod and not member.is_mixed_in
    method = cast("Any", member)
    return method.__func__ if is_decorated else method


def message_classes(cls: type[object], name: str) -> list[type[Any]]:
    """Return the message classes of the method *name* and of those it overrides, nearest first."""
    members = (vars(base).get(name) for base in cls.__mro__)
    return [member.message_class for member in members if type(member) is ActorMethod]


def check_parameters(function: Callable[..., Any], message_class: type[Any]) -> None:
    """Check that each field of the message reaches the right parameter of *function*."""
    positional, keywords = all_fields(message_class)
    refusal = (
        f"@actormethod: {function.__qualname__} also handles {name_of_message(message_class)}, "
        "but cannot take that message's arguments ({why}); keep the parameters in their order, and "
        "give each new one a default"
    )
    try:
        bound = signature(function).bind(None, *positional, **{name: name for name in keywords})
    except TypeError as error:
        raise TypeError(refusal.format(why=error)) from None
    for parameter, field in bound.arguments.items():
        if parameter in positional and parameter != field:
            raise TypeError(refusal.format(why=f"{parameter} would get the value of {field}"))
