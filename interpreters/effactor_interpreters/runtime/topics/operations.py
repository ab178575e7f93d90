"""The implementations of the topic operations: publish, subscribe and list subscribers."""

from collections.abc import Callable
from typing import Any, Final, cast

from effactor.actors._ref import ActorRef
from effactor.streams._join import Late
from effactor.topics._operations import Publish, Subscribe, Subscribers
from effactor_interpreters.fibers.fiber import Fiber, describe_without_text
from effactor_interpreters.runtime.actors.finding import no_actor_error, receiver
from effactor_interpreters.runtime.asking.subtasks import check_published
from effactor_interpreters.runtime.handling.task_calls import await_in_task
from effactor_interpreters.runtime.state import dead_letters
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.held_sends import held_sends
from effactor_interpreters.runtime.state.runs import Sender
from effactor_interpreters.runtime.topics.system_topics import topics_of


def _publish(operation: Publish, fiber: Fiber[Sender]) -> object:
    """Publish a message. If necessary, suspend the fiber until the broker has stored it."""
    system = fiber.owner.system
    held = held_sends(system)
    if held is not None:
        held.publish(system, operation.topic, operation.message, operation.key)
        return None
    check_published(operation.message)
    sender = fiber.owner.front if isinstance(fiber.owner, Cell) else None
    subscriptions = topics_of(system)
    topic = subscriptions.with_system_codec(operation.topic)
    stored = subscriptions.broker.publish(topic, operation.message, operation.key, sender)
    if stored is None:
        return None
    return await_in_task(fiber, stored, operation)


def _subscribers(operation: Subscribers, fiber: Fiber[Sender]) -> tuple[ActorRef[Any], ...]:
    """List the actors that have subscribed."""
    subscribers = topics_of(fiber.owner.system).route(operation.topic.name)
    return tuple(subscriber.ref for subscriber in subscribers if isinstance(subscriber, Cell))


def _subscribe(operation: Subscribe, fiber: Fiber[Sender]) -> None:
    """Subscribe an actor to topics, or unsubscribe it if `operation.ends` is true."""
    owner = fiber.owner
    system = owner.system
    ref = operation.ref
    cell: Cell | None
    if ref is not None:
        cell = receiver(system, ref)
    elif isinstance(owner, Cell):
        cell = owner.front
    else:
        verb = "free_unsubscribe" if operation.ends else "free_subscribe"
        raise RuntimeError(
            f"{verb}: this program does not run in an actor's handler; name the actor, as in "
            f"{verb}(topic, ref)"
        )
    if operation.ends:
        if cell is not None:
            topics_of(system).unsubscribe(operation.subscription, cell)
    elif cell is None:
        raise no_actor_error(system, cast("ActorRef[Any]", ref), operation.subscription)
    else:
        topics_of(system).subscribe(operation.subscription, cell)


def _late(operation: Late, fiber: Fiber[Sender]) -> None:
    """Record a dead letter for an item that arrived too late for a stream join."""
    system = fiber.owner.system
    system.dead_letter(operation.item, "join", describe_without_text(operation), dead_letters.LATE)


TOPICS: Final[dict[type[Any], Callable[[Any, Fiber[Sender]], object]]] = {
    Publish: _publish,
    Subscribers: _subscribers,
    Subscribe: _subscribe,
    Late: _late,
}
