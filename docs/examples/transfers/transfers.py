"""Generates the transfers of a day, and the payments that shops expect."""

from collections.abc import Iterator
from random import Random

from effactor.stream_agents import Record

DAY = 86_400  # seconds


class Transfer(Record):
    id: int
    account: str
    cents: int
    at: float  # seconds since 1970
    order: int | None = None  # the id of the order in a shop, if there is one


class Payment(Record):
    order: int
    cents: int
    at: float


Event = Transfer | Payment | dict[str, str]


def a_day(transfers: int, seed: int = 0) -> list[Event]:
    """Return the events in the order of arrival. The same arguments give the same events."""
    arrivals = sorted(_arrivals(transfers, Random(seed)), key=lambda arrival: arrival[0])
    return [event for _, event in arrivals]


def _arrivals(transfers: int, random: Random) -> Iterator[tuple[float, Event]]:
    accounts = [f"account {number}" for number in range(10 + transfers // 50)]
    account, thefts = "", 0
    for number in range(transfers):
        at = round(DAY * number / transfers, 3)
        if thefts:
            thefts -= 1  # the thief uses the same account again
        else:
            account = random.choice(accounts)
            thefts = 10 if random.random() < 0.0005 else 0
        cents = int(1000 * random.paretovariate(1))
        order = number if random.random() < 0.1 else None
        if order is not None:
            ordered = at - random.uniform(0, 300)
            changed = random.random() < 0.01
            yield ordered, Payment(order, cents // 2 if changed else cents, ordered)
        transfer = Transfer(number, account, cents, at, order)
        arrives = at + random.uniform(0, 60)
        match random.randrange(1000):
            case 0:  # from a branch with old software
                yield arrives, {"account": account, "euros": str(cents / 100)}
            case 1 | 2:  # from a branch that was offline
                yield arrives + 3600, transfer
            case 3 | 4 | 5:
                yield arrives, transfer
                yield arrives + 1, transfer
            case _:
                yield arrives, transfer
