"""`PlainCell`: an actor without settings, whose idle state is the shortcut for an ask."""

from __future__ import annotations

from asyncio import CancelledError
from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor.actors._message import PLAIN
from effactor_interpreters.runtime.actors.cell import Cell
from effactor_interpreters.runtime.asking.ask import (
    ask_in_envelope_nowait,
    awaiting,
    begin,
    enter,
    patience,
    queue,
    tell_in_envelope,
    waiting,
)
from effactor_interpreters.runtime.dispatch.driver import DONE
from effactor_interpreters.runtime.messages.envelope import Question
from effactor_interpreters.runtime.messages.outcomes import WORK
from effactor_interpreters.runtime.messages.replies import Wait, wait_for
from effactor_interpreters.runtime.scheduling.current_task import current_tasks, known_as
from effactor_interpreters.runtime.scheduling.scheduler import BUDGET, MANY_TOLD_MASK
from effactor_interpreters.runtime.scheduling.states import IDLE, RUNNING

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from effactor.actors._envelope import SendOptions


@final
@known_as("ActorRef")
class PlainCell(Cell):
    """An actor without settings: its messages need no envelope."""

    # Shortcut of `Cell.ask` and `Cell.tell`, which put each message into an envelope. With
    # envelopes, messages take 5 to 12 times as long.

    __slots__ = ()

    is_plain = True
    state: int

    @override
    async def ask(
        self, message: object, *, timeout: float | None = None, options: SendOptions | None = None
    ) -> Any:
        system = self.system
        if options is not None or system.limits:
            return await super().ask(message, timeout=timeout, options=options)
        budget = system.budget
        if timeout is None:
            timeout = system.ask_timeout
        if timeout is not None:
            timeout = patience(system, timeout, "ask")
            limit = None if timeout is None else system.time() + timeout
            reply = enter(self, message, None, limit)
        elif self.state == IDLE and (budget or system.renew()):
            # Shortcut of `enter` and `begin`, for the most frequent cases. Without it an ask of an
            # `async def` handler takes 1.3 times as long; for a `def` one the gain is within noise.
            kind = type(message)
            handler = self.plain.get(kind)
            if handler is not None:
                system.budget = budget - 1 if budget else BUDGET
                self.state = RUNNING
                try:
                    answer = self.variables.run(handler, self.actor, message)
                except BaseException as error:
                    raised = self.handler_raised(message, error)
                    if raised is error:
                        raise
                    raise raised from None
                if type(answer) in PLAIN or not isinstance(answer, WORK):
                    if self.mailbox is None:
                        self.state = IDLE
                    else:
                        self.after_turn()
                    return answer
                reply = begin(self, answer, message, None)
            else:
                handler = self.behavior.coroutine.get(kind)
                if handler is not None and system.pool and system.native:
                    system.budget = budget - 1 if budget else BUDGET
                    self.state = RUNNING
                    work = handler(self.actor, message)
                    # The same as in `begin`.
                    loop = system.loop
                    previous = current_tasks.get(loop)
                    current_tasks[loop] = self
                    driver = system.pool.pop()
                    try:
                        waited = self.variables.run(driver.send, (self, None, work))
                    except BaseException as error:
                        system.pool.append(system.new_driver())
                        raised = self.handler_raised(message, error)
                        if raised is error:
                            raise
                        raise raised from None
                    finally:
                        if previous is None:
                            del current_tasks[loop]
                        else:
                            current_tasks[loop] = previous
                    if waited is DONE:
                        system.pool.append(driver)
                        answer = system.output
                        if type(answer) in PLAIN or not isinstance(answer, WORK):
                            if self.mailbox is None:
                                self.state = IDLE
                            else:
                                self.after_turn()
                            return answer
                        # An `async def` handler that returned a program.
                        reply = begin(self, answer, message, None)
                    else:
                        reply = waiting(self, driver, work, message, None, waited)
                else:
                    reply = enter(self, message, None)
        else:
            reply = queue(self, message, None, None)
        if reply is None:
            return system.output
        asker = system.current_cell() if reply.__class__ is Wait else None
        timer = awaiting(self, reply, message, timeout, asker)
        _since = system.world.clock()  # `dump` reads it, with the actor and the message
        try:
            return await (reply if asker is None else wait_for(reply))
        except CancelledError:
            system.world.asker_left(self)
            raise
        finally:
            if timer is not None:
                timer.cancel()

    @override
    def ask_nowait(
        self, message: Any, timeout: float | None, options: SendOptions | None = None
    ) -> Awaitable[Any]:
        system = self.system
        if timeout is not None or options is not None or system.limits:
            return ask_in_envelope_nowait(self, message, timeout, options)
        future = system.world.promise(self)
        system.world.deliver(self, Question((message, future)))
        if system.ask_timeout is not None:
            awaiting(self, future, message, system.ask_timeout, None)
        return future

    @override
    async def tell(self, message: Any, options: SendOptions | None = None) -> None:
        # Shortcut of `tell_nowait`, which saves its call.
        mailbox = self.mailbox
        if options is not None:
            await super().tell(message, options)
        elif mailbox is not None:
            mailbox.append(message)
            if not len(mailbox) & MANY_TOLD_MASK:
                await self.system.let_others_run()
        else:
            system = self.system
            system.world.deliver(self, message)
            if not len(system.ready) & MANY_TOLD_MASK:
                await system.let_others_run()

    @override
    def tell_nowait(self, message: Any, options: SendOptions | None = None) -> None:
        mailbox = self.mailbox
        if options is not None:
            tell_in_envelope(self, message, options)
        elif mailbox is not None:
            mailbox.append(message)
        else:
            self.system.world.deliver(self, message)
