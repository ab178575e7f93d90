"""The programs that may run durably: a call of one is stored as its name and its arguments."""

from __future__ import annotations

import inspect
import re
from collections.abc import Iterable
from types import FunctionType
from typing import TYPE_CHECKING, Any, NamedTuple, final
from weakref import WeakKeyDictionary

from effactor._arguments import check_type
from effactor._quoting import class_of, quoted
from effactor._type_hints import module_of
from effactor.errors import RunStuck, Unencodable
from effactor.programs._program import Block
from effactor.programs._structure import a_program

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.coordination._handle import Handle
    from effactor.programs._environment import Again
    from effactor.programs._program import Program
    from effactor_interpreters.storage.values import Values


class Call(NamedTuple):
    """A call of a program, as it is stored."""

    name: str
    text: str  # for readers
    digest: str  # equal for equal calls, however their arguments are spelled
    body: str  # the seed of the run, the arguments, and the headers of its trace if it has one


@final
class Programs:
    """The `programs` of a `Durable`, by name."""

    def __init__(self, where: str, programs: Iterable[Callable[..., Any]], values: Values) -> None:
        check_type(where, "programs", programs, Iterable, "a list of functions with @program")
        self.values = values
        self.users: WeakKeyDictionary[Handle, str] = WeakKeyDictionary()  # the run of each queue
        self._known: dict[str, tuple[Any, inspect.Signature]] = {}
        for each in programs:
            body = getattr(each, "__effactor_program__", None)
            if body is None:
                raise TypeError(
                    f"{where}: programs must be functions with @program, not called, got "
                    f"{quoted(each)}"
                )
            name, signature = body.function.__name__, inspect.signature(body.function)
            if self._known.setdefault(name, (body, signature))[0] is not body:
                raise ValueError(f"{where}: two programs have the name {name}; rename one")

    def call_of(self, where: str, program: Any, seed: str, *trace: dict[str, str]) -> Call:
        """Check that *program* is a call of one of these, and encode it."""
        if not isinstance(a_program(where, "program", program), Block):
            raise TypeError(
                f"{where}: program must be a call of a function with @program, got "
                f"{quoted(program)}; move what surrounds the call into such a function"
            )
        name, args, kwargs = program.function.function.__name__, program.args, program.kwargs
        body, signature = self._known.get(name, (None, None))
        if body is not program.function or signature is None:
            way_out = "if its cell has run again, make a new Durable with the new function"
            raise ValueError(
                f"{where}: {name} is not among the programs ({', '.join(self._known)}); "
                + ("add it" if body is None else way_out)
            )
        texts = [*map(quoted, args), *(f"{key}={quoted(it)}" for key, it in kwargs.items())]
        text = f"{name}({', '.join(texts)})"
        try:
            digest, given = self.values.digest, signature.bind(*args, **kwargs).arguments
        except TypeError as error:
            raise TypeError(f"{where}: {text}: {error}") from None
        defaults = {key: signature.parameters[key].default for key in given}
        said = {key: it for key, it in given.items() if digest(it) != digest(defaults[key])}
        try:
            stored = self.values.dumps([seed, list(args), kwargs, *filter(None, trace)])
        except Unencodable as error:
            reason = re.sub(r"^\[[12]\]", "argument ", error.reason)  # its place in that list
            raise Unencodable(text, f"{reason}; name a client or a service in shared=") from None
        return Call(name, text, digest([name, said]), stored)

    def again(self, run: str, again: Again, seed: str) -> Call:
        """Encode the call with which a run goes on, or raise `RunStuck`."""
        try:
            return self.call_of("Again", again.program, seed)
        except (TypeError, ValueError) as error:
            raise RunStuck(run, str(error)) from None

    def modules(self) -> dict[str, dict[str, Any]]:
        """Return the globals of the modules of the programs, and of those that these import."""
        found: dict[str, dict[str, Any]] = {}
        bodies: list[Any] = [body for body, _ in self._known.values()]
        while bodies:
            function = inspect.unwrap(bodies.pop().function)
            if (name := module_of(function)) not in found:
                found[name] = function.__globals__
                inner: list[Any] = [
                    it for it in found[name].values() if class_of(it) is FunctionType
                ]
                bodies += filter(None, (getattr(it, "__effactor_program__", None) for it in inner))
        return found

    def decode(self, name: str, stored: str) -> tuple[str, Program[Any, Any, Any], Any]:
        """Return the seed, the program and the trace of a stored call."""
        if name not in self._known:
            raise ValueError(f"its program {name} is not among the programs; add it")
        body, signature = self._known[name]
        seed, args, kwargs, *trace = self.values.loads(stored)
        try:
            signature.bind(*args, **kwargs)
        except TypeError as error:
            way_out = "keep its parameters, and give a new one a default"
            raise ValueError(f"its arguments do not fit {name}: {error}; {way_out}") from None
        return seed, Block(body, tuple(args), kwargs), trace[0] if trace else {}
