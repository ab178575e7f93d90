"""Refuse to run a workflow or a stream again with an iterator that it has already used.

A program can run many times, but an iterator continues where it has stopped. So a retried import
would skip the rows that its failed attempt has read, and succeed.

Invariants:

* Only the repetition of the same work is refused. Two workflows or streams may read one iterator,
  one after the other, as two loops may.
* A run that has not advanced the iterator does not count, if the iterator shows its position.
* A database's cursor counts only where an attempt loops over it, and until its next `execute`.
  Only some cursors show their position, as `rownumber`.
* We never read from the iterator, and never replace it.

Rejected: keeping the items for the next run, which would hold a whole file in memory; and checking
the arguments of a step outside of a `retry`, because `repeat` may read one batch after the other.
"""

import itertools
import operator
import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from inspect import (
    AGEN_CREATED,
    GEN_CREATED,
    getasyncgenstate,
    getgeneratorstate,
    isroutine,
    unwrap,
)
from io import BytesIO, IOBase, StringIO
from tempfile import _TemporaryFileWrapper
from types import AsyncGeneratorType, FunctionType, GeneratorType
from typing import Any, Final, cast, final
from weakref import WeakKeyDictionary

from effactor._internal.durable_advice import for_durable_runs
from effactor.programs._structure import function_behind

_METHODS_OF_GENERATORS: Final = frozenset({"send", "throw", "close", "asend", "athrow", "aclose"})
_WRAPPERS: Final = frozenset({enumerate, filter, map, zip})
# These supply numbers or take turns, so an attempt that continues with one misses nothing.
_ENDLESS: Final = frozenset({itertools.count, itertools.cycle, itertools.repeat})
_ATTEMPT: Final = "the attempt of a retry"
# A `retry` must keep those iterators alive that have no weak references. An endless stream may
# create one for each item, so it keeps only the first ones.
_MAX_KEPT_ITERATORS: Final = 100


def is_iterator_class(cls: type[object]) -> bool:
    """Return whether a second loop over an instance continues where the first has stopped."""
    if issubclass(cls, _TemporaryFileWrapper):  # of `NamedTemporaryFile`; it has no `__next__`
        return True
    for advance, begin in (("__next__", "__iter__"), ("__anext__", "__aiter__")):
        if hasattr(cls, advance):
            # An `__iter__` that does more than `return self` may rewind.
            method = getattr(cls, begin, None)
            return isroutine(method) and not _names_in(method)
    return False


@lru_cache(maxsize=1024)
def is_used_up_by_a_run(cls: type[object]) -> bool:
    """Return whether the instances are files, or iterators that are good for nothing else.

    A cursor or a channel is an iterator too, but has methods that refill it.
    """
    if issubclass(cls, IOBase | itertools.chain):  # `chain.from_iterable` refills nothing
        return True
    if not is_iterator_class(cls):
        return False
    public = (name for name in dir(cls) if not name.startswith("_"))
    methods = {name for name in public if callable(getattr(cls, name, None))}
    return methods <= _METHODS_OF_GENERATORS


def iterators_among(
    args: tuple[object, ...], kwargs: Mapping[str, object]
) -> list[tuple[int | str, object]]:
    """Return the arguments of a call that a run uses up, each with its position or keyword."""
    # `Any`, because mypy wrongly rejects a class as the argument of a cached function:
    # https://github.com/python/mypy/issues/11470
    found: list[tuple[int | str, object]] = []
    arguments: list[tuple[int | str, object]] = [*enumerate(args), *kwargs.items()]
    for key, value in arguments:
        cls: Any = type(value)
        if is_used_up_by_a_run(cls):
            found.append((key, value))
    return found


def _needs_same_items(receiver: object, iterator: object) -> bool:
    """Return False if the function *receiver* takes one item, or writes to or rewinds its file."""
    if receiver is next or receiver is anext:
        return False
    if not isinstance(iterator, IOBase):
        return True
    function: Any = function_behind(receiver)
    if type(function) is FunctionType and "seek" in _names_in(unwrap(function)):
        return False
    return iterator.closed or not iterator.writable() or _has_unread_content(iterator)


def _names_in(function: object) -> tuple[str, ...]:
    return function.__code__.co_names if type(function) is FunctionType else ()


def _has_unread_content(file: IOBase) -> bool:
    try:
        if isinstance(file, StringIO | BytesIO):
            return file.tell() < len(file.getvalue())
        return file.readable() and file.tell() < os.fstat(file.fileno()).st_size
    except OSError, ValueError:  # a pipe, a socket, or a wrapper without a file
        return False


@final
class IteratorUse:
    """The runs of one workflow or stream with one iterator."""

    def __init__(self) -> None:
        self._has_run = False
        self._may_advance = False
        self._first_position: object = None

    def on_run(self, iterator: object, reader: str, receiver: object = None) -> None:
        """Raise `RuntimeError` unless this run of *reader* gets the same items as the first.

        *receiver* is the function that gets *iterator* as an argument, or None for a stream.
        """
        if self._may_advance:
            return
        if isinstance(iterator, _TemporaryFileWrapper):
            iterator = cast("Any", iterator).file
        position = _position_of(iterator)
        if not self._has_run:
            self._has_run = True
            self._may_advance = receiver is not None and not _needs_same_items(receiver, iterator)
            self._first_position = position
        elif position is None or position != self._first_position:
            raise _used_error(reader, iterator)


