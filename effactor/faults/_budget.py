"""`Faults`: the possible faults of a run, their budget, and which of them are recoverable.

The predicate `recoverable` checks the situation after a possible fault. If it returns False, the
fault does not happen. So the simulator skips faults that no design could survive, as the
simulators of TigerBeetle and FoundationDB do.
"""

from collections.abc import Callable, Iterable
from copy import copy
from dataclasses import dataclass
from typing import Final, TypeAlias, override

from effactor._internal.arguments import Duration, check_callable, check_type, count, in_seconds
from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor.actors._ref import ActorRef
from effactor.faults._fault import DEFAULT_DURATION, KINDS, Fault, Kind, Where, path_of

Permission: TypeAlias = bool | int | Where | Iterable[Where]  # noqa: UP040
"""The value of an option such as `Faults(crash=...)`.

True allows the fault on any actor. An integer limits how often the fault happens. Any other value
selects the actors that the fault may hit.
"""

# The fault kinds whose targets are not actors. Each value describes the valid targets, for error
# messages.
_NON_ACTOR_TARGETS: Final = {
    "external": "functions or their names",
    "buggify": "names of sites",
    "reset": "addresses such as '127.0.0.1:8000'",
    "refuse": "addresses such as '127.0.0.1:8000'",
    "kill_replica": "names of actor systems",
    "pause_replica": "names of actor systems",
}


