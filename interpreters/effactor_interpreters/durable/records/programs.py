"""The programs that may run durably, and how a call is stored as a name and arguments."""

import inspect
import json
import re
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial
from types import CodeType, FunctionType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, final
from weakref import WeakKeyDictionary

from effactor._internal.arguments import check_type
from effactor._internal.lazy_annotations import signature
from effactor._internal.lazy_imports import resolving
from effactor._internal.module_names import importable_module
from effactor._internal.quoting import class_of, hiding_text, outlined, quoted
from effactor.actors._run_inbox import INBOX_REFUSAL
from effactor.programs._effects import Table
from effactor.programs._program import Block, Handle, Program
from effactor.programs._runs import other_start_error
from effactor.programs._structure import function_behind, function_name, is_program, require_program
from effactor.topics._errors import Undecodable, Unencodable, unencodable_as
from effactor_interpreters.durable.records import formats
from effactor_interpreters.durable.records.events import without_text
from effactor_interpreters.durable.records.run_secrets import first_secret, without_secret
from effactor_interpreters.storage.django_databases import has_django_app, unless_django_app
from effactor_interpreters.storage.values import Values
from effactor_interpreters.storage.values.digests import hashed, is_same_digest
from effactor_interpreters.storage.values.vocabulary import MAX_BYTES

if TYPE_CHECKING:
    from effactor.coordination._handle import CoordinationHandle
    from effactor_interpreters.storage.outbox.message_secrets import IdSource


_CLEANUP: Final = "cleanup"
_CLEANUP_ENDING: Final = f',"{_CLEANUP}"]'
_RECORDED_FORMAT: Final = re.compile(rf',([0-9]+)(?:,"{_CLEANUP}")?\]\Z')
_LONGEST_ENDING: Final = 30  # in characters; the format and the mark of a cleanup fit into it
# How many arguments the text of a call shows. On Temporal the text travels with the arguments, and
# a child whose start is too large would wait for ever.
_SHOWN_ARGUMENTS: Final = 50


class AnyFunction(Protocol):
    """Matches any function, so that mypy accepts a list such as `[order, refund]`.

    If the functions have different parameters, mypy does not infer a `Callable` type for the items.
    This protocol can be removed once it does. See `visit_callable_type` in:
    https://github.com/python/mypy/blob/v2.4.1/mypy/join.py
    """

    @property
    def __code__(self) -> CodeType: ...


class ProgramCall(NamedTuple):
    """A call of a program, as it is stored.

    Attributes:
        name: The function's name.
        text: The call, formatted for display.
        digest: A hash that is equal for equal calls, whether arguments are positional or keywords.
        body: An encoded list of the run's secret, the arguments, and the tracing headers. The
            run's format follows them, from `with_start_format` on. If a cleanup has started the
            run, the list ends with "cleanup". A later release may add items before the format.
    """

    name: str
    text: str
    digest: str
    body: str

    @property
    def is_comparable(self) -> bool:
        """Whether an equal call has the same digest. It has not if a codec encrypts an argument."""
        return self.digest != _digest_of_body(self.body)

    def has_digest(self, digest: str) -> bool:
        """Return whether *digest* is that of the same workflow with the same arguments."""
        return is_same_digest(str(digest), self.digest)

    def differs_from(self, digest: str) -> bool:
        """Return whether *digest* is certainly that of another call."""
        return self.is_comparable and not self.has_digest(digest)

    def with_secret(self, secret: str) -> ProgramCall:
        """Return a copy with *secret* filled in. The call must be encoded with an empty one.

        The arguments are not decoded, because this process may lack their classes.
        """
        # `body` holds the secret before the arguments, so the first `""` in it is the empty secret.
        return self._replace(body=self.body.replace('""', f'"{secret}"', 1))

    def with_start_format(self) -> ProgramCall:
        """Return the call as the journal of a new run stores it."""
        ending = _CLEANUP_ENDING if is_call_of_cleanup(self.body) else "]"
        return self._replace(
            body=f"{self.body.removesuffix(ending)},{formats.START_FORMAT}{ending}"
        )


def _digest_of_body(body: str) -> str:
    return hashed(ascii(body))


class DecodedCall(NamedTuple):
    """The decoded contents of `ProgramCall.body`."""

    secret: str
    program: Program[Any, Any, Any]
    trace: dict[str, str]
    is_cleanup: bool


def is_call_of_cleanup(body: str) -> bool:
    """Return whether the encoded program call *body* was made by cleanup code.

    This does not decode the call's arguments.
    """
    return body.endswith(_CLEANUP_ENDING)


def format_in_call(body: str) -> int:
    """Return the format whose rules hold for a journal that begins with the encoded call *body*."""
    match = _RECORDED_FORMAT.search(body[-_LONGEST_ENDING:])
    return formats.FIRST_FORMAT if match is None else int(match[1])


