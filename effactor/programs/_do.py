"""Do-notation: `@program` turns a generator function into a function that returns programs.

A do-block is stored as its function and arguments, and the generator is created at each run. So a
do-block can run many times, and can be compared and pickled.
"""

import functools
import inspect
import sys
from collections import defaultdict
from collections.abc import Callable, Generator
from types import ModuleType
from typing import Any, Never, TypeAliasType, TypeVar, cast, override

from effactor._internal.applications import add_application
from effactor._internal.quoting import quoted
from effactor._internal.typevars import A1
from effactor.programs._forgotten import refuse_forgotten_steps
from effactor.programs._program import Block, Program, Step
from effactor.programs._used_iterators import IteratorUse, is_used_up_by_a_run, iterators_among

E1 = TypeVar("E1", default=Never)
F1 = TypeVar("F1", default=Never)

# `TypeAliasType` lets us put the result type first, as in `Do[A, E, F]`. A plain alias would take
# its parameters in order of appearance, with the error type first.
Do = TypeAliasType("Do", Generator[Step[E1, F1], Any, A1], type_params=(A1, E1, F1))


def program[**P, A, E, F](function: Callable[P, Do[A, E, F]]) -> Callable[P, Program[A, E, F]]:
    """Decorate a generator function so that it returns a `Program`.

    The body runs when the program runs, not when the function is called. In the body, `result =
    yield from program` runs another program. All other code in the body must be deterministic. For
    clocks, randomness and I/O use `free_now`, `free_random` and `free_call`.

    Args:
        function: A generator function annotated `-> Do[A, E, F]`.

    Returns:
        A function with the same parameters that returns a `Program[A, E, F]`.

    Raises:
        TypeError: If the source shows that a line lacks its `yield from`, or drops the message of
            an `@actormethod`.
    """
    generator_function: Callable[..., Any] = function
    if not inspect.isgeneratorfunction(generator_function):
        name = getattr(function, "__qualname__", None) or quoted(function)
        if inspect.iscoroutinefunction(generator_function):
            raise TypeError(
                f'@program: {name} is a coroutine function: replace "async def" by "def" and '
                '"await" by "yield from"'
            )
        raise TypeError(
            f'@program: {name} is not a generator function: it needs at least one "yield from"; '
            'in place of "return free_call(...)", write "return (yield from free_call(...))"'
        )
    add_application(function.__module__)
    refuse_forgotten_steps(function)
    body = _BlockFunction(generator_function)

    @functools.wraps(function)
    def make_block(*args: P.args, **kwargs: P.kwargs) -> Program[A, E, F]:
        for value in (*args, *kwargs.values()) if kwargs else args:
            # mypy wrongly rejects a class as the argument of a cached function:
            # https://github.com/python/mypy/issues/11470
            cls: Any = type(value)
            if is_used_up_by_a_run(cls):
                return Block(_BlockFunctionWithIterators(body), args, kwargs)
        return Block(body, args, kwargs)

    # This attribute marks a `@program` function and points to its generator function. Pickling,
    # `Durable` and the testing tools read it, because they only get the decorated function. The
    # only other code that sets it is `crash_sweep`.
    vars(make_block)["__effactor_program__"] = body
    return make_block


class _BlockFunction:
    """Wraps the generator function of a `@program`, so that it can be pickled by name.

    Attributes:
        begin: Creates the generator for one run. The engine calls it with the block's arguments.
    """

    __slots__ = ("__qualname__", "__weakref__", "begin", "function")

    def __init__(self, function: Callable[..., Generator[Any, Any, Any]]) -> None:
        self.function = function
        self.begin = function
        self.__qualname__ = function.__qualname__

    def __call__(self, *args: object, **kwargs: object) -> Generator[Any, Any, Any]:
        return self.function(*args, **kwargs)

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        module = self.function.__module__
        qualname = self.function.__qualname__
        if _find_body(sys.modules[module], qualname) is not self:
            raise TypeError(
                f"cannot pickle the program {qualname}: it is not importable as "
                f"{module}.{qualname}; define it at module level"
            )
        return _load, (module, qualname)


class _BlockFunctionWithIterators(_BlockFunction):
    """The function of one call that has an iterator as an argument. It equals the shared *body*."""

    __slots__ = ("_body",)

    def __init__(self, body: _BlockFunction) -> None:
        super().__init__(body.function)
        self._body = body
        uses: defaultdict[int | str, IteratorUse] = defaultdict(IteratorUse)

        def begin(*args: object, **kwargs: object) -> Generator[Any, Any, Any]:
            reader = f"the workflow {body.function.__name__}"
            for parameter, iterator in iterators_among(args, kwargs):
                uses[parameter].on_run(iterator, reader, body.function)
            return body.function(*args, **kwargs)

        self.begin = begin

    @override
    def __eq__(self, other: object) -> bool:
        return self._body is getattr(other, "_body", other)

    @override
    def __hash__(self) -> int:
        return hash(self._body)

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return self._body.__reduce__()


def _find_body(module: ModuleType, qualname: str) -> object:
    definition: object = module
    for part in qualname.split("."):
        definition = getattr(definition, part, None)
    return getattr(definition, "__effactor_program__", None)


def _load(module: str, qualname: str) -> _BlockFunction:
    __import__(module)
    return cast("_BlockFunction", _find_body(sys.modules[module], qualname))
