"""Finds the agent to which each table belongs, before the app starts.

An agent that lists a table in `tables=` owns it. Otherwise the code of the agents is searched for
references, without running any of it. The search follows global and closure variables, attributes,
and the functions and methods that these lead to. It cannot be complete, and need not be: an agent
that uses a table which it was not found to own gets an error that names `tables=`.

We read bytecode and no source, so an app has the same owners if only its .pyc files exist.
"""

import inspect
import re
import sys
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial
from types import FunctionType, MemberDescriptorType, MethodType, ModuleType
from typing import Any, Final, final

from effactor._internal.reader.bytecode import Read, reads_in
from effactor._internal.reader.functions import UNKNOWN, Function, attribute_of
from effactor.stream_agents._app.agents import StreamAgent
from effactor.stream_agents._tables.stores import TableDefinition
from effactor.stream_agents._tables.table import BaseTable

# Longer lists, tuples and dicts are assumed to hold plain data, and are not searched for tables.
_MAX_SEARCHED_ITEMS: Final = 100


def find_owners(
    tables: Iterable[TableDefinition], agents: Sequence[StreamAgent[Any, Any]]
) -> dict[TableDefinition, StreamAgent[Any, Any]]:
    """Return the owner of each table.

    Raises:
        ValueError: If a table has no owner or several owners, or if its owner handles events
            concurrently.
    """
    searches: dict[StreamAgent[Any, Any], _Search] = {}
    owners: dict[TableDefinition, StreamAgent[Any, Any]] = {}
    for table in tables:
        found = [agent for agent in agents if table in agent._listed_tables]
        if not found:
            searches = searches or {agent: _Search(agent) for agent in agents}
            found = [agent for agent in agents if table in searches[agent].referenced]
        owners[table] = _only_owner(table, found)
    return owners


def _only_owner(
    table: TableDefinition, found: Sequence[StreamAgent[Any, Any]]
) -> StreamAgent[Any, Any]:
    # We do not know the user's variable, which is usually named like the table.
    variable = re.sub(r"\W", "_", table.name)
    listing = f"write @app.agent(..., tables=[{variable}]) for the agent that changes it"
    if not found:
        raise ValueError(f"{table.where} must belong to an agent, but none uses it; {listing}")
    if len(found) > 1:
        names = " and ".join(repr(agent.name) for agent in found)
        if table.is_global:
            raise ValueError(
                f"{table.where} must belong to one agent, but {names} use it; {listing}"
            )
        raise ValueError(
            f"{table.where} must belong to one agent, but {names} use it. To change it from "
            "several topics, let one agent read app.topic(a, b) with group_by. To read it in "
            f"others, declare it with app.GlobalTable, and {listing}"
        )
    (owner,) = found
    if owner.concurrency > 1:
        raise ValueError(
            f"{table.where} cannot belong to {owner.name!r}, which has "
            f"concurrency={owner.concurrency} and so handles events out of order; write "
            "concurrency=1, and start more workers. It can read the GlobalTable of another agent"
        )
    return owner


@final
class _Search:
    """Searches an agent's code for the tables that it references."""

    def __init__(self, agent: StreamAgent[Any, Any]) -> None:
        self.referenced: Final[set[TableDefinition]] = set()
        self._package = _package_of(agent._function)
        # The objects visited so far, keyed by `id()`. Storing each object keeps it alive, so Python
        # cannot reuse its id.
        self._seen: dict[tuple[int, int], object] = {}
        self._pending: list[object] = [agent._function, *agent._sinks]
        self._pending += (table.on_close for table in agent._listed_tables)
        while self._pending:
            self._visit(self._pending.pop())

    def _visit(self, value: Any) -> None:
        # Use `type()`, because `isinstance` reads `__class__`, which can run code in a proxy
        # object.
        cls: type[Any] = type(value)  # pyright: ignore[reportUnknownVariableType]
        bound = value.__self__ if cls is MethodType else UNKNOWN
        target = value.__func__ if cls is MethodType else value
        if (id(target), id(bound)) in self._seen:
            return
        self._seen[id(target), id(bound)] = value
        if issubclass(cls, BaseTable):
            table = value._table
            self.referenced.add(table)
            self._pending.append(table.on_close)
        elif type(target) is FunctionType:
            self._visit_function(target, bound)
        elif cls is partial:
            self._pending += (value.func, *value.args, *value.keywords.values())
        elif cls in (list, tuple, dict) and len(value) <= _MAX_SEARCHED_ITEMS:
            self._pending += value.values() if cls is dict else value
        elif callable(value) and not issubclass(cls, type):
            self._pending.append(_attribute(value, "__call__"))

    def _visit_function(self, function: FunctionType, bound: object) -> None:
        self._pending.append(vars(function).get("__wrapped__"))
        if not self._is_user_code(function):
            return
        self._pending += function.__defaults__ or ()
        self._pending += (function.__kwdefaults__ or {}).values()
        read = Function.of(function)
        self._pending += (_resolve(read, bound, each) for each in reads_in(read.code))

    def _is_user_code(self, function: FunctionType) -> bool:
        """Return whether *function* is the user's code. Library code is not searched for tables."""
        package = _package_of(function)
        if package == self._package:
            return True
        is_ours = package in {"effactor", "effactor_interpreters"}
        is_installed = "-packages" in function.__code__.co_filename
        return not (is_ours or is_installed or package in sys.stdlib_module_names)


def _package_of(function: object) -> str:
    module = getattr(function, "__module__", None) or ""
    return module.partition(".")[0]


def _resolve(function: Function, bound: object, read: Read) -> object:
    """Look up a dotted name, but stop at the first table: `table.get` resolves to `table`.

    Of the local variables, only the `self` of a method is known, which is *bound*.
    """
    code = function.code
    if code.co_argcount and read.variable == code.co_varnames[0]:
        value = bound
    elif read.variable in (*code.co_varnames, *code.co_cellvars):
        value = UNKNOWN
    else:
        value = function.outer_value(read.variable)
    for name in read.attributes:
        if issubclass(type(value), BaseTable):
            # Any code may call `table.snapshot()`, so that call does not make an agent the table's
            # owner.
            return UNKNOWN if name == "snapshot" else value
        value = _attribute(value, name)
    return value


def _attribute(holder: object, name: str) -> object:
    """Look up an attribute without running user code.

    A method is returned bound to *holder*. For a property, the result is its bound getter.
    """
    found: Any = attribute_of(holder, name)
    if type(holder) is ModuleType:
        return found
    cls: type[Any] = type(found)  # pyright: ignore[reportUnknownVariableType]
    is_class = issubclass(type(holder), type)
    if cls is staticmethod:
        return found.__func__
    if cls is classmethod:
        return MethodType(found.__func__, holder if is_class else type(holder))
    if is_class or found is not inspect.getattr_static(type(holder), name, None):
        return found
    if cls is FunctionType:
        return MethodType(found, holder)
    if cls is property and found.fget is not None:
        return MethodType(found.fget, holder)
    if cls is MemberDescriptorType:
        with suppress(AttributeError):  # raised if the `__slots__` attribute is not set
            return found.__get__(holder)
    return found
