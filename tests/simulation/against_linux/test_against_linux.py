"""What real nodes observe under a fault, the same nodes observe in some simulated order.

`real_nodes` lists the stated limits of the simulator, which are all that is excused.
"""

import sys
from typing import Final

import pytest
from effort import seeds
from simulation.against_linux.peers import STYLES, Step
from simulation.against_linux.real_nodes import run_on_linux
from simulation.against_linux.scripts import BRIEFLY, NODES, History, Script, generate
from simulation.against_linux.simulated_nodes import run_in_simulator

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(sys.platform != "linux", reason="compares with this machine's sockets"),
]

ORDERS: Final = 60
"""In how many simulated orders we look for a real history. Most are found in the first."""

CONNECT: Final = (Step("ann", "connect", "c", "bob"), Step("bob", "accept", "c"))
CONNECT_TO_ECHO: Final = Step("ann", "connect", "c", "bob's echo")
SEND: Final = Step("ann", "send", "c")
READ: Final = Step("ann", "read", "c", timeout=BRIEFLY)
WAIT_FOR_DATA: Final = Step("ann", "read", "c")
SEND_DATAGRAM: Final = Step("ann", "send_datagram", to="bob's echo")
RECEIVE_DATAGRAM: Final = Step("ann", "receive_datagram", timeout=BRIEFLY)
CRASH: Final = Step("bob", "crash")
RESTART: Final = Step("bob", "restart")
PAUSE: Final = Step("bob", "pause")
RESUME: Final = Step("bob", "resume")
PARTITION: Final = Step("bob", "partition")
MUTE: Final = Step("bob", "mute")
HEAL: Final = Step("bob", "heal")

WITHOUT_ROOT: Final = {
    "a crash ends the stream, resets later writes and frees the port": [
        *CONNECT,
        Step("bob", "send", "c"),
        Step("bob", "read", "c"),
        CRASH,
        *(READ, READ, SEND, SEND, READ),
        Step("ann", "connect", "refused", "bob"),
        RESTART,
        Step("ann", "connect", "new", "bob"),
    ],
    "a crash with unread bytes resets the connection and the backlog": [
        *(CONNECT_TO_ECHO, PAUSE, SEND, WAIT_FOR_DATA),
        Step("ann", "connect", "waiting", "bob"),
        RESTART,
        SEND,
        Step("ann", "read", "waiting"),
        Step("ann", "ask_for_peer", "waiting"),
        Step("ann", "shut_down", "c"),
        *(SEND_DATAGRAM, RECEIVE_DATAGRAM),
    ],
    "the kernel of a paused node takes connections, bytes and datagrams": [
        *(PAUSE, CONNECT_TO_ECHO, SEND, SEND, READ, WAIT_FOR_DATA),
        *(SEND_DATAGRAM, SEND_DATAGRAM, RECEIVE_DATAGRAM),
        *(RESUME, READ, READ, RECEIVE_DATAGRAM, RECEIVE_DATAGRAM, RECEIVE_DATAGRAM),
    ],
}
WITH_ROOT: Final = {
    "a partition holds bytes and loses datagrams": [
        *(CONNECT_TO_ECHO, PARTITION, SEND, SEND, SEND_DATAGRAM, READ),
        *(HEAL, READ, READ, RECEIVE_DATAGRAM),
    ],
    "a connect waits for the partition or for its timeout": [
        PARTITION,
        Step("ann", "connect", "impatient", "bob", BRIEFLY),
        *CONNECT,
        *(HEAL, SEND),
        Step("bob", "read", "c"),
    ],
    "a connect needs both directions": [MUTE, *CONNECT, HEAL],
    "the kernel of a paused node finishes a connect": [
        *(PARTITION, *CONNECT, Step("ann", "pause"), HEAL),
        Step("bob", "send", "c"),
        *(Step("ann", "resume"), READ),
    ],
    "the kernel of a paused node is refused": [
        *(PARTITION, CRASH, CONNECT_TO_ECHO, Step("ann", "pause"), HEAL, RESTART),
        Step("ann", "resume"),
    ],
    "a node dies silently behind a partition": [
        *(*CONNECT, PARTITION, CRASH, READ, WAIT_FOR_DATA),
        Step("ann", "connect", "late", "bob"),
        *(HEAL, SEND, SEND),
    ],
    "held bytes reset the connection when they reach a dead node": [
        *(*CONNECT, Step("ann", "mute"), SEND, CRASH, READ, SEND, HEAL, SEND),
    ],
    "bytes for a node that has died reset the connection after the partition": [
        *(*CONNECT, CRASH, PARTITION, SEND, SEND, READ, HEAL, SEND),
    ],
    "held bytes do not make a close a reset": [
        *(*CONNECT, Step("ann", "mute"), SEND),
        Step("bob", "close", "c"),
        *(READ, HEAL, SEND),
    ],
    "a held reset does not hide an earlier end of the stream": [
        *(*CONNECT, CRASH, MUTE, SEND, READ, SEND),
        Step("ann", "shut_down", "c"),
        SEND,
    ],
    "a connection is over when both ends have arrived": [
        *CONNECT,
        Step("bob", "shut_down", "c"),
        PARTITION,
        Step("ann", "shut_down", "c"),
        Step("ann", "ask_for_peer", "c"),
        Step("bob", "ask_for_peer", "c"),
        HEAL,
        Step("ann", "ask_for_peer", "c"),
        Step("bob", "ask_for_peer", "c"),
    ],
    "a reset reaches a node whose end of the stream is held": [
        *CONNECT,
        Step("bob", "shut_down", "c"),
        *(SEND, PARTITION),
        Step("ann", "shut_down", "c"),
        *(CRASH, SEND, HEAL, READ, SEND, SEND),
    ],
    "held bytes reset a connection that both nodes have ended": [
        *CONNECT,
        Step("bob", "shut_down", "c"),
        *(PARTITION, SEND),
        Step("ann", "shut_down", "c"),
        *(CRASH, HEAL, READ, SEND, SEND),
    ],
    "a muted node receives": [
        *(*CONNECT, MUTE, SEND),
        Step("bob", "read", "c"),
        Step("bob", "send", "c"),
        Step("bob", "close", "c"),
        *(READ, HEAL, READ, READ),
    ],
}
SEEN_ON_LINUX: Final = {
    "a partition holds bytes and loses datagrams": (
        "ok / ok / ok / ok / TimeoutError / 02 / 03 / TimeoutError"
    ),
    "a connect waits for the partition or for its timeout": "TimeoutError / ok / ok / ok / 05",
    "a connect needs both directions": "ok / ok",
    "the kernel of a paused node finishes a connect": "ok / ok / ok / 05",
    "the kernel of a paused node is refused": "ECONNREFUSED",
    "a node dies silently behind a partition": (
        "ok / ok / TimeoutError / end of stream / ECONNREFUSED / ok / EPIPE"
    ),
    "held bytes reset the connection when they reach a dead node": (
        "ok / ok / ok / end of stream / ok / EPIPE"
    ),
    "bytes for a node that has died reset the connection after the partition": (
        "ok / ok / ok / ok / end of stream / EPIPE"
    ),
    "held bytes do not make a close a reset": "ok / ok / ok / ok / end of stream / EPIPE",
    "a held reset does not hide an earlier end of the stream": (
        "ok / ok / ok / end of stream / ok / ok / EPIPE"
    ),
    "a connection is over when both ends have arrived": (
        "ok / ok / ok / ok / ok / ok / ENOTCONN / ENOTCONN"
    ),
    "a reset reaches a node whose end of the stream is held": (
        "ok / ok / ok / ok / ok / EPIPE / end of stream / ECONNRESET / EPIPE"
    ),
    "held bytes reset a connection that both nodes have ended": (
        "ok / ok / ok / ok / ok / end of stream / ECONNRESET / EPIPE"
    ),
    "a muted node receives": "ok / ok / ok / 03 / ok / ok / TimeoutError / 05 / end of stream",
}
"""The results of those scripts with threads, so that the gate can check them without root."""