class _ProgramDefinition(NamedTuple):
    body: Any  # the value of `Block.function` in every call of this program
    signature: inspect.Signature


@final
class Programs:
    """The `programs` of a `Durable`, by name.

    Attributes:
        values: Encodes the values that runs store.
        handlers: The table of the `handle(...)` that wraps each run; empty if there is none.
        users: Maps each queue and semaphore to the id of the run that uses it.
        former: Older versions of the programs, whose calls we still accept. The crash sweep sets
            this, because the client still calls the old functions after an `upgrade`.
    """

    def __init__(
        self,
        where: str,
        programs: Iterable[object],
        values: Values,
        argument: str = "programs",
        handlers: Table = (),
    ) -> None:
        check_type(where, argument, programs, Iterable, "a list of functions with @program")
        self.values: Values = values
        self.handlers: Table = handlers
        self.users: WeakKeyDictionary[CoordinationHandle, str] = WeakKeyDictionary()
        self.former: list[object] = []
        self._definitions: dict[str, _ProgramDefinition] = {}
        for function in programs:
            body = getattr(function, "__effactor_program__", None)
            if body is None:
                raise TypeError(
                    f"{where}: {argument} must be functions with @program, "
                    f"got {_mistake_in(function)}"
                )
            name = body.function.__name__
            definition = self._definitions.setdefault(
                name, _ProgramDefinition(body, signature(body.function))
            )
            if definition.body is not body:
                raise ValueError(f"{where}: two programs have the name {name}; rename one")

    def names(self) -> Collection[str]:
        return self._definitions.keys()

    def check_has(self, where: str, program: object) -> None:
        """Raise unless *program* is a call of one of the registered programs."""
        self._signature_of(where, program)

    def first_call(
        self, where: str, program: object, ids: IdSource, trace: dict[str, str] | None
    ) -> ProgramCall:
        """Check and encode the call of a run that no workflow starts, with a new secret."""
        return self.call_of(where, program, first_secret(ids), trace)

    def call_of(
        self,
        where: str,
        program: Any,
        secret: str,
        trace: dict[str, str] | None = None,
        *,
        is_cleanup: bool = False,
    ) -> ProgramCall:
        """Check that *program* is a call of one of the registered programs, and encode it."""
        program = without_handlers(program, self.handlers)
        with self.values.naming_shared():
            signature = self._signature_of(where, program)
            name = program.function.function.__name__
            text = _text_of(name, program.args, program.kwargs)
            with hiding_text():
                outline = _text_of(name, program.args, program.kwargs)
        try:
            arguments = signature.bind(*program.args, **program.kwargs).arguments
        except TypeError as error:
            raise TypeError(f"{where}: {outline}: {error}") from None
        parts = [secret, list(program.args), program.kwargs, trace or {}]
        if is_cleanup:
            parts.append(_CLEANUP)
        # The tracing headers do not count, because a child's call is checked before they are known.
        max_bytes = MAX_BYTES + len(json.dumps(trace or {}))
        labels = {"[1]": "argument ", "[2]": "argument "}
        try:
            body = self.values.dumps(parts, labels=labels, max_bytes=max_bytes)
        except Unencodable as error:
            reason = error.reason
            if INBOX_REFUSAL not in reason:
                reason += unless_django_app("; name a client or a service in shared=")
            raise unencodable_as(outline, text, reason) from None
        # Drop arguments that equal their default, so that passing a default explicitly does not
        # change the digest.
        not_default = {
            parameter: value
            for parameter, value in arguments.items()
            if not self._is_default(value, signature.parameters[parameter])
        }
        try:
            digest = self.values.digest([name, not_default], with_owners=True)
        except Unencodable:
            # We cannot compute a stable hash of the arguments, so hash the encoded call instead.
            # The run can still start, but a later start with the same id will count as a different
            # call.
            digest = _digest_of_body(body)
        return ProgramCall(name, text, digest, body)

    def _is_default(self, value: object, parameter: inspect.Parameter) -> bool:
        if parameter.default is parameter.empty:
            return False
        try:
            return self.values.digest(value) == self.values.digest(parameter.default)
        except Unencodable:
            return value is parameter.default

    def _signature_of(self, where: str, program: Any) -> inspect.Signature:
        if not isinstance(require_program(where, "program", program), Block):
            way_out = "move what surrounds the call into such a function"
            if class_of(program) is Handle:
                way_out = (
                    "pass only the call, and give all its handlers to the workers, as in "
                    "Durable(..., handlers=handle(...))"
                )
            raise TypeError(
                f"{where}: program must be a call of a function with @program, got "
                f"{outlined(program)}; {way_out}"
            )
        name = program.function.function.__name__
        definition = self._definitions.get(name)
        is_former = any(body == program.function for body in self.former)
        if definition is not None and (definition.body == program.function or is_former):
            return definition.signature
        way_out = "add its module to EFFACTOR_WORKFLOWS" if has_django_app() else "add it"
        if definition is not None:
            way_out = "if its notebook cell has run again, make a new Durable with the new function"
        listed = ", ".join(self._definitions)
        raise ValueError(f"{where}: {name} is not among the programs ({listed}); {way_out}")

    def decode(self, name: str, body: str) -> DecodedCall:
        """Decode a stored call; raise `ValueError` with the reason if this code cannot run it."""
        definition = self._definitions.get(name)
        if definition is None:
            raise ValueError(f"its program {name} is not among the programs; add it")
        try:
            parts = self.values.loads(body)
        except Undecodable as error:
            # We change the error itself, because it may be marked as due to a later release.
            error.data = without_secret(error.data.decode()).encode()
            error.args = (error.type_name, error.data, error.reason)
            raise
        is_list = class_of(parts) is list
        is_cleanup = is_list and is_call_of_cleanup(body)
        if is_list:
            parts = parts[:4]
        if not is_list or [class_of(part) for part in parts] != [str, list, dict, dict]:
            raise ValueError("it was not started by Durable.start; terminate it")
        secret, args, kwargs, trace = parts
        try:
            definition.signature.bind(*args, **kwargs)
        except TypeError as error:
            way_out = "keep its parameters, and give a new one a default"
            raise ValueError(f"its arguments do not fit {name}: {error}; {way_out}") from None
        return DecodedCall(secret, Block(definition.body, tuple(args), kwargs), trace, is_cleanup)

    def functions(self) -> list[Callable[..., Any]]:
        """Return the generator functions of the programs."""
        return [definition.body.function for definition in self._definitions.values()]

    def workflow_code(self) -> list[Callable[..., Any]]:
        """Return the functions at which a replay begins: the programs, and the effect handlers."""
        functions = self.functions()
        for _, handler in self.handlers:
            function = function_behind(handler)
            body = getattr(function, "__effactor_program__", None)
            functions.append(function if body is None else body.function)
        return functions

    def modules(self) -> dict[str, Mapping[str, Any]]:
        """Return the globals of each module that defines a program, by module name.

        If a module imports other `@program` functions, their modules are included too.
        """
        globals_by_module: dict[str, Mapping[str, Any]] = {}
        bodies = [definition.body for definition in self._definitions.values()]
        while bodies:
            function = inspect.unwrap(bodies.pop().function)
            module = importable_module(function.__module__)
            if module not in globals_by_module:
                globals_by_module[module] = resolving(function.__globals__)
                bodies += [
                    value.__effactor_program__
                    for value in globals_by_module[module].values()
                    if class_of(value) is FunctionType and hasattr(value, "__effactor_program__")
                ]
        return globals_by_module


