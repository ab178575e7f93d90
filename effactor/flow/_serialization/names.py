"""`Registry`: the names of agents, functions and types in written flows.

A written flow can only use names of its registry. Reading a flow never imports or evaluates
anything. Every object has a qualified name, such as `package.module:Class.method`. It also has a
short name if no other object has the same short name.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from types import BuiltinMethodType, MethodType, ModuleType
from typing import Any, Final, TypeAlias

from typing_extensions import override

from effactor._arguments import did_you_mean
from effactor._module_names import public_module
from effactor._quoting import quoted
from effactor.flow._flow import Flow
from effactor.flow.quorum import QuorumResult

Names: TypeAlias = Mapping[str, Any] | ModuleType
"""A `Registry` or another mapping of names to objects, or a module."""

_TYPES: Final[tuple[type[Any], ...]] = (
    *(object, str, int, float, bool, bytes, list, tuple, dict, set, type(None)),
    *(Exception, OSError, TimeoutError, ConnectionError, ValueError, TypeError, LookupError),
)

_METHODS: Final = (MethodType, BuiltinMethodType)


class Registry(Mapping[str, Any]):
    """The names that flows in JSON and YAML may use, with their objects.

    `Registry(agents)` contains the agents, functions, classes and flows of the module `agents`:
    those in its `__all__`, or else those that the module or its submodules define.
    `Registry(Researcher=Researcher)` contains single objects. A registry is a mapping of names to
    objects.
    """

    def __init__(self, *sources: Names, **objects: Any) -> None:
        """Collect the objects.

        Args:
            sources: Modules, mappings of names to objects, or other registries.
            objects: More objects, by name.
        """
        self._given: dict[str, Any] = {}  # by the names that somebody chose
        self._found: dict[str, Any] = {}  # by qualified names
        self._short: dict[str, list[str]] = {}  # the qualified names that each may stand for
        # Every registry holds these, so their short names yield to those of the user's objects.
        ordinary = {str(qualified(value)): value for value in _always()}
        self._ordinary: dict[str, Any] = {_short(name): each for name, each in ordinary.items()}
        self._found |= ordinary
        for source in sources:
            self._take(source)
        self._given |= objects
        for value in self._given.values():
            self._find(value, qualified(value))

    def _take(self, source: Any) -> None:
        if isinstance(source, Registry):
            self._given |= source._given  # noqa: SLF001 - of its own class
            for name, found in source._short.items():  # noqa: SLF001 - of its own class
                for each in found:
                    self._find(source[each], each, name)
        elif isinstance(source, ModuleType):
            for name, value in _members(source):
                whole = qualified(value)
                if whole is None or self._found.get(whole, value) is not value:
                    # A flow has no name of its own, and a decorated function that of another.
                    whole = f"{source.__name__}:{name}"
                self._find(value, whole, name)
        elif isinstance(source, Mapping):
            self._given |= source
        else:
            given = f"got {quoted(source)}{_instead(source)}"
            raise TypeError(f"Registry: sources must be modules or mappings of names, {given}")

    def _find(self, value: Any, whole: str | None, name: str = "") -> None:
        if whole is None or self._found.setdefault(whole, value) is not value:
            return
        for short in dict.fromkeys((_short(whole), name or _short(whole))):
            wholes = self._short.setdefault(short, [])
            known = (self._ordinary.get(short), *(self._found[other] for other in wholes))
            if all(other is not value for other in known):
                wholes.append(whole)

    def name_of(self, value: Any) -> str | None:
        """Return the name of an object in this registry.

        Args:
            value: An agent, function, type or flow.

        Returns:
            The given name, else the short name, else the qualified name; None if the registry does
            not contain the object.
        """
        for name, known in self._given.items():
            # Each look at a method makes another object.
            if known is value or (isinstance(known, _METHODS) and known == value):
                return name
        whole = qualified(value)
        if whole is None or self._found.get(whole) is not value:
            whole = next((name for name, known in self._found.items() if known is value), None)
        if whole is None:
            return None
        short = _short(whole)
        return short if self.get(short) is value else whole

    @override
    def __getitem__(self, name: str) -> Any:
        if name in self._given:
            return self._given[name]
        if name in self._found:
            return self._found[name]
        found = self._short.get(name, [])
        if len(found) == 1:
            return self._found[found[0]]
        if not found and name in self._ordinary:
            return self._ordinary[name]
        raise KeyError(name)

    @override
    def __iter__(self) -> Iterator[str]:
        yield from self._given
        yield from (name for name in self._found if name not in self._given)

    @override
    def __len__(self) -> int:
        return len(self._given.keys() | self._found.keys())

    def why_not(self, name: str) -> str:
        """Explain why a name is not valid in this registry.

        Args:
            name: The name.

        Returns:
            A sentence for an error, with similar names.
        """
        found = self._short.get(name, [])
        if len(found) > 1:
            return f"{name!r} is ambiguous: write {' or '.join(map(repr, found))}"
        known = dict.fromkeys((*self, *self._short, *self._ordinary))
        return f"{quoted(name)} is not in the registry{did_you_mean(name, known, 3)}"


def _members(module: ModuleType) -> Iterator[tuple[str, Any]]:
    """Yield what a module gives others: no more than `__all__`, and nothing that it only uses."""
    public = getattr(module, "__all__", None)
    names = vars(module) if public is None else public
    for name in list(names):
        value = getattr(module, name, None)
        home = getattr(value, "__module__", None) or ""
        own = f"{home}.".startswith(f"{module.__name__}.")
        if isinstance(value, Flow) or (callable(value) and (own or public is not None)):
            yield name, value


def _instead(value: Any) -> str:
    """Say how to give an object that is not a source of names."""
    if isinstance(value, str):
        return "; import the module and pass the module object"
    name = "flow" if isinstance(value, Flow) else getattr(value, "__name__", "")
    return f"; write Registry({name}={name})" if name.isidentifier() else ""


def _short(qualified_name: str) -> str:
    return qualified_name.rpartition(":")[2]


def qualified(value: Any) -> str | None:
    """Return the name by which an object can be found everywhere.

    Returns:
        Its module and its place in it; None for what has none, such as a lambda or the method of
        an object.
    """
    module, name = getattr(value, "__module__", None), getattr(value, "__qualname__", None)
    if not isinstance(module, str) or not isinstance(name, str) or "<" in name:
        return None
    if not isinstance(getattr(value, "__self__", None), ModuleType | None):
        return None  # a method with its object
    return name if module == "builtins" else f"{public_module(module, name)}:{name}"


def registry_of(where: str, names: Any) -> Registry:
    """Return a registry of whatever stands for one."""
    if isinstance(names, Registry):
        return names
    if isinstance(names, Mapping | ModuleType):
        return Registry(names)  # pyright: ignore[reportUnknownArgumentType]
    expected = "a Registry, a mapping of names, or a module"
    raise TypeError(f"{where}: registry must be {expected}, got {quoted(names)}{_instead(names)}")


def _always() -> tuple[Any, ...]:
    """List what every registry holds: ordinary types, and the functions of mixtures of agents."""
    from effactor import moa  # here, because it imports this package

    return (*_TYPES, QuorumResult, moa.LayerOutput, moa.directed, moa.output, moa.result)
