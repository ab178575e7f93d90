"""The ids of a persistent actor's messages and asks mean the same if the actor is on a host."""

import pytest
from hosts.host_engines import engine, on_hosts
from persistent_counter import Counter

from effactor import Actor, ActorRef, ActorSystem, SendOptions, actormethod

__all__ = ["engine"]


class Payer(Actor, persistent="payer"):
    def save_state(self) -> None: ...

    def load_state(self, state: None) -> None: ...

    @actormethod
    async def pay(self, to: ActorRef[int], cents: int) -> int:
        total: int = await to.ask(cents)
        if await to.ask(0) < 100:
            raise LookupError(total)
        return total


@pytest.mark.thorough
@on_hosts
async def test_a_repeated_handler_on_a_host_asks_with_the_same_ids(system: ActorSystem) -> None:
    counter = await system.spawn(Counter, "counter")
    payer = await system.spawn(Payer, "payer", dispatcher="far")
    options = SendOptions(id="payment")
    with pytest.raises(LookupError):
        await payer.ask(Payer.pay(counter, 10), options=options)
    await counter.ask(100)
    assert await payer.ask(Payer.pay(counter, 10), options=options) == 10
    assert await counter.ask(0) == 110
    with pytest.raises(ValueError, match="give each message its own id"):
        await payer.ask(Payer.pay(counter, 500), options=options)
