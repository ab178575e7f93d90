"""A token of an earlier version of a program finds the same events, or says that it has not."""

from collections.abc import Callable
from functools import cache
from typing import Any

import pytest
from faults.programs import Account, Add, Get, Set

from effactor import Actor, ActorRef, Do, free_ask, free_log, free_tell, program
from effactor.errors import BadToken, NonDeterminism, Violation
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay


def buys(edit: str, account: ActorRef[Any], journal: ActorRef[Any], *, by_tell: bool) -> Any:
    """Make the program of somebody who buys one thing."""

    @program
    def buys() -> Do[None, Any]:
        if edit == "a log":
            yield from free_log("info", "buys")
        if edit == "a message before":
            yield from free_ask(journal, Add(1))
        if by_tell:
            yield from free_tell(account, Add(1))
            return
        value = yield from free_ask(account, Get())
        if edit == "a message between":
            yield from free_ask(journal, Add(1))
        yield from free_ask(account, Set(value + 1))

    return buys()


def shop(edit: str = "", *, by_tell: bool = False) -> Callable[[Simulation], None]:
    """Let two buy something.

    Args:
        edit: What somebody has changed since the token was created.
        by_tell: Whether they do so by one message: then only a fault makes it fail.
    """

    def scenario(sim: Simulation) -> None:
        journal = sim.spawn(Account, "journal")
        if edit == "an actor before":
            sim.run(free_ask(sim.spawn(Account, "other"), Get()))
        account = sim.spawn(Account, "savings" if edit == "an actor renamed" else "account")
        if edit == "the same program before":
            sim.run(buys(edit, account, journal, by_tell=by_tell))
            sim.run(free_ask(account, Set(0)))
        buyers = [buys(edit, account, journal, by_tell=by_tell) for _ in range(2)]
        if edit == "a program beside":
            buyers.append(free_ask(journal, Add(1)))
        if edit == "a program renamed":
            buyers = [buyer.named("purchase") for buyer in buyers]
        sim.run_all(buyers)
        sim.settle()
        if sim.actor(account).value != 2:
            raise Violation("goal", "both have bought", 0)

    return scenario


EDITS = (
    "an actor before",
    "an actor renamed",
    "the same program before",
    "a program beside",
    "a program renamed",
    "a message before",
    "a message between",
    "a log",
)


def token_of(scenario: Any, **conditions: Any) -> str:
    failure = explore(scenario, **conditions).failure
    assert failure is not None
    assert isinstance(failure.error, Violation)
    return failure.token


@cache
def token_with(kind: str) -> str:
    """Find a failure of the unchanged shop that needs a kind of fault, or none."""
    permitted: dict[str, Any] = {kind: True}
    faults = Faults(**permitted) if kind else None
    return token_of(shop(by_tell=bool(kind)), faults=faults)


@pytest.mark.search
@pytest.mark.parametrize("kind", ["", "drop", "duplicate", "restart"])
def test_guided_replay_counts_what_happened_to_an_actor_that_was_renamed(kind: str) -> None:
    changed = shop("an actor renamed", by_tell=bool(kind))
    run = replay(changed, token_with(kind), mode="guided")
    assert run.error is None
    assert run.misaligned == 1


@pytest.mark.search
def test_guided_replay_makes_one_run_after_the_strict_one() -> None:
    runs: list[Simulation] = []

    def changed(sim: Simulation) -> None:
        runs.append(sim)
        shop("a program renamed")(sim)

    replay(changed, token_with(""), mode="guided")
    assert len(runs) == 2


@pytest.mark.search
@pytest.mark.parametrize("edit", ["an actor before", "a program beside", "a log"])
@pytest.mark.parametrize("kind", ["", "drop", "duplicate", "restart"])
def test_guided_replay_finds_the_failure_after(edit: str, kind: str) -> None:
    token = token_with(kind)
    changed = shop(edit, by_tell=bool(kind))
    run = replay(changed, token, mode="guided")
    assert isinstance(run.error, Violation)
    assert run.misaligned == 0
    assert isinstance(replay(changed, run.token).error, Violation), "it has a token of its own"


