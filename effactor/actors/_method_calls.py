"""Carries a call from the sender's `Files.delete("a", force=True)` to the actor's method.

A message has a field for each parameter, with the default if the sender gave no argument. A
decorator also sees which arguments are keywords, and an override has its own defaults. So a message
has its *spelling* too: the text `name,force=` lists the given arguments, and marks the keywords.

Invariants:

* The spelling is no field, so it takes no part in equality, digests and the repr. Pickles, stores
  and codecs keep it, in a form that earlier releases ignore.
* A message without a spelling passes all its fields, by position where that is possible. That is
  right if the sender wrote it so, and is all that we know of a message from an earlier release.
* A stored spelling may be forged, or be older than the signature. It only selects among the fields.

We generate code for each spelling, as `dataclasses` does for each class, because a loop over the
fields would slow down each ask.

Rejected:

* A marker in the field of an omitted argument. It would change digests, and what users read there.
* A spelling only where the method needs it. The sender does not know the receiver's subclass.
"""

import dataclasses
import inspect
from collections.abc import Callable, Iterable
from functools import lru_cache, wraps
from typing import Any, Final, NamedTuple

from effactor._internal.lazy_annotations import signature
from effactor.programs._structure import is_program_function

SPELLING: Final = "_effactor_spelling"
"""The attribute of a message that has its spelling, or None. It is stored under this name, which is
no dunder, because stores refuse to restore those.
"""

type Filler = Callable[[dict[str, object], tuple[object, ...], dict[str, object]], None]
"""Takes the `__dict__` of a new message, and fills it from the `args` and `kwargs` of a call."""

# The name is inside of effactor, so that reports do not take a generated frame for the user's.
_GENERATED_FILE: Final = f"{__file__}:generated"


class Arguments(NamedTuple):
    """The names of the fields that a call passes by position, and as keywords."""

    positional: list[str]
    keywords: list[str]


def all_fields(message_class: type[Any]) -> Arguments:
    """Return the arguments of a message that has no spelling."""
    fields = dataclasses.fields(message_class)
    return Arguments(
        positional=[field.name for field in fields if not field.kw_only],
        keywords=[field.name for field in fields if field.kw_only],
    )


def filler_for(message_class: type[Any], count: int, keywords: Iterable[str]) -> Filler:
    """Return the filler for valid calls with *count* positional arguments and these *keywords*."""
    everything = all_fields(message_class)
    written = Arguments(everything.positional[:count], list(keywords))
    defaults = {field.name: field.default for field in dataclasses.fields(message_class)}
    values = {name: f"defaults[{name!r}]" for name in defaults}
    values |= {name: f"args[{index}]" for index, name in enumerate(written.positional)}
    values |= {name: f"kwargs[{name!r}]" for name in written.keywords}
    if written != everything:
        spelling = ",".join([*written.positional, *(f"{name}=" for name in written.keywords)])
        values[SPELLING] = repr(spelling)
    body = "; ".join(f"fields[{name!r}] = {value}" for name, value in values.items())
    return _generated(f"def call(fields, args, kwargs): {body or 'pass'}", defaults=defaults)


def handler_for(message_class: type[Any], function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a handler that calls *function* with the actor and the arguments of a message.

    The handler is an `async def` if the function is one, because dispatchers depend on that.
    """
    call = _call_with(all_fields(message_class))
    if not _has_same_parameters(function, message_class.__effactor_method__):
        spelling = f"message.{SPELLING}"
        as_written = f"caller_for(function, message_class, {spelling})(actor, message)"
        call = f"({call} if {spelling} is None else {as_written})"
    if inspect.iscoroutinefunction(function):
        source = f"async def call(actor, message): return await {call}"
    else:
        source = f"def call(actor, message): return {call}"
    handler = _generated(
        source, function=function, message_class=message_class, caller_for=_caller_for
    )
    return wraps(function)(handler)


@lru_cache(maxsize=4096)
def _caller_for(
    function: Callable[..., Any], message_class: Any, spelling: str
) -> Callable[..., Any]:
    arguments = _arguments_for(function, message_class, spelling)
    source = f"def call(actor, message): return {_call_with(arguments)}"
    return _generated(source, function=function)


def _call_with(arguments: Arguments) -> str:
    positional = [f"message.{name}" for name in arguments.positional]
    keywords = [f"{name}=message.{name}" for name in arguments.keywords]
    return f"function({', '.join(['actor', *positional, *keywords])})"


def _generated(source: str, **variables: Any) -> Callable[..., Any]:
    """Return the function `call` that *source* defines, with *variables* as its globals."""
    exec(compile(source, _GENERATED_FILE, "exec"), variables)  # noqa: S102
    call: Callable[..., Any] = variables["call"]
    return call


def _without_program(function: Any) -> Any:
    """Look through an outermost `@program`, which passes on its arguments unchanged."""
    return function.__wrapped__ if is_program_function(function) else function


def _has_same_parameters(function: Callable[..., Any], declaration: Callable[..., Any]) -> bool:
    """Return whether *function* cannot tell how the arguments of *declaration* were written."""
    function = _without_program(function)
    if hasattr(function, "__wrapped__"):
        return False
    return _parameters_of(function) == _parameters_of(declaration)


def _parameters_of(function: Callable[..., Any]) -> list[object]:
    parameters = list(signature(function).parameters.values())
    # Equal defaults may differ, as 1 and True do.
    return [(each.name, each.kind, id(each.default)) for each in parameters[1:]]


def _arguments_for(
    function: Callable[..., Any], message_class: type[Any], spelling: str
) -> Arguments:
    """Return the arguments that *function* gets from a message with this *spelling*.

    They are those of the spelling, unless Python would refuse that call: an override may have
    renamed a parameter, or a deploy may have changed the signature. Then we pass as many further
    fields by position as the call needs.
    """
    everything = all_fields(message_class)
    words = spelling.split(",")
    count = 0
    while count < len(everything.positional) and everything.positional[count] in words:
        count += 1
    names = dict.fromkeys(word.removesuffix("=") for word in words)
    given = [name for name in names if name in everything.positional + everything.keywords]
    for end in range(count, len(everything.positional) + 1):
        positional = everything.positional[:end]
        arguments = Arguments(positional, [name for name in given if name not in positional])
        if _accepts(function, message_class, arguments):
            return arguments
    return everything


def _accepts(function: Callable[..., Any], message_class: type[Any], arguments: Arguments) -> bool:
    positional = ["self", *arguments.positional]
    keywords = dict.fromkeys(arguments.keywords)

    def fits(bind: Callable[..., object]) -> bool:
        try:
            bind(*positional, **keywords)
        except TypeError:
            return False
        return True

    outermost = signature(_without_program(function), follow_wrapped=False)
    declared = signature(message_class.__effactor_method__)
    # A decorator may supply what is missing, and an override may pass everything to its base.
    if not all(fits(each.bind_partial) for each in (outermost, signature(function), declared)):
        return False
    # If only an override misses an argument, it raises as in a direct call.
    return fits(outermost.bind) or fits(declared.bind)
