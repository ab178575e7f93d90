"""`Registry`: the names by which JSON and YAML flows refer to agents, functions and types.

A serialized flow can only use the names in its registry. Reading a flow never imports or evaluates
anything. Every object has a qualified name, such as `package.module:Class.method`. It also has a
short name if no other object has the same short name.
"""

from collections.abc import Iterator, Mapping
from types import BuiltinMethodType, MethodType, ModuleType, NoneType
from typing import Any, ClassVar, Final, TypeAlias, override

from effactor._internal.arguments import did_you_mean
from effactor._internal.module_names import public_module
from effactor._internal.quoting import quoted
from effactor.flow._flow import is_flow
from effactor.flow._mixture_steps import LayerOutput, directed, output, result
from effactor.flow.quorum import QuorumResult

Names: TypeAlias = Mapping[str, Any] | ModuleType  # noqa: UP040
"""A `Registry` or another mapping of names to objects, or a module."""

_BUILT_IN_TYPES: Final[tuple[type[object], ...]] = (
    object,
    str,
    int,
    float,
    bool,
    bytes,
    list,
    tuple,
    dict,
    set,
    NoneType,
)
_BUILT_IN_ERRORS: Final = (
    Exception,
    OSError,
    TimeoutError,
    ConnectionError,
    ValueError,
    TypeError,
    LookupError,
)


class Registry(Mapping[str, Any]):
    """The names that flows in JSON and YAML may use, with their objects.

    `Registry(agents)` contains the agents, functions, classes and flows of the module `agents`:
    those in its `__all__`, or else those that the module or its submodules define, except for names
    that begin with an underscore.
    `Registry(Researcher=Researcher)` contains single objects. A registry is a mapping of names to
    objects.
    """

    _advice_for_unknown_name: ClassVar[str] = ""

    def __init__(self, *sources: Names, **objects: object) -> None:
        """Collect the objects.

        Args:
            sources: Modules, mappings of names to objects, or other registries.
            objects: More objects, by name.
        """
        self._by_given_name: dict[str, Any] = {}  # names that the user chose
        self._by_qualified_name: dict[str, Any] = {}
        # An ambiguous short name maps to several qualified names.
        self._qualified_by_short_name: dict[str, list[str]] = {}
        # Built-in objects are kept separately, so that a user's object with the same short name
        # takes precedence.
        self._built_in_by_short_name: dict[str, Any] = {}
        for value in _built_in_objects():
            qualified = qualified_name(value)
            assert qualified is not None
            self._by_qualified_name[qualified] = value
            self._built_in_by_short_name[_short_name(qualified)] = value
        for source in sources:
            self._add_source(source)
        self._by_given_name |= objects
        for value in self._by_given_name.values():
            qualified = qualified_name(value)
            if qualified is not None:
                self._add(value, qualified)

    def _add_source(self, source: Names) -> None:
        if isinstance(source, Registry):
            self._by_given_name |= source._by_given_name
            for short, qualified_names in source._qualified_by_short_name.items():
                for qualified in qualified_names:
                    self._add(source[qualified], qualified, short)
        elif isinstance(source, ModuleType):
            self._add_module(source)
        elif isinstance(source, Mapping):  # pyright: ignore[reportUnnecessaryIsInstance]
            self._by_given_name |= source
        else:
            got = f"got {quoted(source)}{_advice(source)}"
            raise TypeError(f"Registry: sources must be modules or mappings of names, {got}")

    def _add_module(self, module: ModuleType) -> None:
        for variable, value in _members(module):
            qualified = qualified_name(value)
            if qualified is None or self._by_qualified_name.get(qualified, value) is not value:
                # Fall back to the variable's name. A flow has no `__qualname__`, and a decorated
                # function may share its `__qualname__` with another function.
                qualified = f"{module.__name__}:{variable}"
            self._add(value, qualified, variable)

    def _add(self, value: object, qualified: str, alias: str | None = None) -> None:
        """Register an object under its qualified name, its short name, and *alias* if given."""
        if self._by_qualified_name.setdefault(qualified, value) is not value:
            return  # the name belongs to another object
        self._add_short_name(value, qualified, _short_name(qualified))
        if alias:
            self._add_short_name(value, qualified, alias)

    def _add_short_name(self, value: object, qualified: str, short: str) -> None:
        meanings = self._qualified_by_short_name.setdefault(short, [])
        if self._built_in_by_short_name.get(short) is value:
            return
        if not any(self._by_qualified_name[meaning] is value for meaning in meanings):
            meanings.append(qualified)

    def _name_of(self, value: object) -> str | None:
        """Return the name of an object in this registry.

        Args:
            value: An agent, function, type or flow.

        Returns:
            The given name, else the short name, else the qualified name; None if the registry does
            not contain the object.
        """
        for name, candidate in self._by_given_name.items():
            if candidate is value:
                return name
            # Each attribute access creates a new bound method, so compare methods with `==`.
            if isinstance(candidate, MethodType | BuiltinMethodType) and candidate == value:
                return name
        qualified = self._qualified_name_of(value)
        if qualified is None:
            return None
        short = _short_name(qualified)
        return short if self.get(short) is value else qualified

    def _qualified_name_of(self, value: object) -> str | None:
        qualified = qualified_name(value)
        if qualified is not None and self._by_qualified_name.get(qualified) is value:
            return qualified
        for name, candidate in self._by_qualified_name.items():
            if candidate is value:
                return name
        return None

    @override
    def __getitem__(self, name: str) -> Any:
        if name in self._by_given_name:
            return self._by_given_name[name]
        if name in self._by_qualified_name:
            return self._by_qualified_name[name]
        meanings = self._qualified_by_short_name.get(name, [])
        if len(meanings) == 1:
            return self._by_qualified_name[meanings[0]]
        if not meanings and name in self._built_in_by_short_name:
            return self._built_in_by_short_name[name]
        raise KeyError(name)

    @override
    def __iter__(self) -> Iterator[str]:
        yield from self._by_given_name
        yield from (name for name in self._by_qualified_name if name not in self._by_given_name)

    @override
    def __len__(self) -> int:
        return len(self._by_given_name.keys() | self._by_qualified_name.keys())

    def _why_not(self, name: str) -> str:
        """Explain why a name is not valid in this registry.

        Args:
            name: The name.

        Returns:
            A sentence for an error, with similar names.
        """
        meanings = self._qualified_by_short_name.get(name, [])
        if len(meanings) > 1:
            return f"{name!r} is ambiguous: write {' or '.join(map(repr, meanings))}"
        if _short_name(name).startswith("_"):
            return (
                f"{quoted(name)} is not in the registry, which leaves out a module's private "
                "names; add it to __all__, or pass it to Registry by its name"
            )
        names = [*self, *self._qualified_by_short_name, *self._built_in_by_short_name]
        suggestion = did_you_mean(name, dict.fromkeys(names), most=3)
        advice = f"{self._advice_for_unknown_name}{suggestion}" or (
            "; a registry leaves out what its module only imports, so add the name to __all__, or "
            "pass it to Registry by its name"
        )
        return f"{quoted(name)} is not in the registry{advice}"


