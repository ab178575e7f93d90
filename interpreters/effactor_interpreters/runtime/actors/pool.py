"""Pools: several worker actors that take their messages from one mailbox.

Which worker gets the next message is decided in `router.py`.
"""

from collections.abc import Callable
from contextvars import Context
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, cast, final, override

from effactor.actors._actor import Actor
from effactor.actors._behavior import Behavior
from effactor.actors._pool import Pool
from effactor_interpreters.runtime.actors.router import Routee, Router
from effactor_interpreters.runtime.lifecycle.idle_and_self_stop import policy_of, stop_by_policy
from effactor_interpreters.runtime.lifecycle.join import when_stopped
from effactor_interpreters.runtime.lifecycle.restart import Unstarted
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import (
    ACTS_FOR,
    MessageEnvelope,
    Question,
    in_envelope,
)
from effactor_interpreters.runtime.state.replies import START_OF, Callback, Wait, wait_for
from effactor_interpreters.runtime.state.system_messages import START, SystemMessage
from effactor_interpreters.runtime.threads.dispatchers import dispatchers_of
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine
from effactor_interpreters.runtime.turns.turn import IDLE

if TYPE_CHECKING:
    from effactor_interpreters.runtime.actors.configured import ConfiguredCell
    from effactor_interpreters.runtime.state.configuration import ThreadRunner


@final
class Worker(Routee):
    """One worker actor in a pool."""

    __slots__ = ("_is_first",)

    def __init__(
        self, router: Router, actor: Actor[Any], path: str, variables: Context, *, is_first: bool
    ) -> None:
        variables.run(ACTS_FOR.set, router)
        super().__init__(router.front.system, actor, router.front, path, variables)
        self.router = router
        self._is_first = is_first
        self.own_variables: Context = self.variables

    @property
    @override
    def topic_subscriber(self) -> Cell | None:
        return self.router.front if self._is_first else None

    @property
    @override
    def handler_threads(self) -> ThreadRunner | None:
        # Also for the messages that bypass the pool's mailbox, such as the worker's own timers.
        return self.extras.own_thread or self.router.front.settings.dispatcher

    @override
    def put_first(self, item: object) -> None:
        """Put an item at the front of the mailbox. To reach a thread, it needs an envelope."""
        if not isinstance(item, MessageEnvelope | Question | SystemMessage):
            item = in_envelope(self, item, None)
        super().put_first(item)


@final
class PoolRouter(Router):
    """Distributes a pool's messages among its workers, which are child actors of the pool."""

    def __init__(
        self,
        front: ConfiguredCell,
        pool: Pool[Any],
        create_worker: Callable[[PoolRouter, object, str], Cell],
    ) -> None:
        """Create the router. *create_worker* builds a worker from a factory and a name."""
        super().__init__(front, 0)
        self._create_worker = create_worker
        self._pool = pool
        # The workers' handler table. None until the first worker exists.
        self._worker_behavior: Behavior | None = None
        self._has_had_a_worker = False

    @property
    @override
    def max_concurrency(self) -> int:
        return self._pool.size

    @property
    @override
    def behavior(self) -> Behavior:
        # Use the workers' handlers, because the pool actor itself has no handlers.
        return self._worker_behavior or super().behavior

    @override
    @coroutine
    def begin(self) -> Steps[None]:
        """Start the workers."""
        system = self.front.system
        for number in range(1, self._pool.size + 1):
            worker = cast("Worker", self._create_worker(self, self._pool.worker, str(number)))
            if worker.starting:
                wait = Wait(worker, START_OF)
                system.world.deliver(worker, Question((START, wait)))
                yield from wait_for(wait)
            if number == 1:
                # If the worker runs in another process, we learn its class only after it starts.
                self._worker_behavior = type(worker.actor).__effactor_behavior__
            self.routees[worker] = None
            self._idle[worker] = None
            when_stopped(worker, Callback(partial(self._worker_stopped, worker)))

    @override
    def idle_workers(self) -> list[Cell]:
        idle = (each for each in self._idle if each.state == IDLE and each in self.routees)
        return [worker for worker in idle if type(worker.actor) is not Unstarted]

    def new_worker(self, actor: Actor[Any], path: str, variables: Context) -> Worker:
        """Create a worker's cell. The first worker's subscriptions apply to the whole pool."""
        worker = Worker(self, actor, path, variables, is_first=not self._has_had_a_worker)
        if not self.routees:
            self._adopt_class_of(worker)
        dispatcher = self.front.settings.props.dispatcher
        if dispatcher:
            dispatchers_of(self.front.system).give_own_thread(dispatcher, worker)
        return worker

    def _adopt_class_of(self, worker: Worker) -> None:
        """Check the workers' class, and apply its stop policy to the pool as a whole."""
        self._worker_behavior = worker.behavior
        configuration = self.front.settings
        kind = type(worker.actor)
        declared = kind.__effactor_props__
        if declared.concurrency not in {None, 1}:
            raise ValueError(
                f"pool: each worker must handle one message at a time, but {kind.__name__} is "
                f"declared reentrant or concurrent; spawn {kind.__name__} without a pool"
            )
        if (
            configuration.props.with_defaults(replace(declared, concurrency=None))
            != configuration.props
        ):
            raise ValueError(
                f"pool: the pool cannot apply the options of {kind.__name__}, {declared!r}, "
                f"because a function creates its workers; write pool({kind.__name__}, ...), or "
                "give the same options to spawn"
            )
        name = configuration.props.dispatcher
        if name:
            # This call raises if the worker cannot use the dispatcher.
            dispatchers_of(self.front.system).find(name, worker)
        if not self._has_had_a_worker:
            self._has_had_a_worker = True
            configuration.policy = policy_of(worker, worker.actor.stop_policy())
            configuration.update_flags()
            if worker.behavior.reads_envelopes:
                configuration.is_bare = False

    @override
    def retire(self) -> None:
        """Forget the current workers, because a restart is replacing them."""
        self.routees.clear()
        self._idle.clear()

    @override
    @coroutine
    def end(self, mode: str, reason: str) -> Steps[None]:
        """Wait for the running handlers, unless *mode* is `now`.

        In that mode, the handlers are cancelled later, when the pool stops its children.
        """
        if mode != "now":
            yield from super().end(mode, reason)

    @override
    def kill(self, reason: str) -> None:
        """Do nothing. The workers are child actors, so they receive their own stop requests."""

    def _worker_stopped(self, worker: Worker, _result: object) -> None:
        """Remove a worker that has stopped. If it was the last worker, stop the pool."""
        if worker not in self.routees:
            return
        del self.routees[worker]
        self._idle.pop(worker, None)
        self._notify_if_quiet()
        if not self.routees:
            stop_by_policy(self.front, "its last worker stopped")
