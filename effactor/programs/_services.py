"""`service` and `provide`: dependency injection for programs.

`service(Database)` performs the effect `Needs[Database]`, and `provide(database)` is its handler.
So the type of a program lists the services that it needs, and running it without one of them is a
type error.
"""

import inspect
from dataclasses import dataclass
from typing import Any, Generic, Never, Protocol, TypeIs, TypeVar, overload, override

import effactor.programs._structure as structure
from effactor._internal.arguments import check_type
from effactor._internal.quoting import outlined
from effactor._internal.type_aliases import unaliased
from effactor.programs._effects import Effect, Handling, PartialHandler, Perform
from effactor.programs._program import Program
from effactor.programs._spelling import Spelling, spelled

S_contra = TypeVar("S_contra", contravariant=True)


@dataclass(unsafe_hash=True, repr=False)
class Needs(Effect[Any], Generic[S_contra]):  # noqa: UP046
    """The effect of a program that needs a service of class `S`.

    An instance of a subclass, such as Postgres, can provide a `Database`. So type checkers accept
    a `Needs[Database]` as a `Needs[Postgres]`.

    Attributes:
        service: The class.
    """

    service: type[Any]

    def __needs__(self, service: S_contra) -> None:
        """Expose the required service's type to type checkers. Never called."""
        raise NotImplementedError

    @override
    def __repr__(self) -> str:
        return f"Needs({self.service.__name__})"

    @override
    def __unhandled__(self) -> str:
        name = self.service.__name__
        return f"no implementation of {name}: wrap the program in provide({name}, implementation)"


class AbstractClass[S2](Protocol):
    """The type of an abstract class or a protocol, for which mypy does not accept `type[S]`."""

    def __call__(self, *args: Any, **kwargs: Any) -> S2:
        """Let type checkers infer the type of the class's instances."""
        ...

    def mro(self) -> list[type[Any]]:
        """Keep plain functions from matching this protocol: they are callable, but lack `mro`."""
        ...


@structure.slotted
class _Offer(structure.ProgramNode):
    """The arguments of one `provide` call.

    If *declared* is None, the implementation is provided for every class that it is an instance of.
    """

    declared: type[Any] | None
    implementation: object

    @property
    def service(self) -> type[Any]:
        """The declared service class, or else the implementation's own class."""
        return self.implementation.__class__ if self.declared is None else self.declared

    def provides(self, wanted: type[Any]) -> bool:
        """Return whether the implementation can be used for *wanted*."""
        if wanted in self.service.__mro__:
            return True
        try:
            if self.declared is None:
                return isinstance(self.implementation, wanted)
            return issubclass(self.declared, wanted)
        except TypeError:
            # *wanted* is a protocol without `@runtime_checkable`. It matches only as an explicit
            # base class, which we checked above.
            return False

    def __effactor_spelling__(self) -> Spelling:
        if self.declared is None:
            return spelled(provide, self.implementation)
        return spelled(provide, self.declared, self.implementation)


@structure.slotted
class Provided(PartialHandler):
    """The effect handler that `provide` installs. It returns the first matching implementation."""

    offers: tuple[_Offer, ...]

    @override
    def __call__(self, effect: Needs[Any]) -> object:
        """Return the implementation, or pass the effect on to outer handlers."""
        for offer in self.offers:
            if offer.provides(effect.service):
                return offer.implementation
        further_out: Perform[Any, Any] = Perform(effect)
        return further_out

    @override
    def combined_with(self, other: Provided) -> Provided:
        """Return a handler that tries this handler's services first, and then *other*'s."""
        for earlier in self.offers:
            for later in other.offers:
                if earlier.provides(later.service):
                    first = earlier.service.__name__
                    second = later.service.__name__
                    raise TypeError(
                        f"handle: the {second} would never be used, because provide({first}) "
                        f"before it also provides {second}: remove one of them, or nest them"
                    )
        return Provided(self.offers + other.offers)

    @override
    def spelled_entries(self) -> list[Spelling]:
        return [offer.__effactor_spelling__() for offer in self.offers]


