"""`handlers=` takes what `handle` returns, whatever its effects and failures, or a dict."""

from typing import Never, assert_type

from effactor import ActorSystem, Do, Effect, Program, fail, handle, on, perform, program
from effactor.durable import Durable
from effactor.programs import Handling
from effactor.testing import crash_sweep


class Price(Effect[int]):
    pass


class Pay(Effect[None]):
    pass


@program
def spend() -> Do[int, Never, Price | Pay]:
    yield from perform(Pay())
    return (yield from perform(Price()))


def decline(_pay: Pay) -> Program[None, str]:
    return fail("declined")


production: Handling[Price | Pay, str] = handle(on(Price)(lambda _: 3), on(Pay)(decline))


async def on_a_loop(system: ActorSystem, url: str) -> None:
    durable = Durable(system, url, [spend], handlers=production)
    assert_type(await durable.run(production(spend()), id="r"), int)
    Durable(system, url, [spend], handlers={Pay: decline})
    Durable(system, url, [spend], handlers=handle(Pay))  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


def in_a_test() -> None:
    crash_sweep(production(spend()), handlers=production)
