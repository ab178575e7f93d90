"""Warn of `self.silence()` where the message `Device.silence()` is meant.

`schedule_once(30, self.silence())` runs the method at once, and schedules its result. Like the
check for a forgotten `yield from`, we read the source when the class is defined, so the warning
also covers branches that no test takes. Without source, only `Unhandled` names the mistake.

A method may well build the message that is sent, as in `ref.tell(self.report())`. So outside of
timers we warn only if the method's result cannot be a message.
"""

from __future__ import annotations

import ast
import inspect
import warnings
from collections.abc import Iterator
from typing import Any, Final

from effactor.actors._message import reply_type_of
from effactor.actors._methods import message_classes, name_of_message
from effactor.programs._forgotten import source_of
from effactor.programs._structure import is_program_function

_TIMERS: Final = frozenset({"schedule_once", "every"})
_SENDS: Final = frozenset(
    {
        *("ask", "ask_nowait", "ask_stream", "ask_threadsafe", "free_ask", "free_ask_stream"),
        *("tell", "tell_nowait", "tell_threadsafe", "free_tell"),
    }
)


def warn_of_calls_as_messages(definition: object, owner: type[object]) -> None:
    """Warn of each line of a method of *owner* that sends the result of an `@actormethod`."""
    source = source_of(definition)
    if source is None or not source.tree.args.args:
        return
    self_name = source.tree.args.args[0].arg
    for send, call, method in _own_calls_in_sends(source.tree, self_name):
        classes = message_classes(owner, method)
        if classes and (send in _TIMERS or _returns_no_message(classes[0])):
            warnings.warn_explicit(
                f"{source.tree.name} passes {self_name}.{method}(...) to {send}, which runs "
                "the method at once and sends its result; to send the message, write "
                f"{name_of_message(classes[0])}(...)",
                RuntimeWarning,
                source.file,
                source.line_of(call),
            )


def _own_calls_in_sends(tree: ast.AST, self_name: str) -> Iterator[tuple[str, ast.expr, str]]:
    """For each `send(..., self.method(...))`, yield the send's name, the call and the method."""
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
                        case ast.Call(ast.Attribute(ast.Name(name), method)) if name == self_name:
                            yield send, argument, method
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
