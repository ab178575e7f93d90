"""A deadlock says who waits for whom, who holds what, and shows the circle first."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

from effactor import (
    Actor,
    ActorRef,
    Do,
    MemoryMailbox,
    Message,
    Program,
    free_ask,
    free_sleep,
    free_tell,
    gather,
    handler,
    program,
    pure,
)
from effactor.coordination import Deferred, Queue, Semaphore
from effactor.errors import AskFailed, Deadlock
from effactor.interpreters import Simulation, explore, simulate


@dataclass(frozen=True)
class Go(Message[int]):
    """Begin."""


def stuck(scenario: Callable[[Simulation], Any]) -> Deadlock:
    error = simulate(scenario).error
    assert isinstance(error, Deadlock), error
    return error


@program
def after(first: Semaphore, then: Program[Any, Any]) -> Do[Any, Any]:
    """Hold a permit, let others take theirs, and resume."""
    return (yield from first.with_permit(free_sleep(1.0).then(then)))


def lock(name: str) -> Semaphore:
    return Semaphore(1, name=name)


def test_two_programs_that_want_what_the_other_holds() -> None:
    a, b = lock("a"), lock("b")

    def scenario(sim: Simulation) -> None:
        one = after(a, b.with_permit(pure(1))).named("one")
        two = after(b, a.with_permit(pure(1))).named("two")
        sim.run_all([one, two])

    error = stuck(scenario)
    assert error.cycle
    assert error.holding
    assert error.waiting == (
        "/sim/one#1 waits for 1 permit of semaphore 'b' (held by /sim/two#1)",
        "/sim/two#1 waits for 1 permit of semaphore 'a' (held by /sim/one#1)",
    )
    assert "in the same order" in str(error)


class Teller(Actor[Go]):
    """Needs the lock for its answer."""

    def __init__(self, needed: Semaphore) -> None:
        super().__init__()
        self.needed = needed

    @handler
    @program
    def go(self, message: Go) -> Do[int]:
        return (yield from self.needed.with_permit(pure(1)))


def test_asks_permits_and_jobs_can_be_one_circle() -> None:
    """`asks` holds the lock, the teller wants it, the job waits for the teller."""
    needed, jobs = lock("needed"), Queue[int](name="jobs")

    def scenario(sim: Simulation) -> None:
        teller = sim.spawn(lambda: Teller(needed), "teller")
        work = jobs.process(lambda _: free_sleep(2.0).then(free_ask(teller, Go())))
        waits = after(needed, jobs.join()).named("waits")
        idle = free_sleep(3.0).then(needed.with_permit(pure(0))).named("idle")
        sim.run_all([idle, jobs.put(1).then(work).named("works"), waits])

    error = stuck(scenario)
    assert error.cycle
    assert sorted(error.waiting[:3]) == [
        "/sim/teller waits for 1 permit of semaphore 'needed' (held by /sim/waits#1)",
        "/sim/waits#1 waits for the end of 1 job of queue 'jobs' (held by /sim/works#1)",
        "/sim/works#1 waits for /sim/teller (Go)",
    ]
    # It is no part of the circle, and comes after it.
    assert error.waiting[3:] == (
        "/sim/idle#1 waits for 1 permit of semaphore 'needed' (held by /sim/waits#1)",
    )


def test_branches_of_one_program_can_wait_for_each_other() -> None:
    a, b = lock("a"), lock("b")

    def scenario(sim: Simulation) -> None:
        sim.run(gather([after(a, b.with_permit(pure(1))), after(b, a.with_permit(pure(1)))]))

    error = stuck(scenario)
    assert error.cycle
    one, two = "/sim/gather#1 (gather, 1 of 2)", "/sim/gather#1 (gather, 2 of 2)"
    assert error.waiting == (
        f"{one} waits for 1 permit of semaphore 'b' (held by {two})",
        f"{two} waits for 1 permit of semaphore 'a' (held by {one})",
    )


def test_a_program_can_wait_for_a_fork_that_wants_what_it_holds() -> None:
    held = lock("held")

    @program
    def forks() -> Do[int]:
        fiber = yield from held.with_permit(pure(1)).named("inner").fork()
        yield from free_sleep(1.0)
        return (yield from fiber.join())

    def scenario(sim: Simulation) -> None:
        sim.run(held.with_permit(forks()).named("outer"))

    error = stuck(scenario)
    assert error.cycle
    assert len(error.waiting) == 2
    assert "semaphore 'held' (held by /sim/outer#1)" in str(error)


def test_who_waits_without_a_circle_learns_who_holds_it() -> None:
    held, word = lock("held"), Deferred[int](name="word")

    def scenario(sim: Simulation) -> None:
        sim.run_all([after(held, word.get()).named("owner"), after(held, pure(1)).named("next")])

    error = stuck(scenario)
    assert not error.cycle
    assert error.waiting == (
        "/sim/owner#1 waits for the value of deferred 'word'",
        "/sim/next#1 waits for 1 permit of semaphore 'held' (held by /sim/owner#1)",
    )
    assert str(error).endswith("no pending event can end the wait")


def test_a_permit_that_was_given_back_is_held_by_nobody() -> None:
    held, word = lock("held"), Deferred[int](name="word")

    def scenario(sim: Simulation) -> None:
        sim.run(held.with_permit(pure(1)).then(word.get()).named("late"))

    assert stuck(scenario).waiting == ("/sim/late#1 waits for the value of deferred 'word'",)


class Filler(Actor[Go]):
    """Tells itself more than its mailbox takes, in a branch of a program."""

    @handler
    def go(self, message: Go) -> Program[Any]:
        me = self.context.self_ref
        return gather([free_tell(me, message), free_tell(me, message)])


def test_who_waits_for_room_in_mailboxes_is_told_of_these() -> None:
    def scenario(sim: Simulation) -> None:
        sim.run(free_ask(sim.spawn(Filler, "me", mailbox=MemoryMailbox(1)), Go()))

    error = stuck(scenario)
    assert "/sim/me (room in its mailbox)" in error.waiting[0]
    assert "increase the capacity of the full mailboxes" in str(error)


class Peer(Actor[Go]):
    """Asks the other; what becomes of that, it may tell itself."""

    def __init__(self, other: Callable[[], ActorRef[Go]], *, forgives: bool) -> None:
        super().__init__()
        self.forgives = forgives
        self.other = other

    @handler
    async def go(self, message: Go) -> int:
        try:
            return await self.other().ask(message)
        except AskFailed, Deadlock:
            if self.forgives:
                return 0
            raise


def peers(sim: Simulation, *, forgives: bool = False) -> list[ActorRef[Go]]:
    a: ActorRef[Go] = sim.spawn(lambda: Peer(lambda: b, forgives=forgives), "a")
    b: ActorRef[Go] = sim.spawn(lambda: Peer(lambda: a, forgives=forgives), "b")
    return [a, b]


def test_a_circle_of_actors_that_were_told_fails_the_run_though_nobody_hears_of_it() -> None:
    def scenario(sim: Simulation) -> None:
        sim.run_all([free_tell(peer, Go()) for peer in peers(sim)])

    error = stuck(scenario)
    assert error.cycle
    assert sorted(error.waiting) == ["/sim/a waits for /sim/b (Go)", "/sim/b waits for /sim/a (Go)"]


@pytest.mark.search
def test_who_is_told_of_a_deadlock_may_deal_with_it() -> None:
    def forgiven(sim: Simulation) -> None:
        sim.run_all([free_tell(peer, Go()) for peer in peers(sim, forgives=True)])

    def heard(sim: Simulation) -> None:
        me: ActorRef[Go] = sim.spawn(lambda: Peer(lambda: me, forgives=False), "me")
        with pytest.raises(Deadlock, match="waits for"):
            sim.run(free_ask(me, Go()))

    assert explore(forgiven, strategy="exhaustive").exhausted  # they do not fail in turn for ever
    assert explore(heard, strategy="exhaustive").ok


@pytest.mark.search
def test_who_hears_of_a_circle_of_two_may_leave_the_other_to_fail_unheard() -> None:
    """Live, `a` gets the `Deadlock`, and `b` fails when nobody waits for it any more."""

    def scenario(sim: Simulation) -> None:
        with pytest.raises(Deadlock, match="waits for"):
            sim.run(free_ask(peers(sim)[0], Go()))

    failure = explore(scenario, strategy="exhaustive").failure
    assert failure is not None
    assert isinstance(failure.error, Deadlock)
    assert len(failure.deviations) == 1
