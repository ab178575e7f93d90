"""A counter that loses updates, and scenarios with it."""

from dataclasses import dataclass

from effactor import Actor, ActorRef, Do, Message, free_ask, handler, program
from effactor.errors import AskFailed
from effactor.interpreters import Simulation


@dataclass(frozen=True)
class Get(Message[int]):
    pass


@dataclass(frozen=True)
class Set(Message[None]):
    n: int


class Counter(Actor[Get | Set]):
    def __init__(self) -> None:
        self.n = 0

    @handler
    def get(self, message: Get) -> int:
        return self.n

    @handler
    def set(self, message: Set) -> None:
        self.n = message.n


@program
def add_one(counter: ActorRef[Get | Set]) -> Do[None, AskFailed]:
    n = yield from free_ask(counter, Get())
    yield from free_ask(counter, Set(n + 1))


def count(sim: Simulation, clients: int) -> int:
    counter = sim.spawn(Counter, "counter")
    sim.run_all([add_one(counter) for _ in range(clients)])
    counted: int = sim.actor(counter).n
    return counted


def never_none(sim: Simulation) -> None:
    n = count(sim, 4)
    sim.sometimes(n == 2, "two are lost")
    assert n > 0


def never_many(sim: Simulation) -> None:
    sim.sometimes(count(sim, 2) > 2, "more than were added")