@pytest.mark.search
@pytest.mark.parametrize("edit", EDITS)
def test_strict_replay_knows_a_changed_program(edit: str) -> None:
    error = replay(shop(edit), token_with("")).error
    if edit in {"a log", "a program beside", "a message between"}:
        assert isinstance(error, Violation), "the same events lead to the failure"
    else:
        assert isinstance(error, NonDeterminism)
        assert "the program has changed since the token was created" in str(error)
        assert 'mode="guided"' in str(error)


@pytest.mark.search
def test_a_change_that_moves_no_choice_is_known_as_well() -> None:
    def version(*, greets: bool) -> Any:
        def scenario(sim: Simulation) -> None:
            if greets:  # alone, so that there is nothing to choose
                sim.run(free_ask(sim.spawn(Account, "greeter"), Get()))
            shop()(sim)

        return scenario

    token = token_of(version(greets=False))
    assert isinstance(replay(version(greets=False), token).error, Violation)
    error = replay(version(greets=True), token).error
    assert isinstance(error, NonDeterminism)
    assert "different events before it" in error.found


@pytest.mark.search
def test_what_comes_after_the_last_deviation_may_change() -> None:
    def mended(sim: Simulation) -> None:
        with pytest.raises(Violation):
            shop()(sim)
        sim.run(free_ask(sim.spawn(Account, "other"), Get()))

    mended.__name__ = "scenario"
    assert replay(mended, token_with("")).error is None


@pytest.mark.search
def test_a_scenario_that_changes_by_itself_is_not_called_a_changed_program() -> None:
    runs: list[int] = []

    def scenario(sim: Simulation) -> None:
        runs.append(1)
        for number in range(len(runs) if len(runs) > 1 and runs[0] == 0 else 0):
            sim.run(free_ask(sim.spawn(Account, f"kept{number}"), Get()))
        shop()(sim)

    token = token_of(scenario)
    runs[:] = [0]
    error = replay(scenario, token).error
    assert isinstance(error, NonDeterminism)
    assert "two runs of one schedule differ" in str(error)


@pytest.mark.search
def test_a_program_without_the_race_is_not_taken_for_one_with_it() -> None:
    def in_turn(sim: Simulation) -> None:
        journal, account = sim.spawn(Account, "journal"), sim.spawn(Account, "account")
        for _ in range(2):
            sim.run(buys("", account, journal, by_tell=False))

    run = replay(in_turn, token_with(""), mode="guided")
    assert run.error is None
    assert run.misaligned == 1


@pytest.mark.search
def test_strict_replay_knows_that_effects_were_added_before_a_fault() -> None:
    class Clerk(Actor[Any]):
        def __init__(self, account: ActorRef[Any], logs: int) -> None:
            self.account = account
            self.logs = logs

        def on_receive(self, message: Any) -> Any:
            return self.moves()

        @program
        def moves(self) -> Do[None, Any]:
            for _ in range(self.logs):
                yield from free_log("info", "moves")
            yield from free_tell(self.account, Add(-1))
            yield from free_tell(self.account, Add(1))

    def version(logs: int) -> Any:
        def scenario(sim: Simulation) -> None:
            account = sim.spawn(Account, "account")
            clerk = sim.spawn(lambda: Clerk(account, logs), "clerk")
            sim.run(free_tell(clerk, "move"))
            sim.settle()
            if sim.actor(account).value != 0:
                raise Violation("goal", "nothing is lost", 0)

        return scenario

    token = token_of(version(0), faults=Faults(crash="/clerk"))
    assert isinstance(replay(version(0), token).error, Violation)
    assert isinstance(replay(version(2), token).error, NonDeterminism)


@pytest.mark.search
def test_a_renamed_scenario_needs_guided_replay() -> None:
    def renamed(sim: Simulation) -> None:
        shop()(sim)

    token = token_with("")
    with pytest.raises(BadToken, match=r'if the scenario was renamed, replay with mode="guided"'):
        replay(renamed, token)
    assert isinstance(replay(renamed, token, mode="guided").error, Violation)
