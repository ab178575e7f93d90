"""Perform one step in an actor system, and return its encoded outcome."""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, cast, final

from effactor._arguments import check_callable, check_type
from effactor._quoting import class_of, error_text
from effactor.actors._envelope import SendOptions
from effactor.actors._virtual import ROOT
from effactor.errors import HandlerFailed, MailboxFull, StoreFailed, Undecodable, UnhandledEffect
from effactor.programs._effects import Perform, effect_class
from effactor.programs._environment import current_key, free_call
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor.programs._operation import Operation
from effactor.programs._program import pure
from effactor.programs._sending import Ask, AskEphemeral, Tell
from effactor.programs._structure import is_program
from effactor_interpreters.fibers.carrying import using
from effactor_interpreters.runtime.system.actor_system import system_of

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.programs._exits import Exit
    from effactor.programs._program import Program
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.storage.values import Values

LOG: Final = logging.getLogger("effactor.durable")


class UnknownClassError(Exception):
    """The class of an actor, or of what it has stored, is missing: a fault, not an outcome."""


@final
class Performer:
    """Performs steps. Each message has the step's key as its id, unless it has one of its own."""

    def __init__(
        self,
        system: ActorSystem,
        handlers: Mapping[type[Any], Callable[[Any], Any]],
        values: Values,
    ) -> None:
        check_type("Durable", "handlers", handlers, Mapping, "a dict from effects to functions")
        for effect, function in handlers.items():
            name = effect_class("Durable: handlers", effect).__name__
            if issubclass(effect, Operation):
                way_out = f"write handle(on({name})(...)) inside of the program"
                raise TypeError(f"Durable: handlers takes only subclasses of Effect; {way_out}")
            check_callable("Durable", f"handlers[{name}]", function, "a function")
        self._system, self._handlers, self._values = system, dict(handlers), values

    async def perform(self, key: str, operation: Any, trace: Any = None) -> str:
        """Perform a step, in the *trace* of these headers. A shutdown of the system cancels it.

        Raises:
            StoreFailed: If a persistent actor could not store; the step is to be performed again.
        """
        current_key.set(key)
        system, outcome = system_of(self._system), None
        if not system.closing:
            with using(system.carrier.continued(trace or {})):
                outcome = await self._system.run_free(self._program(key, operation).exit())
        if outcome is None or system.closing:
            raise asyncio.CancelledError
        error = error_of(outcome)
        cause = error.cause if isinstance(error, HandlerFailed) else None
        if error is not None and self._lacks_class(operation):
            raise UnknownClassError(error)
        if isinstance(cause, Undecodable) and cause.type_name == "stored value":
            raise UnknownClassError(cause)  # the state or the reply of a persistent actor
        if isinstance(cause, StoreFailed):
            raise cause
        return self._values.dumps_exit(_told(key, error) if type(operation) is Tell else outcome)

    def _lacks_class(self, operation: Any) -> bool:
        path = operation.ref.path if class_of(operation) in {Ask, Tell} else ""
        kinds = system_of(self._system).activations.kinds
        return path.startswith(ROOT) and path.split("/")[2] not in kinds

    def _program(self, key: str, operation: Any) -> Program[Any, Any]:
        kind = class_of(operation)
        if kind is Perform:
            name = f"perform {class_of(operation.effect).__name__}"
            return pure(operation.effect).bind(self._handled).named(name)
        if kind not in {Ask, Tell, AskEphemeral}:
            return cast("Program[Any, Any]", operation)
        message, options = operation.message, operation.options or SendOptions(id=key)
        options = options if options.id else replace(options, id=key)
        if kind is AskEphemeral:
            return AskEphemeral(operation.actor, message, operation.time_limit, options)
        # A mailbox dies with the process, so a tell waits until it is handled.
        return Ask(
            operation.ref, message, operation.time_limit if kind is Ask else math.inf, options
        )

    def _handled(self, effect: Any) -> Program[Any, Any]:
        handlers = (each for kind, each in self._handlers.items() if isinstance(effect, kind))
        if (function := next(handlers, None)) is None:
            raise UnhandledEffect(effect)
        answer = function(effect)
        return answer if is_program(answer) else free_call(lambda: answer)  # which awaits it


def error_of(outcome: Exit[Any, Any]) -> Any:
    """Return the failure or the defect of an exit, or None."""
    if isinstance(outcome, FailedWith):
        return outcome.error
    return outcome.defect if isinstance(outcome, Died) else None


def _told(key: str, error: object) -> Exit[None, Any]:
    """Return the outcome of a tell: as elsewhere, only a full mailbox is an error of the sender."""
    if isinstance(error, MailboxFull):
        return Died(error)
    if error is not None:
        LOG.error("the message of the step %s was not handled: %s", key, error_text(error))
    return Succeeded(None)
