"""`SentinelDirectory`: tells apart the deployments whose Sentinels use the same service name.

An address has only the service name, as in `redis://mymaster/orders`. So we remember for each
mailbox through which Sentinels it is reached. Two lists of Sentinels that share one are the same
deployment. A server without Sentinel, whose host has that name, is a deployment of its own.

Rejected: the Sentinels in the address. Addresses are stored in runs and sent to other processes,
and must stay the same when an operator adds or replaces a Sentinel.
"""

from typing import NamedTuple, final

from effactor._internal.quoting import quoted


class Deployment(NamedTuple):
    """A server's name, and the names of its Sentinels, if it has any."""

    server: str
    sentinels: frozenset[str] = frozenset()

    def describe(self) -> str:
        if not self.sentinels:
            return "the host of that name"
        return f"the Sentinel {min(self.sentinels)}"


@final
class SentinelDirectory:
    """The deployments of the mailboxes that one system has used."""

    def __init__(self) -> None:
        self._by_server: dict[str, list[Deployment]] = {}
        self._by_mailbox: dict[tuple[str, str], Deployment] = {}  # by server and key

    def add(self, deployment: Deployment, key: str) -> Deployment:
        """Record that the mailbox *key* is in *deployment*, and return its first known form."""
        known = self._by_server.setdefault(deployment.server, [])
        overlapping = (each for each in known if each.sentinels & deployment.sentinels)
        deployment = next(overlapping, deployment)
        earlier = self._by_mailbox.setdefault((deployment.server, key), deployment)
        if earlier != deployment:
            raise ValueError(
                f"RedisMailbox: the mailboxes {quoted(key)} at {earlier.describe()} and at "
                f"{deployment.describe()} would have the same address, because their service has "
                "the same name; give one another key, or list the same Sentinels for both"
            )
        if deployment not in known:
            known.append(deployment)
        return deployment

    def find(self, server: str, key: str) -> Deployment:
        """Return the deployment that an address means."""
        if (server, key) in self._by_mailbox:
            return self._by_mailbox[server, key]
        first, *others = self._by_server.get(server) or [Deployment(server)]
        if others:
            raise ValueError(
                f"the mailbox {quoted(key)} may be at {first.describe()} or at "
                f"{others[0].describe()}, because their service has the same name; first call "
                "RedisMailbox(sentinel.master_for(...), key).ref(system)"
            )
        return first