class Faults:
    """The possible and planned faults of a simulated run.

    Set each kind of fault to True, to a maximum number, or to a list of targets. Kinds that you do
    not set do not happen. Targets are usually refs or paths. But `external` takes functions or
    their names, `buggify` takes sites, `reset` and `refuse` take server addresses such as
    `"127.0.0.1:8000"`, and the replica faults take the names of systems.

    `crash`, `restart` and `duplicate` also take the names of stream agents. Each of them makes an
    agent handle an event again, as after a crash of its worker before the commit.

    If several replicas have a copy of an actor, `crash` and `restart` hit the copy in the oldest
    system, and `pause` hits all copies.

    The workers of a pool and temporary children crash only with their parent. A virtual actor does
    not stay down, because its next message starts it.

    A search spreads its faults over the whole test. A single run of `simulate` does not know how
    long the test is, so its faults tend to come early.

    Args:
        budget: The maximum number of faults in one run, at least 0. Planned faults do not count.
            With None, only the kinds that have their own maximum are limited.
        crash: An actor stops without clean-up and does not return.
        restart: An actor loses its memory and its messages, and starts again with the same ref.
        pause: An actor does nothing for some time.
        slow: The messages to an actor arrive after all other messages for some time.
        drop: A message is lost. An ask then ends with its timeout, or with `AskLost`.
        duplicate: A message arrives twice, and never three times. If the budget would allow a
            second copy, the verdict does not say that all schedules were tried.
        delay: A message, and those behind it, arrive late.
        reorder: A message arrives after the next message from the same sender.
        partition: An actor cannot send messages, cannot receive them, or both, for some time. Or
            two groups cannot reach each other, while others reach both.
        clock: An actor's clock jumps by 60 seconds, or runs too slow or too fast by 50 %. For other
            amounts, put `clock(...)` into the *plan*.
        mailbox_full: A sender gets `MailboxFull`; with True only from mailboxes that reject.
        external: A call that `sim.answer` stubs fails or times out. Or it runs, but times out
            nevertheless.
        buggify: `effactor.programs.buggify(site)` returns True.
        reset: A connection breaks while data is sent: none of it arrives, or half. Both ends get
            `ConnectionResetError`.
        refuse: An attempt to connect gets `ConnectionRefusedError`, although a server listens.
        kill_replica: A system with a `store` or an open `Durable` ends, as by
            `Simulation.kill_replica`. The last replica of a database is not killed.
        pause_replica: A system with a `store` or an open `Durable` does nothing until *lasting*
            seconds after its leases have ended. Both replica faults only hit a system that has
            actors or loaded runs.
        recoverable: A function of the `Situation` after a fault. It returns whether the system must
            survive the fault; other faults do not happen.
        plan: Planned faults, such as `crash(...)`. They always happen.
        heal: Actors that work again after the fault phase. The fault phase ends when the function
            of the scenario ends or is blocked, or after *heal_after*. Then no new faults happen,
            and goals are checked at the end of the run.
        heal_after: The maximum duration of the fault phase, in seconds of virtual time. Raise it if
            the scenario lasts longer, so that faults also hit its later part.
        lasting: Duration of pauses, delays, partitions and slowness, in seconds. Raise it above
            a lease or a timeout, to test what happens when that expires.

    Raises:
        ValueError: If a value is out of range, or no fault is possible.
    """

    def __init__(
        self,
        budget: int | None = 1,
        *,
        crash: Permission = False,
        restart: Permission = False,
        pause: Permission = False,
        slow: Permission = False,
        drop: Permission = False,
        duplicate: Permission = False,
        delay: Permission = False,
        reorder: Permission = False,
        partition: Permission = False,
        clock: Permission = False,
        mailbox_full: Permission = False,
        external: Permission = False,
        buggify: Permission = False,
        reset: Permission = False,
        refuse: Permission = False,
        kill_replica: Permission = False,
        pause_replica: Permission = False,
        recoverable: Recoverable | None = None,
        plan: Fault | Iterable[Fault] = (),
        heal: Iterable[Where] | None = None,
        heal_after: Duration = 100.0,
        lasting: Duration = DEFAULT_DURATION,
    ) -> None:
        """Check the arguments."""
        permissions: dict[Kind, Permission] = {
            "crash": crash,
            "restart": restart,
            "pause": pause,
            "slow": slow,
            "drop": drop,
            "duplicate": duplicate,
            "delay": delay,
            "reorder": reorder,
            "partition": partition,
            "clock": clock,
            "mailbox_full": mailbox_full,
            "external": external,
            "buggify": buggify,
            "reset": reset,
            "refuse": refuse,
            "kill_replica": kill_replica,
            "pause_replica": pause_replica,
        }
        if budget is not None:
            count("Faults", "budget", budget, 0, hint="; None means no limit")
        self.budget: int | None = budget
        # For each allowed fault kind, `_most` has the maximum number of faults, and `_actors` has
        # the allowed targets. None means no restriction.
        self._most: dict[Kind, int | None] = {}
        self._actors: dict[Kind, frozenset[str] | None] = {}
        for kind in KINDS:
            self._permit(kind, permissions[kind])
        expected = "a function of the Situation, such as minority_of(group)"
        check_callable("Faults", "recoverable", recoverable, expected, optional=True)
        self.recoverable: Recoverable | None = recoverable
        self.plan: tuple[Fault, ...] = _plan(plan)
        self.heal: tuple[str, ...] | None = None
        if heal is not None:
            if isinstance(heal, str) or not isinstance(heal, Iterable):  # pyright: ignore[reportUnnecessaryIsInstance]
                raise TypeError(f"Faults: heal must be a list of refs or paths, got {quoted(heal)}")
            self.heal = tuple(path_of("Faults: heal", actor) for actor in heal)
        self.heal_after: float = float(in_seconds("Faults", "heal_after", heal_after, above=True))
        self.lasting: float = float(in_seconds("Faults", "lasting", lasting, above=True))
        if not self.plan and not self._most:
            raise ValueError(
                "Faults: no fault is possible; set a kind, as in Faults(crash=True), or a plan"
            )
        if self._most and self.budget == 0:
            raise ValueError(
                f"Faults: a budget of 0 permits no {next(iter(self._most))}; use budget=1 or more"
            )

    def _permit(self, kind: Kind, permission: Permission) -> None:
        if permission is False:
            return
        where = f"Faults: {kind}"
        self._most[kind] = None
        self._actors[kind] = None
        if permission is True:
            return
        wrong = f"{where} must be True, an integer >= 1 or actors, got {quoted(permission)}"
        if isinstance(permission, int):
            if permission < 1:
                raise ValueError(wrong)
            self._most[kind] = permission
            return
        targets: Iterable[object]
        if isinstance(permission, str | ActorRef) or (
            callable(permission) and kind in _NON_ACTOR_TARGETS
        ):
            targets = (permission,)
        elif isinstance(permission, Iterable):  # pyright: ignore[reportUnnecessaryIsInstance]
            targets = permission
        else:
            raise TypeError(wrong)
        names = frozenset(_name_of(kind, where, target) for target in targets)
        if not names:
            raise ValueError(
                f"{where} must not be an empty list; leave it out, or list the targets"
            )
        self._actors[kind] = names

    def _permits(self, kind: Kind, target: str) -> bool:
        """Return whether a kind may hit an actor, function or site.

        Args:
            kind: The kind.
            target: A path or name.

        Returns:
            Whether the kind is enabled and *target* is among its allowed targets.
        """
        actors = self._actors.get(kind, ())
        return actors is None or target in actors

    def _without_choice(self) -> Faults | None:
        """Return a copy with only the planned faults and `heal`; None if there is neither."""
        if not self.plan and self.heal is None:
            return None
        only_planned = copy(self)
        only_planned.budget = 0
        only_planned._most = {}
        only_planned._actors = {}
        return only_planned

    def _in_words(self) -> str:
        """Describe the number of possible and planned faults.

        Returns:
            Text such as `at most 2 recoverable faults, 1 planned fault`.
        """
        parts: list[str] = []
        if self._most:
            recoverable = "" if self.recoverable is None else "recoverable "
            plural = "" if self.budget == 1 else "s"
            amount = "any number of" if self.budget is None else f"at most {self.budget}"
            parts.append(f"{amount} {recoverable}fault{plural}")
        if self.plan:
            plural = "" if len(self.plan) == 1 else "s"
            parts.append(f"{len(self.plan)} planned fault{plural}")
        if self.heal is not None:
            parts.append("healed in the end")
        return ", ".join(parts)

    def _hits(self, kind: str) -> tuple[str, ...]:
        """List the targets to which a kind is restricted, by path or name.

        Args:
            kind: The kind.

        Returns:
            The targets in order; empty if all are possible.
        """
        planned = {fault.target for fault in self.plan if fault.kind == kind}
        targets_by_kind = {str(name): targets for name, targets in self._actors.items()}
        permitted = targets_by_kind.get(kind, frozenset())
        # Return `()`, meaning any actor, if the kind is unrestricted or a network partition is
        # planned. A partition affects more actors than its `target`, which only triggers it.
        if permitted is None or (kind == "partition" and planned):
            return ()
        return tuple(sorted(permitted | planned))

    @override
    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Faults):
            return NotImplemented
        return vars(self) == vars(other)

    @override
    def __hash__(self) -> int:
        return hash((self.budget, frozenset(self._most.items()), self.plan, self.heal))

    @override
    def __repr__(self) -> str:
        parts = [f"budget={self.budget}"]
        for kind, most in self._most.items():
            actors = self._actors[kind]
            if actors is not None:
                parts.append(f"{kind}={tuple(sorted(actors))!r}")
            elif most is not None:
                parts.append(f"{kind}={most!r}")
            else:
                parts.append(f"{kind}=True")
        if self.recoverable is not None:
            name = getattr(self.recoverable, "__qualname__", self.recoverable)
            parts.append(f"recoverable={name}")
        parameters = signature(Faults).parameters
        for option in ("plan", "heal", "heal_after", "lasting"):
            value = getattr(self, option)
            if value != parameters[option].default:
                parts.append(f"{option}={value!r}")
        return f"Faults({', '.join(parts)})"


