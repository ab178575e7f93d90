"""Draws random orders.

Each order uses a random half of the features. So some orders are simple enough to get far, and in
others the features meet. Nothing is drawn that the reference names as a limit.
"""

from dataclasses import dataclass, replace
from itertools import count
from random import Random
from typing import Final, Literal, get_args

from durable.generated.order_provider import DAY, Outage, Symptom
from durable.generated.random_orders import (
    Around,
    AroundKind,
    Bug,
    Catch,
    Charge,
    ChargeMistake,
    Decline,
    Guard,
    Order,
    Part,
    People,
    Refund,
    RefundPrelude,
    RefundShape,
    Sale,
    TimeLimit,
    Verb,
    Via,
    Wait,
    WaitKind,
    Wrapper,
)

# One feature for each of the five rules of cleanup, and a second one for the fifth.
Feature = Literal["failing-refunds", "rejected-answers", "forks", "refusals", "jobs", "waiting"]
FEATURES: Final[tuple[Feature, ...]] = get_args(Feature)

_ENOUGH_RETRIES: Final = 20  # for any trouble but an outage


@dataclass(frozen=True)
class Setting:
    """Where the orders will run.

    Attributes:
        is_live: Then nothing takes days or waits for a cron schedule.
        features: Those that an order may use.
    """

    is_durable: bool
    is_live: bool
    has_database: bool
    features: tuple[Feature, ...] = FEATURES


@dataclass(frozen=True)
class _Place:
    """Where in its order a part stands. *depth* is how many more levels may follow."""

    depth: int
    is_in_child: bool = False
    is_in_job: bool = False


def draw_orders(seed: int, names: list[str], setting: Setting) -> list[Order]:
    random = Random(seed)
    return [_Draw(random, setting).order(name) for name in names]


