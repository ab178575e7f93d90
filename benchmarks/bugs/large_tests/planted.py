"""Plant one race among many workflows that are correct.

Each workflow sends 10 to 40 requests to five services, each of which stores values by key. Most
requests concern only the workflow's own order. The culprits also have a *role*: a few requests
about shared keys, at a random place among the others. Each race has a fixed twin.

A workflow is a generator that yields requests and gets their replies, so `styles` can run the same
test as programs, tasks, threads or durable runs.
"""

# Each role is called in one place, with one argument.
# ruff: noqa: FBT001

import random
from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple, TypeAlias

SERVICES: Final = ("orders", "stock", "payments", "prices", "cache")


@dataclass(frozen=True, slots=True)
class Get:
    """Returns the value of a key."""

    key: str


@dataclass(frozen=True, slots=True)
class Put:
    """Sets a key, and returns the value that it had."""

    key: str
    value: str


@dataclass(frozen=True, slots=True)
class Swap:
    """Sets a key if it has the expected value, and returns the value that it had."""

    key: str
    expected: str
    value: str


Operation: TypeAlias = Get | Put | Swap  # noqa: UP040
type Values = dict[str, str]


def apply(values: Values, operation: Operation) -> str:
    """Do what a service does. A key that was never set has the empty text."""
    key = operation.key
    old = values.get(key, "")
    if isinstance(operation, Put) or (isinstance(operation, Swap) and old == operation.expected):
        values[key] = operation.value
    return old


class Request(NamedTuple):
    service: str
    operation: Operation


type Steps = Generator[Request, str]
type Role = Callable[[bool], Steps]
"""The requests of a culprit. Its argument says whether the race is fixed."""


# ---------------------------------------------------------------- a lost update


def _sell(is_fixed: bool) -> Steps:
    sold = yield Request("stock", Get("sold"))
    if not is_fixed:
        yield Request("stock", Put("sold", sold + "x"))
    elif (now := (yield Request("stock", Swap("sold", sold, sold + "x")))) != sold:
        yield Request("stock", Swap("sold", now, now + "x"))


# ---------------------------------------------------------------- a stale cache


def _fill_cache(is_fixed: bool) -> Steps:
    price = yield Request("prices", Get("price"))
    value = price or "old"
    yield Request("cache", Swap("cached", "", value) if is_fixed else Put("cached", value))


def _reprice(_is_fixed: bool) -> Steps:
    yield Request("prices", Put("price", "new"))
    yield Request("orders", Put("repriced", "yes"))
    yield Request("cache", Put("cached", "new"))


# ---------------------------------------------------------------- a read of half a transfer


def _transfer(is_fixed: bool) -> Steps:
    # The fix adds the new owner before it removes the old one.
    steps = [Request("stock", Put("removed", "yes")), Request("orders", Put("added", "yes"))]
    for request in reversed(steps) if is_fixed else steps:
        _ = yield request


def _audit(_is_fixed: bool) -> Steps:
    removed = yield Request("stock", Get("removed"))
    added = yield Request("orders", Get("added"))
    yield Request("payments", Put("missing", "yes" if removed and not added else ""))


# ---------------------------------------------------------------- shipped and refunded


def _ship(_is_fixed: bool) -> Steps:
    yield Request("orders", Put("status", "paid"))
    if (yield Request("orders", Swap("status", "paid", "shipped"))) == "paid":
        yield Request("stock", Put("shipped", "yes"))


def _cancel_late(is_fixed: bool) -> Steps:
    if (yield Request("orders", Get("status"))) == "paid":
        before = yield Request("orders", Swap("status", "paid", "cancelled"))
        if before == "paid" or not is_fixed:
            yield Request("payments", Put("refunded", "yes"))


def _hold(is_fixed: bool) -> Steps:
    if (yield Request("orders", Swap("status", "paid", "held"))) == "paid":
        yield Request("payments", Get("score"))
        release = Swap("status", "held", "paid") if is_fixed else Put("status", "paid")
        yield Request("orders", release)


def _cancel_held(_is_fixed: bool) -> Steps:
    if (yield Request("orders", Swap("status", "held", "cancelled"))) == "held":
        yield Request("payments", Put("refunded", "yes"))


