"""What each order of delivery permits, exactly."""

from typing import Any

import pytest

from effactor import Actor, ActorRef, Do, free_ask, free_tell, handler, program
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay, simulate


class Log(Actor[str]):
    def __init__(self) -> None:
        self.seen = ""

    def on_receive(self, message: str) -> None:
        self.seen += message


class Relay(Actor[str]):
    def __init__(self, to: ActorRef[str]) -> None:
        self.to = to

    @handler
    def receive(self, message: str) -> Any:
        return free_tell(self.to, message.upper())


@program
def triangle(log: ActorRef[str], relay: ActorRef[str]) -> Do[None]:
    yield from free_tell(log, "a")
    yield from free_tell(relay, "b")


@program
def pair(log: ActorRef[str]) -> Do[None]:
    yield from free_tell(log, "a")
    yield from free_tell(log, "b")


def orders(scenario: Any, **conditions: Any) -> set[str]:
    seen: set[str] = set()

    def once(sim: Simulation) -> None:
        seen.add(scenario(sim))

    assert explore(once, 5000, strategy="exhaustive", **conditions).exhausted
    return seen


def over_relay(sim: Simulation) -> str:
    log = sim.spawn(Log, "log")
    relay = sim.spawn(lambda: Relay(log), "relay")
    sim.run(triangle(log, relay))
    sim.settle()
    return str(sim.actor(log).seen)


def of_one_sender(sim: Simulation) -> str:
    log = sim.spawn(Log, "log")
    sim.run(pair(log))
    sim.settle()
    return str(sim.actor(log).seen)


def one_after_another(sim: Simulation) -> str:
    log = sim.spawn(Log, "log")
    for text in "ab":
        sim.run(free_tell(log, text))
    sim.settle()
    return str(sim.actor(log).seen)


@pytest.mark.parametrize(
    ("conditions", "relayed", "sent", "told"),
    [
        ({}, {"aB"}, {"ab"}, {"ab"}),
        ({"delivery": "network"}, {"aB", "Ba"}, {"ab"}, {"ab", "ba"}),
        ({"faults": Faults(reorder=True)}, {"aB", "Ba"}, {"ab", "ba"}, {"ab", "ba"}),
    ],
    ids=["local", "network", "reorder"],
)
def test_each_order_permits_what_it_says_and_nothing_else(
    conditions: dict[str, Any], relayed: set[str], sent: set[str], told: set[str]
) -> None:
    assert orders(over_relay, **conditions) == relayed
    assert orders(of_one_sender, **conditions) == sent
    assert orders(one_after_another, **conditions) == told


def test_only_in_a_network_a_message_overtakes_what_an_earlier_ask_has_sent() -> None:
    def scenario(sim: Simulation) -> str:
        log = sim.spawn(Log, "log")
        relay = sim.spawn(lambda: Relay(log), "relay")

        @program
        def asks() -> Do[None, Any]:
            yield from free_ask(relay, "a")  # which tells the log before it replies
            yield from free_tell(log, "b")

        sim.run(asks())
        sim.settle()
        return str(sim.actor(log).seen)

    assert orders(scenario, delivery="network") == {"Ab", "bA"}
    assert orders(scenario, delivery="local") == {"Ab"}


@pytest.mark.search
def test_a_token_remembers_the_order_of_delivery() -> None:
    def wrong(sim: Simulation) -> None:
        assert over_relay(sim) == "aB"

    failure = explore(wrong, delivery="network").failure
    assert failure is not None
    assert repr(replay(wrong, failure.token).error) == repr(failure.error)
    for seed in range(10):
        run = simulate(over_relay, seed=seed, delivery="network")
        assert replay(over_relay, run.token).digest == run.digest