class _Draw:
    """Draws one order."""

    def __init__(self, random: Random, setting: Setting) -> None:
        self._random = random
        self._setting = setting
        self._numbers = count(1)
        self._features = [feature for feature in setting.features if self._chance(0.5)]
        self._is_void = self._chance(0.5)
        self._gives_up = "failing-refunds" in self._features and self._chance(0.2)

    def _chance(self, probability: float) -> bool:
        return self._random.random() < probability

    def _one_of[T](self, options: list[T]) -> T:
        return self._random.choice(options)

    def _charge(self) -> Charge:
        vias: list[Via] = ["async", "async", "thread", "thread", "ask"]
        if self._setting.has_database:
            vias.extend(["transaction", "transaction"])
        via = self._one_of(vias)
        wrappers: list[Wrapper] = ["permit", "timeout"]
        outages = [Outage()] * 4
        mistakes: list[ChargeMistake | None] = [None] * 4
        is_by_card = via in {"async", "thread"}
        if "failing-refunds" in self._features and is_by_card:
            outages.extend([Outage(2, "error"), Outage(5, "error")])
        if "rejected-answers" in self._features:
            mistakes.append("bug after the step")
            if is_by_card:
                outages.extend([Outage(1, "504"), Outage(2, "504")])
        if "refusals" in self._features:
            mistakes.append("second step")
        return Charge(
            item=next(self._numbers),
            via=via,
            wrappers=tuple(self._random.sample(wrappers, self._random.randint(0, 2))),
            retries=self._one_of([0, 1, 4, 4]),
            has_or_defect=self._chance(0.85),
            outage=self._one_of(outages),
            mistake=self._one_of(mistakes),
        )

    def _wait(self, place: _Place) -> Wait:
        kinds: list[WaitKind] = ["sleep"]
        if not place.is_in_child:
            kinds.append("signal")
        if not self._setting.is_live:
            kinds.append("cron")
        return Wait(self._one_of(kinds), f"signal {next(self._numbers)}")

    def _around(self, place: _Place) -> Around:
        kinds: list[AroundKind] = ["sequence", "gather", "gather", "child"]
        kinds.extend(["race", "deadline", "short deadline"])
        if "forks" in self._features:
            kinds.extend(["fork", "fork"])
        if "waiting" in self._features:
            kinds.extend(["child", "child"])
        return self._around_of_kind(self._one_of(kinds), place)

    def _around_of_kind(self, kind: AroundKind, place: _Place) -> Around:
        inside = _Place(place.depth - 1, place.is_in_child or kind == "child", place.is_in_job)
        parts = self._parts(inside)
        if kind == "fork":
            # The first part is forked. The others often fail while it is about to charge.
            parts.insert(0, Around("sequence", (self._part(inside), self._charge())))
            if self._chance(0.4):
                parts.insert(1, Decline(is_refined=self._chance(0.5)))
        if kind == "child" and "waiting" in self._features and self._chance(0.5):
            parts.append(self._bug())
        is_refined = place.is_in_job and kind in {"child", "fork"} and self._chance(0.7)
        return Around(kind, tuple(parts), is_refined)

    def _bug(self) -> Bug:
        return Bug(is_in_step=self._chance(0.5), is_logged=self._chance(0.5))

    def _part(self, place: _Place) -> Part:
        if place.is_in_job and self._chance(0.15):
            return Around("gather", (self._bug(), self._charge(), self._bug()))
        if place.depth > 0 and self._chance(0.3):
            return self._around(place)
        if place.depth > 0 and self._chance(0.15):
            return self._sale(replace(place, depth=place.depth - 1), is_outermost=False)
        chance = self._random.random()
        if chance < 0.5:
            return self._charge()
        if chance < 0.7:
            return self._bug()
        if chance < 0.8:
            return Decline(is_refined=self._chance(0.5))
        return self._wait(place)

    def _parts(self, place: _Place) -> list[Part]:
        return [self._part(place) for _ in range(self._random.randint(1, 2))]

    def _refund(self, place: _Place) -> Refund:
        shapes: list[RefundShape] = ["sequence", "sequence", "gather", "child", "nested"]
        shapes.append("joined fork")
        preludes: list[RefundPrelude | None] = [None, None, None, "sleep", "tolerated error"]
        if not place.is_in_child:
            preludes.append("approval")
        retries: list[int | None] = [_ENOUGH_RETRIES]
        outage = Outage()
        if "failing-refunds" in self._features:
            shapes.append("unjoined fork")
            preludes.append("bug")
            retries = [None, 0, 2]
            symptoms: list[Symptom] = ["error", "error", "hang", "504"]
            outage = Outage(self._one_of([0, 1, 2, 4]), self._one_of(symptoms))
        return Refund(
            name=f"refund {next(self._numbers)}",
            shape=self._one_of(shapes),
            prelude=self._one_of(preludes),
            has_timeout=self._chance(0.6),
            retries=self._one_of(retries),
            has_or_defect=self._chance(0.5),
            outage=outage,
            is_void=self._is_void,
            opens_case=self._gives_up or not self._setting.is_durable,
        )

    def _sale(self, place: _Place, *, is_outermost: bool) -> Sale:
        catches: list[Catch | None] = [None, None, "except declined", "except outage"]
        if "failing-refunds" in self._features:
            catches.extend(["except outage", "exit"])
        if "jobs" in self._features:
            catches.extend(["refine outside", "refine outside", "refine inside", "exit"])
        catch = self._one_of(catches)
        time_limits: list[TimeLimit | None] = [None] * 8
        time_limits.extend(["timeout", "race"])
        time_limit = self._one_of(time_limits)
        is_job = catch in {"refine outside", "refine inside"}

        guards: list[Guard] = ["on_error", "on_error", "on_error", "on_interrupt"]
        guards.extend(["ensure", "bracket", "acquire_release"])
        # This release comes after the catch. A bug that was caught would not be what started it.
        if is_outermost and time_limit is None and not is_job and catch != "exit":
            guards.append("release at the end of the run")
        # Without `Durable`, nothing refuses Python's own cleanup, and nothing protects it.
        if "refusals" in self._features and self._setting.is_durable:
            guards.extend(["finally", "with", "except and raise", "except and fail"])

        inside = replace(place, is_in_job=place.is_in_job or is_job)
        parts = [self._charge(), *self._parts(inside)]
        if is_outermost and "forks" in self._features and self._chance(0.4):
            parts[-1] = self._around_of_kind("fork", inside)
        elif is_outermost and "waiting" in self._features and self._chance(0.4):
            parts[-1] = self._around_of_kind("child", inside)
        if self._chance(0.5):
            self._random.shuffle(parts)
        kinds: list[AroundKind] = ["sequence", "sequence", "gather", "deadline"]
        body = Around(self._one_of(kinds), tuple(parts))
        return Sale(self._one_of(guards), time_limit, catch, self._refund(place), body)

    def _people(self) -> People:
        verbs: list[Verb] = ["resume", "resume", "cancel", "fail"]
        long_delay = 40 if self._setting.is_live else 3 * DAY
        cancelled_at = None
        if self._chance(0.25):
            cancelled_at = round(self._random.uniform(0, 20), 2)
        return People(
            verb=self._one_of(verbs),
            delay=self._one_of([0, 20, long_delay]),
            gives_up=self._gives_up,
            cancelled_at=cancelled_at,
            waits="waiting" in self._features,
        )

    def order(self, name: str) -> Order:
        rounds = [self._sale(_Place(depth=2), is_outermost=True)]
        can_buy_nothing = rounds[0].catch in {"except declined", "except outage", "exit"}
        if can_buy_nothing and self._chance(0.3):
            rounds.append(self._sale(_Place(depth=0), is_outermost=True))
        return Order(name, tuple(rounds), self._people())
