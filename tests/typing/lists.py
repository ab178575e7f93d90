"""Lists of programs, and of the functions that make them."""

from typing import assert_type

from vocabulary import Declined, NoStock

from effactor import ActorSystem, Do, Durable, Program, free_sleep, gather, program, zip_


@program
def reserve(sku: str) -> Do[int, NoStock]:
    yield from free_sleep(1)
    return len(sku)


@program
def charge(cents: int, *, card: str) -> Do[str, Declined]:
    yield from free_sleep(cents)
    return card


@program
def tidy() -> Do[None]:
    yield from free_sleep(1)


# mypy infers `list[function]` for functions with different parameters.
PROGRAMS = [reserve, charge, tidy]


def serve(system: ActorSystem) -> None:
    Durable(system, "shop.db", PROGRAMS)
    Durable(system, "shop.db", [reserve, charge, tidy])
    Durable(system, "shop.db", [*PROGRAMS, tidy])
    Durable(system, "shop.db", [tidy()])  # type: ignore[list-item]  # pyright: ignore[reportArgumentType]


@program
def several() -> Do[None, NoStock | Declined]:
    alike = [reserve(sku) for sku in ("tea", "rum")]
    assert_type((yield from gather(alike)), list[int])
    yield from gather([reserve("tea"), tidy()])
    steps: list[Program[object, NoStock | Declined]] = [reserve("tea")]
    steps.append(charge(5, card="visa"))
    yield from gather(steps)
    for step in steps:
        yield from step
    assert_type((yield from zip_(reserve("tea"), charge(5, card="visa"))), tuple[int, str])
    # Without an annotation, mypy takes the common base class of two different failures.
    yield from gather([reserve("tea"), charge(5, card="visa")])  # type: ignore[misc]
