"""Run a script on real processes, which are killed, stopped, and cut off with nftables.

The steps run in lockstep. After each, we wait until the kernel says that all is quiet: each thread
of each node sleeps and has not run since our last look, and TCP has nothing left to deliver. A
virtual cable delivers a packet during the sender's system call, so none is under way by then.

The simulator differs from Linux in the ways that docs/simulation/network.md,
docs/simulation/clusters.md and the headers in simulation/sandbox/network state. These are all
that the comparison excuses:

* There is no ICMP: the firewall drops it.
* A partition in one direction does not stall the other: the firewall lets bare acknowledgements
  pass.
* Nodes have no address of their own: each has its own ports, and has bound them before any fault.
* There is no `TIME_WAIT`, backlog, keep-alive or retransmission timeout: servers reuse their
  addresses, and scripts are short.
* A partition holds a reset, and the bytes before it. Linux sends a reset only once, and discards
  those bytes. If the kernel shows that either has happened, the history ends before the healing.
"""

import json
import os
import select
import signal
import socket
import subprocess
import sys
import time
from contextlib import AbstractContextManager, ExitStack, closing, nullcontext, suppress
from pathlib import Path
from typing import Final, NamedTuple

from replicas.namespaces import Direction, Link, Namespace
from simulation.against_linux import peers
from simulation.against_linux.peers import Observation, Step
from simulation.against_linux.scripts import FAULTS, NODES, History, Script
from waiting import TIMEOUT

_BETWEEN_LOOKS: Final = 0.002  # seconds
# The states in /proc/net/tcp, from the kernel's include/net/tcp_states.h.
_HANDSHAKE: Final = ("02", "03")
_TIME_WAIT: Final = "06"
_LISTEN: Final = "0A"
_BARE_ACKNOWLEDGEMENT: Final = "tcp flags == ack"
_SENT_BY: Final = {"ann": Direction.TO_SERVER, "bob": Direction.FROM_SERVER}


class _End(NamedTuple):
    """One end of a TCP connection, as the kernel lists it."""

    local: str
    remote: str
    state: str
    unacknowledged: int


def _read_ends(host: str) -> list[_End]:
    """Return the ends of the connections to and from *host*, in this thread's namespace."""
    prefix = f"{int.from_bytes(socket.inet_aton(host), sys.byteorder):08X}:"
    ends: list[_End] = []
    for line in Path("/proc/thread-self/net/tcp").read_text(encoding="ascii").splitlines()[1:]:
        _, local, remote, state, queues, *_ = line.split()
        if state != _LISTEN and (local.startswith(prefix) or remote.startswith(prefix)):
            ends.append(_End(local, remote, state, int(queues.partition(":")[0], 16)))
    return ends


class Loopback:
    """The machine's own loopback interface. It needs no root, and has no partitions."""

    def __init__(self) -> None:
        # An address that no other test process uses, so that the fixed ports are free.
        host = socket.inet_ntoa((127 << 24 | 1 << 23 | os.getpid()).to_bytes(4))
        self.hosts = dict.fromkeys(NODES, host)

    def entered(self, _node: str, /) -> AbstractContextManager[None]:
        return nullcontext()

    def is_quiet(self) -> bool:
        return _is_all_delivered(_read_ends(self.hosts["ann"]))

    def has_lost_what_the_simulator_holds(self) -> bool:
        return False

    def inject(self, step: Step) -> None:
        raise ValueError(f"{step.verb} needs namespaces")


def _is_all_delivered(ends: list[_End]) -> bool:
    return not any(end.unacknowledged or end.state in _HANDSHAKE for end in ends)


def _new_namespaces() -> dict[str, Namespace]:
    """Give each node a small table of connections, because each look reads all of that table."""
    with closing(Namespace()) as parent, parent.entered():
        with suppress(FileNotFoundError):  # before Linux 6.1
            Path("/proc/sys/net/ipv4/tcp_child_ehash_entries").write_text("128", encoding="ascii")
        return {node: Namespace() for node in NODES}


class Cable:
    """A namespace for each node, and a link between them. It needs root."""

    def __init__(self) -> None:
        self._namespaces = _new_namespaces()
        self._link = Link(self._namespaces["bob"], self._namespaces["ann"], 1)
        self.hosts = {"ann": self._link.worker_address, "bob": self._link.server_address}
        for namespace in self._namespaces.values():
            # These only shorten the waits for acknowledgements and retransmissions.
            namespace.run("ip route replace 10.0.1.0/24 dev link1 quickack 1 rto_min 10ms")
            namespace.run(
                "nft add chain ip link1 no_icmp { type filter hook input priority 0; }; "
                "add rule ip link1 no_icmp ip protocol icmp drop"
            )
        self._is_cut = False
        self._aborts_before_cut = dict.fromkeys(NODES, 0)
        self._held_senders: set[str] = set()

    def entered(self, node: str, /) -> AbstractContextManager[None]:
        return self._namespaces[node].entered()

    def close(self) -> None:
        for namespace in self._namespaces.values():
            namespace.close()

    def inject(self, step: Step) -> None:
        self._is_cut = step.verb != "heal"
        if step.verb == "heal":
            self._link.heal()
            return
        self._aborts_before_cut = {node: self._count_aborts(node) for node in NODES}
        self._held_senders.clear()
        if step.verb == "mute":
            self._link.cut(_SENT_BY[step.node], sparing=_BARE_ACKNOWLEDGEMENT)
        else:
            self._link.cut(Direction.BOTH)

    def _ends(self, node: str) -> list[_End]:
        with self.entered(node):
            return _read_ends(self.hosts[node])

    def _count_aborts(self, node: str) -> int:
        """Count the resets by which the node's kernel has discarded what it still had to send."""
        with self.entered(node):
            lines = Path("/proc/thread-self/net/netstat").read_text(encoding="ascii").splitlines()
        counters = dict(zip(lines[0].split(), lines[1].split(), strict=True))
        return int(counters["TCPAbortOnClose"]) + int(counters["TCPAbortOnData"])

    def is_quiet(self) -> bool:
        waiting = {node for node in NODES if not _is_all_delivered(self._ends(node))}
        if self._is_cut:
            self._held_senders |= waiting
        return self._is_cut or not waiting

    def has_lost_what_the_simulator_holds(self) -> bool:
        """Return whether the partition that has just ended has cost a reset, or bytes before it."""
        ends = [end for node in NODES for end in self._ends(node)]
        pairs = {(end.local, end.remote) for end in ends}
        if any(end.state != _TIME_WAIT and (end.remote, end.local) not in pairs for end in ends):
            return True
        before = self._aborts_before_cut
        return any(self._count_aborts(node) > before[node] for node in self._held_senders)