def _name_of(kind: Kind, where: str, target: object) -> str:
    if kind not in _NON_ACTOR_TARGETS:
        return path_of(where, target)
    name = getattr(target, "__qualname__", target)
    if not isinstance(name, str) or not name:
        what = _NON_ACTOR_TARGETS[kind]
        raise TypeError(f"{where} must list {what}, got {quoted(target)}")
    return name


def _plan(plan: Fault | Iterable[Fault]) -> tuple[Fault, ...]:
    faults = (plan,) if isinstance(plan, Fault) else tuple(plan)
    expected = "a list of faults, as in plan=(crash('/payment', before_event=3),)"
    for fault in faults:
        check_type("Faults", "plan", fault, Fault, expected)
    return faults


@dataclass(frozen=True, slots=True)
class Situation:
    """The situation after a possible fault.

    Attributes:
        kind: The fault's kind.
        target: Path of the affected actor; for a partition, one of them; for a replica, its name.
        lasting: The duration in seconds; None for no end.
        down: Paths of actors that would not work: crashed, paused or partitioned. Also the names
            of the replicas that would be killed or paused.
        forgetful: Paths of actors that would have lost their memory at least once.
        taken: The number of earlier faults.
    """

    kind: Kind
    target: str
    lasting: float | None
    down: frozenset[str]
    forgetful: frozenset[str]
    taken: int


Recoverable: TypeAlias = Callable[[Situation], bool]  # noqa: UP040


# The predicate is a dataclass and not a closure, so that `Faults` with equal rules are equal.
@dataclass(frozen=True, slots=True, repr=False)
class _MinorityOf:
    members: frozenset[str]

    def __call__(self, situation: Situation) -> bool:
        return 2 * len(self.members & situation.down) < len(self.members)

    @override
    def __repr__(self) -> str:
        return f"minority_of({sorted(self.members)})"


def minority_of(group: Iterable[Where]) -> Recoverable:
    """Allow only faults after which more than half of a group still works.

    Args:
        group: Refs or paths.

    Returns:
        A predicate for `Faults(recoverable=...)`.
    """
    return _MinorityOf(_paths("minority_of", group))


def _paths(where: str, group: Iterable[Where]) -> frozenset[str]:
    if isinstance(group, str) or not isinstance(group, Iterable):  # pyright: ignore[reportUnnecessaryIsInstance]
        raise TypeError(f"{where}: group must be a list of refs or paths, got {quoted(group)}")
    paths = frozenset(path_of(where, member) for member in group)
    if not paths:
        raise ValueError(f"{where}: group must not be empty")
    return paths
