"""Scripts for two nodes: what each does, and which faults happen in between."""

from random import Random
from typing import Final, NamedTuple

from simulation.against_linux.peers import PORTS, STYLES, Observation, Step

NODES: Final[tuple[str, ...]] = ("ann", "bob")
OTHER: Final = {"ann": "bob", "bob": "ann"}
BRIEFLY: Final = 0.01
"""The timeout of a step. It begins when all is quiet, so its length does not change the result."""

FAULTS: Final = ("crash", "restart", "pause", "resume", "partition", "mute", "heal")
"""`mute` is a partition in one direction: the node can receive, but not send."""

History = list[list[Observation]]
"""For each step, the results that came between its beginning and the next step."""

_LENGTH: Final = 26
_USES: Final = {"send": 8, "read": 8, "shut_down": 1, "close": 1, "abort": 1, "ask_for_peer": 1}


class Script(NamedTuple):
    """*styles* has a key of `STYLES` for each node."""

    styles: dict[str, str]
    steps: list[Step]


class _Author:
    """Draws steps. It knows which nodes run, but not whether an earlier step has succeeded."""

    def __init__(self, random: Random) -> None:
        self.steps: list[Step] = []
        self._random = random
        self._connections: dict[str, list[str]] = {node: [] for node in NODES}
        self._crashed: set[str] = set()
        self._paused: set[str] = set()
        self._is_cut = False

    def _running(self) -> list[str]:
        return [node for node in NODES if node not in self._crashed | self._paused]

    def _timeout(self) -> float | None:
        return self._random.choice((BRIEFLY, BRIEFLY, None))

    def _new_connection(self, node: str) -> str:
        self._connections[node].append(f"c{len(self.steps)}")
        return self._connections[node][-1]

    def _service(self, node: str) -> str:
        other = OTHER[node]
        return self._random.choice((*[other, f"{other}'s echo"] * 4, *PORTS))

    def connect(self, node: str) -> None:
        service = self._service(node)
        # Without a partition, the answer would race with the timeout.
        timeout = self._timeout() if self._is_cut and not service.startswith(node) else None
        self.steps.append(Step(node, "connect", self._new_connection(node), service, timeout))
        if service in self._running() and self._random.random() < 0.8:
            self._accept(service)

    def _accept(self, node: str) -> None:
        self.steps.append(Step(node, "accept", self._new_connection(node), "", self._timeout()))

    def _use_connection(self, node: str) -> None:
        if not self._connections[node]:
            self.connect(node)
            return
        connection = self._random.choice(self._connections[node][-2:])
        [verb] = self._random.choices(list(_USES), list(_USES.values()))
        timeout = self._timeout() if verb == "read" else None
        self.steps.append(Step(node, verb, connection, timeout=timeout))
        if verb in {"close", "abort"}:
            self._connections[node].remove(connection)

    def _use_listener(self, node: str) -> None:
        self.steps.append(Step(node, self._random.choice(("stop_listening", "listen"))))

    def _use_datagrams(self, node: str) -> None:
        verb = self._random.choice((*["send_datagram", "receive_datagram"] * 3, "ask_by_datagram"))
        if verb == "receive_datagram":
            self.steps.append(Step(node, verb, timeout=self._timeout()))
        else:
            self.steps.append(Step(node, verb, to=self._service(node)))

    def act(self, share_of_udp: int) -> None:
        weights = {
            self._use_connection: 20,
            self.connect: 2,
            self._accept: 1,
            self._use_listener: 1,
            self._use_datagrams: share_of_udp,
        }
        [action] = self._random.choices(list(weights), list(weights.values()))
        action(self._random.choice(self._running()))

    def draw_fault(self) -> None:
        node = self._random.choice(NODES)
        verbs = ["heal"] * 3 if self._is_cut else ["partition", "partition", "mute"]
        if node in self._crashed:
            verbs += ["restart"] * 3
        elif node in self._paused:
            verbs += ["resume"] * 4 + ["crash", "restart"]
        else:
            verbs += ["restart"]
            verbs += ["crash", "pause", "pause"] if OTHER[node] in self._running() else []
        self._inject(node, self._random.choice(verbs))

    def _inject(self, node: str, verb: str) -> None:
        self.steps.append(Step(node, verb))
        if verb in {"partition", "mute", "heal"}:
            self._is_cut = verb != "heal"
            return
        self._crashed.discard(node)
        self._paused.discard(node)
        if verb == "pause":
            self._paused.add(node)
        if verb == "crash":
            self._crashed.add(node)
        if verb in {"crash", "restart"}:
            self._connections[node].clear()

    def finish(self) -> None:
        """End the faults, and look at what they have left behind."""
        if self._is_cut:
            self._inject("ann", "heal")
        for node in sorted(self._paused):
            self._inject(node, "resume")
        for node in self._running():
            self.steps.append(Step(node, "receive_datagram", timeout=BRIEFLY))
            for connection in self._connections[node][-2:]:
                read = Step(node, "read", connection, timeout=BRIEFLY)
                send = Step(node, "send", connection)
                self.steps += [read, send, read, send]


def generate(seed: int) -> Script:
    random = Random(seed)
    styles = {node: random.choice(list(STYLES)) for node in NODES}
    share_of_udp = random.choice((0, 3, 30))
    author = _Author(random)
    author.connect("ann")
    while len(author.steps) < _LENGTH:
        if random.random() < 0.22:
            author.draw_fault()
        else:
            author.act(share_of_udp)
    author.finish()
    return Script(styles, author.steps)