def _is_shipped_and_refunded(values: Values) -> bool:
    return "shipped" in values and "refunded" in values


# ---------------------------------------------------------------- a seat that is freed and sold


def _upgrade(is_fixed: bool) -> Steps:
    if not (yield Request("orders", Get("seat"))):  # the first guest still has it
        upgrade = Swap("seat", "", "upgraded") if is_fixed else Put("seat", "upgraded")
        yield Request("orders", upgrade)


def _free_seat(_is_fixed: bool) -> Steps:
    yield Request("orders", Swap("seat", "", "free"))


def _buy_seat(_is_fixed: bool) -> Steps:
    before = yield Request("orders", Swap("seat", "free", "sold"))
    yield Request("payments", Put("bought", before))


# ---------------------------------------------------------------- two replicas are down at once


def _restart(replica: str) -> Role:
    def role(is_fixed: bool) -> Steps:
        if not is_fixed or not (yield Request("orders", Swap("restarts", "", replica))):
            yield Request("stock", Put(replica, "down"))
            yield Request("stock", Put(replica, ""))

    return role


def _read_any_replica(_is_fixed: bool) -> Steps:
    first = yield Request("stock", Get("first"))
    second = yield Request("stock", Get("second"))
    yield Request("payments", Put("outage", first and second))


@dataclass(frozen=True, slots=True)
class Race:
    """A kind of race. *has_happened* looks at the final values of all services."""

    name: str
    roles: Sequence[Role]
    has_happened: Callable[[Values], bool]


RACES: Final = (
    Race("lost update", (_sell, _sell), lambda values: values["sold"] != "xx"),
    Race("stale cache", (_fill_cache, _reprice), lambda values: values["cached"] == "old"),
    Race("half a transfer", (_transfer, _audit), lambda values: bool(values["missing"])),
    Race("late cancellation", (_ship, _cancel_late), _is_shipped_and_refunded),
    Race("revived order", (_ship, _hold, _cancel_held), _is_shipped_and_refunded),
    Race(
        "seat sold twice",
        (_upgrade, _free_seat, _buy_seat),
        lambda values: values["bought"] == "free" and values["seat"] != "sold",
    ),
    # The hardest: it needs two exact pauses, and no workflow takes another branch before it.
    Race(
        "two replicas down",
        (_restart("first"), _restart("second"), _read_any_replica),
        lambda values: bool(values["outage"]),
    ),
)


@dataclass(frozen=True, slots=True)
class Workflow:
    """Requests about its own order. Its *role*, if it has one, comes at *place*."""

    requests: Sequence[Request]
    place: int
    role: Role | None


@dataclass(frozen=True, slots=True)
class PlantedTest:
    """A test with one race, or with its fix."""

    race: Race
    workflows: Sequence[Workflow]
    is_fixed: bool = False

    @property
    def culprits(self) -> set[int]:
        """The indices of the workflows that race."""
        return {index for index, workflow in enumerate(self.workflows) if workflow.role}

    def steps(self, index: int) -> Steps:
        """Begin one workflow."""
        workflow = self.workflows[index]
        for place, request in enumerate(workflow.requests):
            if place == workflow.place and workflow.role is not None:
                yield from workflow.role(self.is_fixed)
            yield request


_LONGEST_ROLE: Final = 3


def plant(race: Race, seed: int, most_workflows: int = 30, most_steps: int = 40) -> PlantedTest:
    """Draw a test of at least 10 workflows, each with at least 10 steps."""
    chance = random.Random(f"{race.name}:{seed}")
    roles: list[Role | None] = [*race.roles]
    roles += [None] * (chance.randint(10, most_workflows) - len(roles))
    chance.shuffle(roles)
    workflows: list[Workflow] = []
    for index, role in enumerate(roles):
        key = f"own {index}"
        operations = (Get(key), Put(key, "a"), Swap(key, "a", "b"))
        length = chance.randint(10, most_steps - (_LONGEST_ROLE if role else 0))
        requests = [
            Request(chance.choice(SERVICES), chance.choice(operations)) for _ in range(length)
        ]
        workflows.append(Workflow(requests, chance.randrange(length), role))
    return PlantedTest(race, workflows)