def without_handlers(program: Any, handlers: Table) -> Any:
    """Return the program that *handlers* wrap, or *program* itself if they do not wrap it."""
    if class_of(program) is Handle and program.table == handlers:
        return program.source
    return program


def programs_in(module: object) -> list[object]:
    """List the `@program` functions that *module* defines or imports."""
    # Check that the value is a function before we look for the attribute, because `hasattr` is true
    # for any mock. We avoid `dir(value)`, which would evaluate a lazy Django object.
    return [
        value
        for value in resolving(vars(module)).values()
        if class_of(value) is FunctionType and hasattr(value, "__effactor_program__")
    ]


def _mistake_in(entry: object) -> str:
    """Describe an invalid item of `programs=` for an error message, with advice on fixing it."""
    name = function_name(entry)
    if inspect.iscoroutinefunction(entry) or inspect.isasyncgenfunction(entry):
        return (
            f'the async function {name}; decorate it with @program, replace "async def" by "def", '
            'and "await function(...)" by "yield from free_call(function, ...)"'
        )
    if inspect.isgeneratorfunction(entry):
        return f"the generator function {name}; decorate it with @program"
    if isinstance(entry, partial):
        return "a partial; list its function, and give the arguments when you start a run"
    if inspect.isroutine(entry):
        return (
            f"the plain function {name}; decorate it with @program, and run each of its steps with "
            '"yield from"'
        )
    if is_program(entry):
        return f"the program {quoted(entry)}; list its function, without calling it"
    return quoted(entry)


def outline_of_call(text: str) -> str:
    """Shorten the stored description of a run's call for live output; see `without_text`."""
    return without_text(text, text.partition("(")[0])


def other_call_error(where: str, run: str, earlier: str, later: str, hint: str = "") -> ValueError:
    """Return the error for an id that the call *earlier* has taken. Both calls are descriptions."""
    return other_start_error(where, run, outline_of_call(earlier), outline_of_call(later), hint)


def _text_of(name: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> str:
    texts = [quoted(value) for value in args]
    texts += [f"{parameter}={quoted(value)}" for parameter, value in kwargs.items()]
    if len(texts) > _SHOWN_ARGUMENTS:
        texts[_SHOWN_ARGUMENTS:] = ["..."]
    return f"{name}({', '.join(texts)})"
