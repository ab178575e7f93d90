"""Publishes the outbox entries for topics in the form that they had before version 0.1.

The `Need` of such an entry names the topic and the publisher's class. Its body has the message as
the handler has passed it, so the process that publishes it needs the topic's declaration.

Rejected: deriving a codec from the message's type. If the topic has its own codec, the subscribers
could not decode the message.
"""

import sys
from typing import Any, NamedTuple, final

from effactor._internal.lazy_imports import resolving
from effactor._internal.quoting import class_of
from effactor.topics._codecs import Codec
from effactor.topics._topic import Key, Topic
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.topics.system_topics import Topics, topics_of


class UnencodedPublish(NamedTuple):
    """The body of such an entry."""

    message: object
    key: Key | None
    skipped: list[str]


@final
class Declarations:
    """Finds the declarations of the topics that such entries name."""

    def __init__(self, system: System) -> None:
        self._system = system
        # Only the topics that an entry has named. None stands for one that we have not found yet.
        self._wanted: dict[str, Topic[Any] | None] = {}

    def on_publish(self, topic: Topic[Any]) -> None:
        """Remember a topic that a handler publishes to, if an entry waits for it."""
        if topic.name in self._wanted:
            self._wanted[topic.name] = topic

    def find(self, name: str, publisher: type[Any] | None) -> Topic[Any] | None:
        """Return the topic of this name. *publisher* is the actor's class, if it is loaded."""
        found = self._wanted.get(name) or topics_of(self._system).subscribed_topic(name)
        if found is None and publisher is not None:
            found = _variable_beside(publisher, name)
            if found is None and not self._system.parts.get(Topics).has_broker:
                # Without a broker, nothing encodes the message.
                return Topic(name, object, None, 1, Codec(), compact=False, external=False)
        self._wanted[name] = found
        return found


def _variable_beside(cls: type[Any], name: str) -> Topic[Any] | None:
    """Find the topic of this name among the variables of the module that defines *cls*."""
    module = sys.modules.get(cls.__module__)
    variables: list[Any] = [] if module is None else list(resolving(vars(module)).values())
    return next((each for each in variables if class_of(each) is Topic and each.name == name), None)
