"""What a dry run takes from declarations: the keys of inboxes, results, and errors' attributes."""

import html
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Annotated, Any, Literal, NewType, override

import pytest

from effactor import (
    Actor,
    ActorRef,
    Died,
    Do,
    Effect,
    Message,
    Succeeded,
    actormethod,
    fail,
    free_ask,
    free_call,
    free_inbox,
    perform,
    program,
)
from effactor.errors import MissingAnswer
from effactor.interpreters import dry_run
from effactor.traces import Trace

if TYPE_CHECKING:
    from decimal import Context


@dataclass(frozen=True)
class Accepted:
    driver: str


@dataclass(frozen=True)
class Refused:
    driver: str


type Answer = Accepted | Refused
type Renamed = Accepted
type Optional[T] = T | None
type Nested = Answer | None
Plate = NewType("Plate", str)
ANN = Accepted("ann")


@program
def receive(declared: Any) -> Do[Any]:
    inbox = yield from free_inbox(declared)
    return (yield from inbox.receive())


@pytest.mark.parametrize(
    ("declared", "key", "value"),
    [
        (Answer, Answer, ANN),
        (Answer, Accepted | Refused, ANN),
        (Answer, Refused, Refused("bob")),
        (Accepted | Refused, Refused | Accepted, ANN),
        (Renamed, Renamed, ANN),
        (Renamed, Accepted, ANN),
        (Optional[Accepted], Optional[Accepted], ANN),
        (Nested, Accepted, ANN),
        (list[str], list[str], ["ann"]),
        (list[str] | None, list[str], ["ann"]),
        (Literal["yes", "no"], Literal["yes", "no"], "no"),
        (Annotated[Answer, "text"], Annotated[Answer, "text"], ANN),
        (Plate, Plate, "B-1"),
        (object, Any, ANN),
    ],
)
def test_an_inbox_is_answered_by_its_declared_type(declared: Any, key: Any, value: Any) -> None:
    assert dry_run(receive(declared), answers={key: value}).outcome == Succeeded(value)


@pytest.mark.parametrize(
    ("declared", "key"),
    [(Answer, "Answer"), (Answer | Accepted, "Accepted"), (object, "Any"), (Any, "Any")],
)
def test_the_error_advises_a_key_that_answers_only_the_inbox(declared: Any, key: str) -> None:
    with pytest.raises(MissingAnswer) as caught:
        dry_run(receive(declared))
    assert caught.value.advice.endswith(f"answers={{{key}: ...}}")


class Look(Message[int]):
    pass


class Price(Effect[int]):
    pass


type Requests = Look | Accepted


@pytest.mark.parametrize("key", [Look | Accepted, Requests, Price | None])
def test_a_union_of_asks_or_effects_is_no_key(key: Any) -> None:
    with pytest.raises(TypeError, match="give each class by itself"):
        dry_run(receive(str), answers={key: 1})


type Cost = Price
type Fee = Cost
type Glance = Look


@pytest.mark.parametrize("key", [Cost, Fee])
def test_an_alias_of_an_effect_is_its_key(key: Any) -> None:
    assert dry_run(perform(Price()), answers={key: 7}).outcome == Succeeded(7)


def test_an_alias_of_a_message_is_its_key() -> None:
    asking = free_ask(ActorRef.at("/shop"), Look())
    assert dry_run(asking, answers={Glance: 7}).outcome == Succeeded(7)


def deferred(_context: Context) -> int:
    raise AssertionError


async def as_text(_context: Context | None) -> list[Accepted]:
    raise AssertionError


def not_generic(_context: Accepted[int]) -> str:  # type: ignore[type-arg]  # pyright: ignore[reportInvalidTypeArguments]
    raise AssertionError


def of_unknown_items(_context: Context) -> list[Context]:
    raise AssertionError


class Meter(Actor):
    @actormethod
    def read(self, _context: Context) -> float:
        raise AssertionError

    def __call__(self, _context: Context) -> bytes:
        raise AssertionError


@pytest.mark.parametrize(
    ("function", "zero"),
    [(deferred, 0), (as_text, []), (not_generic, ""), (of_unknown_items, []), (Meter(), b"")],
)
def test_a_result_is_known_although_a_parameter_is_not(function: Any, zero: object) -> None:
    assert dry_run(free_call(function, None)).outcome == Succeeded(zero)


def test_a_reply_is_known_although_a_parameter_is_not() -> None:
    context: Any = None
    assert dry_run(free_ask(ActorRef.at("/meter"), Meter.read(context))).outcome == Succeeded(0.0)


class DeclinedError(Exception):
    def __init__(self, card: str) -> None:
        super().__init__("no")
        self.card = card
        self._pin = "4000"


@dataclass(kw_only=True)
class BlockedError(Exception):
    card: str
    pin: str = field(default="4000", repr=False)


@dataclass(frozen=True, kw_only=True)
class ExpiredError(Exception):
    card: str


class MaskedError(DeclinedError):
    @override
    def __repr__(self) -> str:
        return "MaskedError()"


@pytest.mark.parametrize("draw", [str, Trace.to_mermaid, Trace.to_html])
@pytest.mark.parametrize(
    "error", [DeclinedError("visa"), BlockedError(card="visa"), ExpiredError(card="visa")]
)
def test_a_drawn_error_shows_its_public_attributes(error: Exception, draw: Any) -> None:
    raised = html.unescape(draw(dry_run(free_call(deferred, None), answers={deferred: error})))  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    assert raised.count("(card='visa')") == 2  # at the step, and at the end
    assert "4000" not in raised
    assert "(card='visa')" in html.unescape(draw(dry_run(fail(error))))


def test_the_error_of_an_actor_shows_its_attributes_too() -> None:
    trace = dry_run(free_ask(ActorRef.at("/shop"), Look()), answers={Look: DeclinedError("visa")})
    assert "(card='visa')" in str(trace)


def test_a_drawn_error_keeps_its_own_text_and_stays_in_the_records() -> None:
    error = DeclinedError("visa")
    trace = dry_run(free_call(print), answers={print: error})
    assert "raises DeclinedError: no (card='visa')" in str(trace)
    assert str(error) == "no"
    assert trace.records[-1].subject == Died(error)


def test_an_error_with_a_repr_of_its_own_shows_no_attribute() -> None:
    assert "visa" not in str(dry_run(fail(MaskedError("visa"))))
