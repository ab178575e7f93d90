"""`ReplyRules`: the topics to which the workers of an app send replies.

The sender of an event names the topic for the reply. A worker usually has more rights than the
sender, so it must not write wherever it is told to.

- A reply goes to the reply topic of a process of effactor or of Faust, to a topic that the app has
  defined, or to one that the app allows with `reply_topics=`.
- It never goes to a changelog, to dead letters, or to another internal topic of the app. A reply
  there would stop the owner of a table, or would look like an event that `group_by` has sent.
- It never goes to a topic with a `Serde`, because a reply is JSON.
"""

import re
from collections.abc import Iterable
from typing import Final, final

from effactor._internal.arguments import check_type
from effactor._internal.quoting import quoted
from effactor.topics._topic import Prefix, is_reply_topic

_INTERNAL_OF_ANY_APP: Final = r".+-changelog|.+\.dead-letters|__.+"
_INTERNAL_AFTER_ID: Final = r"leader|tables|.+\.by-.+|.+\.join([.-].*)?"


@final
class ReplyRules:
    """Decides whether the workers of an app may send a reply to a topic."""

    def __init__(self, app_id: str, allowed: Iterable[str | Prefix]) -> None:
        """Validate and store *allowed*, the app's `reply_topics` option."""
        if isinstance(allowed, str) or not isinstance(allowed, Iterable):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(f"App: reply_topics must be a list of names, got {quoted(allowed)}")
        self._internal = re.compile(
            f"{_INTERNAL_OF_ANY_APP}|{re.escape(app_id)}-({_INTERNAL_AFTER_ID})"
        )
        self._names: set[str] = set()
        self._prefixes: list[Prefix] = []
        self._not_json: set[str] = set()
        for topic in allowed:
            check_type("App", "each of reply_topics", topic, str | Prefix, "a name or a Prefix")
            if isinstance(topic, Prefix):
                self._prefixes.append(topic)
            elif self._internal.fullmatch(topic):
                raise ValueError(f"App: reply_topics cannot have the internal topic {topic!r}")
            else:
                self._names.add(topic)

    def define(self, names: Iterable[str], *, has_serde: bool) -> None:
        """Register topics that the app has defined, and allow replies to them.

        If the topics have a custom serializer (*has_serde*), forbid replies instead.
        """
        if has_serde:
            self._not_json.update(names)
        else:
            self._names.update(names)

    def why_refused(self, name: str) -> str | None:
        """Return an error message if replies to the topic *name* are forbidden, otherwise None."""
        if self._internal.fullmatch(name):
            return f"{quoted(name)} has the name of an internal topic; name another one in reply_to"
        if name in self._not_json:
            return f"{quoted(name)} has a Serde, but a reply is JSON; name another one in reply_to"
        if name in self._names or is_reply_topic(name):
            return None
        if any(prefix(name) for prefix in self._prefixes):
            return None
        return (
            f"{quoted(name)} is neither a reply topic nor a topic of the app; to allow it, write "
            f"App(..., reply_topics=[{quoted(name)}])"
        )
