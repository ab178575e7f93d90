"""Lets a system in a test follow the rules of a replica on Postgres."""

from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of
from effactor_interpreters.runtime.topics.system_topics import topics_of


def act_as_replica(system: ActorSystem) -> None:
    """Make a started system without a `broker=` refuse subscriptions that have no group."""
    topics_of(system_of(system)).acts_as_replica = True