DIRECTED: Final = [
    *(pytest.param(steps, False, id=name) for name, steps in WITHOUT_ROOT.items()),
    *(
        pytest.param(steps, True, id=name, marks=pytest.mark.campaign)
        for name, steps in WITH_ROOT.items()
    ),
]


def count_equal_steps(real: History, simulated: History) -> int:
    differences = (number for number, seen in enumerate(real) if seen != simulated[number])
    return next(differences, len(real))


def describe_difference(script: Script, real: History, simulated: History) -> str:
    last = count_equal_steps(real, simulated)
    lines = [str(script.styles)]
    for number, step in enumerate(script.steps[: last + 1]):
        words = " ".join(str(field) for field in step if field)
        lines.append(f"{number:2} {words}: {dict(real[number])}")
    return "\n".join([*lines, f"but the simulator has {dict(simulated[last])}"])


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize(("steps", "has_root"), DIRECTED)
def test_each_order_of_a_script_without_races_observes_what_linux_does(
    steps: list[Step], has_root: bool, style: str
) -> None:
    script = Script(dict.fromkeys(NODES, style), steps)
    real = run_on_linux(script, has_root=has_root)
    assert len(real) == len(steps)
    for seed in range(4):
        simulated = run_in_simulator(script, seed)
        assert simulated == real, describe_difference(script, real, simulated)


@pytest.mark.parametrize("name", WITH_ROOT)
def test_a_partition_has_the_results_that_linux_has_shown(name: str) -> None:
    history = run_in_simulator(Script(dict.fromkeys(NODES, "threads"), WITH_ROOT[name]), 0)
    assert " / ".join(each.result for step in history for each in step) == SEEN_ON_LINUX[name]


@pytest.mark.campaign
@pytest.mark.parametrize("seed", seeds(60))
def test_some_order_of_a_generated_script_observes_what_linux_does(seed: int) -> None:
    script = generate(seed)
    real = run_on_linux(script, has_root=True)
    histories: list[History] = []
    for order in range(ORDERS):
        histories.append(run_in_simulator(script, order))
        if count_equal_steps(real, histories[-1]) == len(real):
            return
    closest = max(histories, key=lambda history: count_equal_steps(real, history))
    pytest.fail(describe_difference(script, real, closest))
