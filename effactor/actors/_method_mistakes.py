"""Point out two mistakes: `self.silence()` for `Device.silence()`, and a forgotten `@actormethod`.

`schedule_once(30, self.silence())` runs the method at once, and schedules its result. Like the
check for a forgotten `yield from`, we read the source when the class is defined, so the warning
also covers branches that no test takes. Without source, only `Unhandled` names the mistake.

A method may well build the message that is sent, as in `ref.tell(self.report())`. So outside of
timers we warn only if the method's result cannot be a message.

Without its decorator, `Device.report(20)` is a plain call in which 20 takes the place of `self`.
Senders can be anywhere, so outside of the actor's class we only add advice to the resulting error.
"""

import ast
import inspect
import re
import warnings
from collections.abc import Iterator
from traceback import walk_tb
from types import FrameType
from typing import Any, Final, NamedTuple

from effactor._internal.lazy_imports import resolving
from effactor._internal.reader.functions import users_function
from effactor.actors._message import reply_type_of
from effactor.actors._methods import message_classes, name_of_message
from effactor.programs._structure import is_program_function

_TIMERS: Final = frozenset({"schedule_once", "every"})
_SENDS: Final = frozenset(
    {
        *("ask", "ask_nowait", "ask_stream", "ask_threadsafe", "free_ask", "free_ask_stream"),
        *("tell", "tell_nowait", "tell_threadsafe", "free_tell"),
    }
)


_MISSING_ARGUMENT: Final = re.compile(r"([\w.<>]+)\(\) missing \d+ required positional")


class _SentCall(NamedTuple):
    """The call in `send(..., receiver.method(...))`."""

    send: str
    receiver: str
    method: str
    node: ast.Call


def warn_of_calls_as_messages(definition: object, owner: type[object]) -> None:
    """Warn of each line of a method of *owner* that runs a method where it should send one."""
    function = users_function(definition)
    if function is None or (tree := function.parse()) is None or not tree.args.args:
        return
    self_name = tree.args.args[0].arg
    for call in _sent_calls(tree):
        mistake = _mistake_in(call, owner, self_name)
        if mistake is not None:
            sent = f"{call.receiver}.{call.method}(...)"
            text = f"{tree.name} passes {sent} to {call.send}, {mistake}"
            warnings.warn_explicit(
                text, RuntimeWarning, function.code.co_filename, call.node.lineno
            )


def _mistake_in(call: _SentCall, owner: type[object], self_name: str) -> str | None:
    if call.receiver == self_name:
        classes = message_classes(owner, call.method)
        if classes and (call.send in _TIMERS or _returns_no_message(classes[0])):
            return (
                "which runs the method at once and sends its result; to send the message, "
                f"write {name_of_message(classes[0])}(...)"
            )
    elif call.receiver == owner.__name__ and _is_plain_method(owner, call.method):
        passes_self = self_name in map(ast.unparse, call.node.args[:1])
        if not passes_self:
            return f"but {_decorator_advice(owner, call.method)}"
    return None


def _sent_calls(tree: ast.AST) -> Iterator[_SentCall]:
    for node in ast.walk(tree):
        match node:
            case ast.Call(ast.Name("every")):
                pass  # unlike `context.every`, the function takes a program, such as `self.poll()`
            case ast.Call(ast.Attribute(_, send) | ast.Name(send), arguments, keywords) if (
                send in _TIMERS or send in _SENDS
            ):
                named = [keyword.value for keyword in keywords if keyword.arg == "message"]
                # A timer's message follows its delay. Any other send has it last, after a receiver.
                positional = arguments[1:2] if send in _TIMERS else arguments[-1:]
                for argument in named or positional:
                    match argument:
                        case ast.Call(ast.Attribute(ast.Name(receiver), method)):
                            yield _SentCall(send, receiver, method, argument)
                        case _:
                            pass
            case _:
                pass


def _returns_no_message(message_class: type[Any]) -> bool:
    function = message_class.__effactor_method__
    return (
        reply_type_of(message_class) is None
        or is_program_function(function)
        or inspect.iscoroutinefunction(function)
        or inspect.isasyncgenfunction(function)
    )


def advice_on_forgotten_decorator(error: BaseException) -> str | None:
    """Return advice if *error* comes from calling an actor's plain method on its class.

    If an argument is then missing, Python raises a `TypeError` in the caller. If defaults fill the
    gap, the method runs with a wrong `self`, which usually lacks an attribute.
    """
    if type(error) not in {TypeError, AttributeError}:
        return None
    frames = [frame for frame, _ in walk_tb(error.__traceback__)]
    if not frames:
        return None
    frame = frames[-1]
    code = frame.f_code
    missing = _MISSING_ARGUMENT.match(str(error))
    qualified_name = missing[1] if missing else code.co_qualname
    class_name, _, method = qualified_name.rpartition("<locals>.")[2].rpartition(".")
    owner = _actor_class_in(frame, class_name)
    if owner is None or not _is_plain_method(owner, method):
        return None
    if missing:
        # `self.report()` has the same error, but its caller need not mention the class.
        is_called_on_class = class_name in (*code.co_names, *code.co_varnames, *code.co_freevars)
    else:
        receiver: object = frame.f_locals.get(code.co_varnames[0]) if code.co_argcount else None
        is_called_on_class = not hasattr(receiver, "__effactor_root__")
    return _decorator_advice(owner, method) if is_called_on_class else None


def _actor_class_in(frame: FrameType, name: str) -> type[object] | None:
    value: Any = frame.f_locals.get(name, resolving(frame.f_globals).get(name))
    is_actor_class = isinstance(value, type) and hasattr(value, "__effactor_root__")
    return value if is_actor_class else None


def _is_plain_method(owner: type[object], name: str) -> bool:
    member = inspect.getattr_static(owner, name, None)
    return inspect.isfunction(member) and not name.startswith("__")


def _decorator_advice(owner: type[object], method: str) -> str:
    return (
        f"{owner.__name__}.{method} is a plain method; to send it as a message, put @actormethod "
        "above it"
    )