def _members(module: ModuleType) -> Iterator[tuple[str, object]]:
    """Yield a module's flows, classes and functions, with their names.

    If the module has `__all__`, that decides. Otherwise imported classes and functions are left
    out, and so are private names.
    """
    exported = getattr(module, "__all__", None)
    public = [name for name in vars(module) if not name.startswith("_")]
    for name in public if exported is None else exported:
        value = getattr(module, name, None)
        is_offered = exported is not None or _is_defined_in(module, value)
        if is_flow(value) or (callable(value) and is_offered):
            yield name, value


def _is_defined_in(module: ModuleType, value: object) -> bool:
    """Return whether a module or one of its submodules defines an object."""
    home = getattr(value, "__module__", None) or ""
    return f"{home}.".startswith(f"{module.__name__}.")


def _advice(value: object) -> str:
    """Return a hint for a user who passed *value* instead of a module or a mapping."""
    if isinstance(value, str):
        return "; import the module and pass the module object"
    name = "flow" if is_flow(value) else getattr(value, "__name__", "")
    return f"; write Registry({name}={name})" if name.isidentifier() else ""


def _short_name(qualified: str) -> str:
    return qualified.rpartition(":")[2]


def qualified_name(value: object) -> str | None:
    """Return an object's importable name, such as `shop.agents:Writer`.

    Returns:
        None if the object has no such name, like a lambda or a bound method.
    """
    module = getattr(value, "__module__", None)
    name = getattr(value, "__qualname__", None)
    if not isinstance(module, str) or not isinstance(name, str) or "<" in name:
        return None
    # Reject bound methods. Built-in functions have a `__self__` too, but it is their module.
    if not isinstance(getattr(value, "__self__", None), ModuleType | None):
        return None
    if module == "builtins":
        return name
    return f"{public_module(module, name)}:{name}"


def registry_of(where: str, names: Names) -> Registry:
    """Convert a mapping or a module to a `Registry`."""
    if isinstance(names, Registry):
        return names
    expected = "a Registry, a mapping of names, or a module"
    if not isinstance(names, Mapping | ModuleType):  # pyright: ignore[reportUnnecessaryIsInstance]
        raise TypeError(
            f"{where}: registry must be {expected}, got {quoted(names)}{_advice(names)}"
        )
    return Registry(names)


def _built_in_objects() -> tuple[object, ...]:
    """List the objects in every registry: common types, and the helpers of `effactor.moa`."""
    of_mixtures = (LayerOutput, directed, output, result)
    return (*_BUILT_IN_TYPES, *_BUILT_IN_ERRORS, QuorumResult, *of_mixtures)