def is_service_request(value: object) -> TypeIs[Needs[Any]]:
    """Return whether *value* is a request for a service."""
    return isinstance(value, Needs)


# Each type checker needs one of these overloads. pyright cannot infer `S` from `AbstractClass[S]`,
# and mypy rejects abstract classes and protocols for `type[S]`. The second overload can be removed
# when mypy lifts that restriction:
# https://github.com/python/mypy/issues/4717
@overload
def service[S](service: type[S], /) -> Program[S, Never, Needs[S]]: ...
@overload
def service[S](service: AbstractClass[S], /) -> Program[S, Never, Needs[S]]: ...
def service(service: Any, /) -> Any:
    """Request a service, an object that the program needs. `provide` provides it.

    Args:
        service: The class of the service; it may be an abstract class or a protocol.

    Returns:
        A program that returns the implementation from the nearest matching `provide`. Its type
        contains `Needs[...]` until there is a `provide`.
    """
    service = unaliased(service)
    check_type("service", "service", service, type, "a class")
    request: Perform[Any, Any] = Perform(Needs(service))
    return request


@overload
def provide[S](implementation: S, /) -> Handling[Needs[S]]: ...
@overload
def provide[S](service: type[S], implementation: S, /) -> Handling[Needs[S]]: ...
@overload
def provide[S](service: AbstractClass[S], implementation: S, /) -> Handling[Needs[S]]: ...
def provide(*given: Any) -> Any:
    """Provide a service: `provide(database)(program)`.

    `provide(database)` provides every class of which *database* is an instance. `provide(Database,
    database)` provides only `Database` and its base classes. Use the second form if the type of the
    variable differs from the class that the program requests, or if `Database` is a protocol
    without `@runtime_checkable`.

    The nearest matching `provide` is used. Each request returns the same object. To provide several
    services, nest the calls, or write `handle(provide(database), provide(mailer),
    on(Sql)(function))(program)`.

    Args:
        given: The implementation; or the class of the service and the implementation.

    Returns:
        A handler to call with the program. It removes the service from the program's type.

    Raises:
        TypeError: If the implementation is a program or a class, or not an instance of the given
            class. `provide(Service, SomeClass)` allows a class as the implementation.
    """
    offer = _offer_of(given)
    if structure.is_program(offer.implementation):
        raise TypeError(
            "provide: the implementation must be a value, got the program "
            f"{outlined(offer.implementation)}: run it first, as in "
            "connect().bind(lambda database: provide(database)(program))"
        )
    handler = Provided((offer,))
    handling: Handling[Any] = Handling(((Needs, handler),))
    return handling


def _offer_of(given: tuple[Any, ...]) -> _Offer:
    """Check the arguments of `provide`."""
    if len(given) == 1:
        (implementation,) = given
        if inspect.isclass(implementation):
            name = implementation.__name__
            raise TypeError(
                f"provide: got the class {name}: give an instance, or provide(service, {name}) "
                "if the class itself is the implementation"
            )
        return _Offer(None, implementation)
    if len(given) != 2:  # noqa: PLR2004 - the class and the implementation
        raise TypeError(
            f"provide: one implementation, or a class and its implementation, got {len(given)} "
            "arguments; provide several services by nesting or in handle(provide(...), ...)"
        )
    declared = unaliased(given[0])
    implementation = given[1]
    check_type("provide", "service", declared, type, "a class")
    try:
        fits = isinstance(implementation, declared)
    except TypeError:  # a protocol that cannot be checked at run time
        fits = True
    if not (fits or structure.is_program(implementation)):
        raise TypeError(
            f"provide: implementation must be an instance of {declared.__name__}, "
            f"got {outlined(implementation)}"
        )
    return _Offer(declared, implementation)