def _used_error(reader: str, iterator: object) -> RuntimeError:
    upgrade = for_durable_runs(
        "if unfinished durable runs have passed this point, put that change behind free_patched"
    )
    return RuntimeError(
        f"{reader} is run again with an iterator that it has already used "
        f"({type(iterator).__name__}), so it would miss items; pass a list, or create the "
        f"iterator inside a function with @program, so that each run has its own{upgrade}"
    )


@final
class IteratorsOfRetry:
    """The iterators that the attempts of one `retry` have given to streams, workflows and steps.

    An attempt may build those anew with an old iterator, which it finds in a closure or a global.
    """

    def __init__(self) -> None:
        self._weak: WeakKeyDictionary[object, _UseInAttempts] = WeakKeyDictionary()
        self._kept: list[tuple[object, _UseInAttempts]] = []

    def on_read(self, iterator: object, attempt: int, receiver: object) -> None:
        """Raise `RuntimeError` if an attempt before number *attempt* has advanced *iterator*."""
        for source in _sources_of(iterator):
            cls: Any = type(source)
            if cls in _ENDLESS or not (_is_cursor_class(cls) or is_used_up_by_a_run(cls)):
                continue
            record = self._record_of(source)
            if record.attempt == attempt:
                continue
            record.attempt = attempt
            if _is_cursor_class(cls):
                record.on_cursor_read(source, receiver)
            else:
                record.use.on_run(source, _ATTEMPT, receiver)

    def _record_of(self, iterator: object) -> _UseInAttempts:
        new = _UseInAttempts()
        with suppress(TypeError):  # raised for the iterators of lists and the like
            return self._weak.setdefault(iterator, new)
        for kept, record in self._kept:
            if kept is iterator:
                return record
        if len(self._kept) < _MAX_KEPT_ITERATORS:
            self._kept.append((iterator, new))
        return new


@final
class _UseInAttempts:
    def __init__(self) -> None:
        self.use: Final = IteratorUse()
        self.attempt: int | None = None  # the latest one that has read the iterator
        self._query: object = None
        self._row_number: object = None

    def on_cursor_read(self, cursor: object, receiver: object) -> None:
        """Raise `RuntimeError` if *cursor* has the query whose rows an earlier attempt has read."""
        function: Any = function_behind(receiver)
        if any(name.startswith(("execute", "scroll")) for name in _names_in(function)):
            return
        query = _query_of(cursor)
        row_number = getattr(cursor, "rownumber", None)
        is_unmoved = row_number is not None and row_number == self._row_number
        if query is not None and query is self._query and not is_unmoved:
            raise _used_error(_ATTEMPT, cursor)
        self._query = query
        self._row_number = row_number


def _is_cursor_class(cls: type[object]) -> bool:
    # `fetchall`, because a result of scalars in SQLAlchemy has no `fetchone`.
    return hasattr(cls, "fetchall") and any(
        hasattr(cls, name) for name in ("execute", "__next__", "__anext__")
    )


def _query_of(cursor: object) -> object:
    """Return an object that the cursor replaces at each `execute`, or None before the first."""
    if not hasattr(cursor, "execute"):  # a result of SQLAlchemy, which has only one query
        return type(cursor)
    # Psycopg 3 builds a new `description` at each access, and a cursor on the server has a new
    # `pgresult` for each page. So we prefer `_query`, which is documented, but may change:
    # https://www.psycopg.org/psycopg3/docs/api/cursors.html#psycopg.Cursor._query
    if result := getattr(cursor, "pgresult", None):
        return getattr(cursor, "_query", result)
    return getattr(cursor, "description", None)


def _sources_of(iterator: Any) -> Iterator[object]:
    """Yield the iterators from which `enumerate` and the like read, or else *iterator* itself."""
    if type(iterator) not in _WRAPPERS:
        yield iterator
        return
    arguments: tuple[object, ...] = iterator.__reduce__()[1]
    for argument in arguments:
        if hasattr(type(argument), "__next__"):
            yield from _sources_of(argument)


def _position_of(iterator: Any) -> object:  # `Any`, because each kind has other members
    """Return a value that changes whenever *iterator* advances, or None if it shows none."""
    if type(iterator) in _WRAPPERS:
        positions = list(map(_position_of, _sources_of(iterator)))
        return None if None in positions else positions
    if type(iterator) is GeneratorType:
        generator = cast("GeneratorType[object, object, object]", iterator)
        return 0 if getgeneratorstate(generator) == GEN_CREATED else None
    if type(iterator) is AsyncGeneratorType:
        # pyright narrows to a generator of unknown items, but their type does not matter here.
        return 0 if getasyncgenstate(iterator) == AGEN_CREATED else None  # pyright: ignore[reportUnknownArgumentType]
    if isinstance(iterator, IOBase):
        with suppress(OSError, ValueError):  # a pipe, a closed file, or a text file amid its lines
            return iterator.tell()
        return None
    if type(iterator).__module__ in {"csv", "_csv"}:
        return int(iterator.line_num)
    remaining = operator.length_hint(iterator, -1)
    return None if remaining < 0 else remaining