class _Process:
    """A node's process, with the observations that nobody has taken yet."""

    def __init__(self, style: str, node: str, network: Loopback | Cable) -> None:
        command = [sys.executable, "-S", "-I", peers.__file__, style, node]
        with network.entered(node):
            self._child = subprocess.Popen(
                [*command, json.dumps(network.hosts)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                bufsize=0,
            )
        assert self._child.stdin is not None
        assert self._child.stdout is not None
        self._input = self._child.stdin
        self._output = self._child.stdout
        self._observations: list[Observation] = []

    def _has_output(self, seconds: float) -> bool:
        poll = select.poll()
        poll.register(self._output, select.POLLIN)
        return bool(poll.poll(seconds * 1000))

    def _read_line(self) -> Observation | None:
        assert self._has_output(TIMEOUT), "the node does not answer"
        fields = json.loads(self._output.readline())
        if fields is None:
            return None
        self._observations.append(Observation(*fields))
        return self._observations[-1]

    def wait_until_ready(self) -> None:
        while self._read_line() is not None:
            pass

    def begin(self, number: int, step: Step) -> None:
        self._input.write(json.dumps([number, step]).encode() + b"\n")
        self.wait_until_ready()
        while step.timeout and all(each.number != number for each in self._observations):
            self._read_line()

    def take_observations(self) -> list[Observation]:
        while self._has_output(0):
            self._read_line()
        taken = self._observations
        self._observations = []
        return taken

    def pause(self) -> None:
        self._child.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self._child.pid, os.WSTOPPED)

    def resume(self) -> None:
        self._child.send_signal(signal.SIGCONT)

    def kill(self) -> None:
        with self._child:
            self._child.kill()
            self._child.wait()

    def count_switches(self) -> list[str] | None:
        """Return how often each thread has left the processor, or None unless all are asleep."""
        counts: list[str] = []
        for thread in Path(f"/proc/{self._child.pid}/task").iterdir():
            try:
                lines = (thread / "status").read_text(encoding="utf-8").splitlines()
            except FileNotFoundError, ProcessLookupError:  # the thread has just ended
                return None
            if not any(line.startswith(("State:\tS", "State:\tT")) for line in lines):
                return None
            counts += [line for line in lines if "ctxt_switches" in line]
        return counts


class _Cluster:
    def __init__(self, script: Script, network: Loopback | Cable) -> None:
        self._styles = script.styles
        self._network = network
        self._processes: dict[str, _Process] = {}

    def start(self, *nodes: str) -> None:
        for node in nodes:
            self._processes[node] = _Process(self._styles[node], node, self._network)
        for node in nodes:
            self._processes[node].wait_until_ready()

    def kill(self, node: str) -> None:
        if node in self._processes:
            self._processes.pop(node).kill()

    def perform(self, number: int, step: Step) -> list[Observation]:
        match step.verb:
            case "crash":
                self.kill(step.node)
            case "restart":
                self.kill(step.node)
                self.start(step.node)
            case "pause":
                self._processes[step.node].pause()
            case "resume":
                self._processes[step.node].resume()
            case verb if verb in FAULTS:
                self._network.inject(step)
            case _:
                self._processes[step.node].begin(number, step)
        self._wait_until_quiet()
        processes = self._processes.values()
        return sorted(each for process in processes for each in process.take_observations())

    def _count_switches(self) -> list[list[str] | None]:
        return [process.count_switches() for process in self._processes.values()]

    def _wait_until_quiet(self) -> None:
        deadline = time.monotonic() + TIMEOUT
        while time.monotonic() < deadline:
            before = self._count_switches()
            is_quiet = None not in before and self._network.is_quiet()
            time.sleep(_BETWEEN_LOOKS)
            if is_quiet and self._count_switches() == before:
                return
        raise TimeoutError("the nodes or their connections do not come to rest")


def run_on_linux(script: Script, *, has_root: bool) -> History:
    """Return what the nodes observe, as far as the simulator promises the same."""
    history: History = []
    with ExitStack() as exits:
        network = exits.enter_context(closing(Cable())) if has_root else Loopback()
        cluster = _Cluster(script, network)
        for node in NODES:
            exits.callback(cluster.kill, node)
        cluster.start(*NODES)
        for number, step in enumerate(script.steps):
            observations = cluster.perform(number, step)
            if step.verb == "heal" and network.has_lost_what_the_simulator_holds():
                break
            history.append(observations)
    return history
