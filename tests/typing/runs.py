"""`Durable` and `system.runs` are both `Runs`, which knows the result of `run`."""

from dataclasses import dataclass
from typing import Never, assert_type

from effactor import ActorSystem, Do, Durable, Effect, Runs, handle, perform, program, pure
from effactor.programs import Again


@dataclass(frozen=True)
class Fare(Effect[int]):
    miles: int


@program
def priced() -> Do[int, Never, Fare]:
    return (yield from perform(Fare(2)))


@program
def paging(page: int) -> Do[str | Again]:
    yield from pure(page)
    return Again(paging(page - 1)) if page else "done"


def price(fare: Fare) -> int:
    return 3 * fare.miles


async def service(runs: Runs) -> None:
    assert_type(await runs.run(handle(Fare)(price)(priced()), id="r"), int)
    assert_type(await runs.run(paging(3), id="r"), str)
    assert_type(await runs.cancel("r"), bool)
    await runs.signal("r", "stop", "park", key="event")
    await runs.start(priced(), id="r")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


async def both(system: ActorSystem, durable: Durable) -> None:
    await service(system.runs)
    await service(durable)
    await service(system)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
