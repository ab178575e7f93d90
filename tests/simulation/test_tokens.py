"""A token holds what deviates, replays strictly or guided, and says when it no longer fits."""

import asyncio
import base64
import math
import re
import sys
import zlib
from collections.abc import Callable
from contextlib import suppress
from typing import Any, cast, get_args

import pytest
from faults.programs import Account, Add, Get, Set, moving
from hypothesis import given
from hypothesis import strategies as st

from effactor import Actor, ActorRef, Do, free_ask, free_tell, program
from effactor.errors import BadToken, EffactorError, NonDeterminism, Violation
from effactor.faults import Faults, crash
from effactor.faults._fault import RECORDED_KINDS
from effactor.interpreters import Simulation, explore, replay, simulate
from effactor_interpreters.simulation.choices.conditions import DEFAULT_CONDITIONS, Conditions
from effactor_interpreters.simulation.choices.script import (
    Deviation,
    FaultPlace,
    RecordedFault,
    Script,
)
from effactor_interpreters.simulation.choices.token import PREFIX, Recording, decode
from effactor_interpreters.simulation.faults import injection


@program
def increments(account: ActorRef[Any]) -> Do[None, Any]:
    value = yield from free_ask(account, Get())
    yield from free_ask(account, Set(value + 1))


def counter(*, looks_first: bool = False) -> Callable[[Simulation], None]:
    """Lose an update; in a later version of the program somebody looks before."""

    def scenario(sim: Simulation) -> None:
        if looks_first:
            other = sim.spawn(Account, "other")
            sim.run_all([free_ask(other, Get()), free_ask(other, Get())])
        account = sim.spawn(Account, "account")
        sim.run_all([increments(account), increments(account)])
        if sim.actor(account).value != 2:
            raise Violation("goal", "no update is lost", 0)  # pytest's own text has addresses

    return scenario


def failure_of(scenario: Any, **conditions: Any) -> Any:
    failure = explore(scenario, **conditions).failure
    assert failure is not None
    return failure


def test_what_is_written_can_be_read() -> None:
    script = Script(
        (Deviation(0, 1, 2, 3, 0), Deviation(7, 300, 2**48 - 1, 0, 9)),
        (
            RecordedFault("drop", "/a", "step", 12, 3, 0xABCDEF0123, "", -1),
            RecordedFault("partition", "/ü", "step", 1, 0, 0, "/ü | *", 10**10),
            RecordedFault("external", "charge", "call", 2, detail="maybe"),
            RecordedFault("crash", "/a/b", "after effect", 400),
            RecordedFault("heal", "", "time", 5 * 10**9, detail="/a /b"),
        ),
    )
    for delivery in ("local", "network"):
        recording = Recording(
            "shop", 2**70, Conditions(delivery, order="asyncio", max_delay=0.1), script, 0xABCD
        )
        assert decode(recording.encode(), "shop") == recording


def test_a_stored_token_is_read() -> None:
    stored = "ef6:A2QBMUyiAAAHAACmRQ"
    assert decode(stored, "shop") == Recording("shop", 7, Conditions("network", order="asyncio"))


@pytest.mark.campaign
def test_a_token_grows_with_its_deviations_and_not_with_the_run() -> None:
    lengths: list[int] = []
    for number in (5, 50):

        @program
        def looks(account: ActorRef[Any], number: int = number) -> Do[None, Any]:
            for _ in range(number):
                yield from free_ask(account, Get())

        def scenario(sim: Simulation, looks: Any = looks) -> None:
            account = sim.spawn(Account, "account")
            sim.run_all([looks(account), looks(account)])
            sim.run_all([increments(account), increments(account)])
            assert sim.actor(account).value == 2

        lengths.append(len(failure_of(scenario).token))
    assert max(lengths) < 44
    assert abs(lengths[0] - lengths[1]) <= 3


@pytest.mark.search
def test_every_damage_is_noticed() -> None:
    token = failure_of(counter()).token
    scenario = counter()
    for place in range(4, len(token) - 1):  # the last letter has bits that mean nothing
        other = "A" if token[place] != "A" else "B"
        damaged = token[:place] + other + token[place + 1 :]
        with pytest.raises(BadToken):
            decode(damaged, "scenario")
    assert replay(scenario, token).error is not None


def token_of(content: bytes) -> str:
    """Write a token that is not damaged, whatever it holds."""
    checked = content + zlib.crc32(content).to_bytes(4, "big")[:2]
    return PREFIX + base64.urlsafe_b64encode(checked).decode().rstrip("=")


@pytest.mark.parametrize(
    "content",
    [
        b"",
        bytes(5) + b"\xff" * 2_500 + b"\1\0\0",  # a seed of 5,000 digits
        bytes(6) + b"\xff" * 150 + b"\1",  # as many deviations
        bytes(7) + b"\1\x63",  # a fault of a kind that does not exist
    ],
)
def test_what_no_run_can_have_done_is_no_token(content: bytes) -> None:
    with pytest.raises(BadToken, match="it is damaged"):
        decode(token_of(content), None)


@given(st.binary())
def test_nonsense_is_no_token(content: bytes) -> None:
    with suppress(BadToken):
        decode(token_of(content), None)


NUMBERS = st.integers(0, 5) | st.sampled_from((10**9, 10**18, 2**64, 2**1000))
PATHS = ("/account", "/scenario", "/faults", "/increments#1", "*", "", "/ü")
DETAILS = (*PATHS, "/account | *", "60.0 0.5", "1e308 0", "0 nan", "0 -1", "0 -0.9999999999999999")
STRANGE_FAULTS = st.builds(
    RecordedFault,
    st.sampled_from(RECORDED_KINDS),
    st.sampled_from(PATHS),
    st.sampled_from(get_args(FaultPlace)),
    at=NUMBERS,
    events=NUMBERS,
    detail=st.sampled_from(DETAILS),
    lasting=NUMBERS,
)


@pytest.mark.search
@given(st.lists(STRANGE_FAULTS, max_size=3), st.sampled_from((math.inf, 0)))
def test_strange_faults_break_no_simulation(faults: list[RecordedFault], max_delay: float) -> None:
    script = Script((), tuple(faults))
    token = Recording("scenario", 0, Conditions(max_delay=max_delay), script).encode()
    for mode in ("strict", "guided"):
        with suppress(BadToken):
            error = replay(counter(), token, mode=mode).error
            assert isinstance(error, EffactorError | None)


@pytest.mark.search
def test_a_token_with_more_faults_than_can_be_replayed_is_refused() -> None:
    pauses = [RecordedFault("pause", f"/{n}", "step", 0) for n in range(1_001)]
    for faults in (pauses[:-1], [RecordedFault("drop", "/a", "step", n) for n in range(5_000)]):
        script = Script((), tuple(faults))
        assert decode(Recording("", 0, DEFAULT_CONDITIONS, script).encode(), None).script == script
    timers = [RecordedFault("drop", "/a", "time", n) for n in range(1_001)]
    for faults in (pauses, timers):
        with pytest.raises(BadToken, match="it has more than 1,000 faults"):
            decode(Recording("", 0, DEFAULT_CONDITIONS, Script((), tuple(faults))).encode(), None)


def test_a_guided_replay_recognises_messages_once_however_many_were_lost(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    looked: list[Any] = []

    def look(event: Any) -> int:
        looked.append(event)
        return 1

    monkeypatch.setattr(injection, "identity", look)
    counts: list[int] = []
    for lost in (60, 600):
        drops = tuple(RecordedFault("drop", "/account", "step", 0, 0, 2) for _ in range(lost))
        token = Recording("scenario", 0, DEFAULT_CONDITIONS, Script((), drops)).encode()
        assert replay(counter(), token, mode="guided").misaligned == lost
        counts.append(len(looked))
        looked.clear()
    assert counts[0] == counts[1] > 0


@pytest.mark.search
def test_guided_replay_finds_the_same_events_in_a_changed_program() -> None:
    token = failure_of(counter()).token
    changed = counter(looks_first=True)
    strict = replay(changed, token)
    assert isinstance(strict.error, NonDeterminism)
    assert re.search(r"got .*(received|began)", str(strict.error))
    guided = replay(changed, token, mode="guided")
    assert isinstance(guided.error, Violation)
    assert guided.misaligned == 0


@pytest.mark.search
def test_guided_replay_finds_the_same_faults_in_a_changed_program() -> None:
    class Till(Actor[Any]):
        def __init__(self, *accounts: ActorRef[Any]) -> None:
            self.accounts = accounts

        def on_receive(self, message: Any) -> Any:
            a, b = self.accounts
            return free_tell(a, Add(-5)).then(free_tell(b, Add(5)))

    def changed(sim: Simulation) -> None:
        warmed = sim.spawn(Account, "warm")
        sim.run(free_ask(warmed, Get()))
        moving(Till)(sim)

    changed.__name__ = "scenario"
    token = failure_of(moving(Till), faults=Faults(crash="/teller")).token
    again = replay(changed, token, mode="guided")
    assert "no money is lost" in str(again.error)
    assert again.misaligned == 0


@pytest.mark.search
def test_guided_replay_says_what_is_not_there_any_more() -> None:
    token = failure_of(counter()).token

    def scenario(sim: Simulation) -> None:
        sim.run(free_ask(sim.spawn(Account, "elsewhere"), Get()))

    run = replay(scenario, token, mode="guided")
    assert run.error is None
    assert run.misaligned == 1


@pytest.mark.search
def test_strict_replay_refuses_a_fault_that_has_no_place_any_more() -> None:
    faults = Faults(restart=True)
    token = failure_of(counter(), faults=faults, strategy="deviations").token

    def scenario(sim: Simulation) -> None:
        sim.run(free_ask(sim.spawn(Account, "elsewhere"), Get()))

    error = replay(scenario, token).error
    assert isinstance(error, NonDeterminism)


@pytest.mark.search
def test_a_planned_fault_is_in_the_token_and_is_not_shrunk_away() -> None:
    def scenario(sim: Simulation) -> None:
        counter()(sim)

    plan = crash("/nobody", at=3.0)
    failure = failure_of(scenario, faults=Faults(0, plan=plan), max_delay=0)
    faults = decode(failure.token, "scenario").script.faults
    assert [(fault.kind, fault.target, fault.at) for fault in faults] == [
        ("crash", "/nobody", 3 * 10**9)
    ]
    assert repr(replay(scenario, failure.token).error) == repr(failure.error)


@pytest.mark.search
@pytest.mark.parametrize("max_delay", [math.inf, 0])
def test_a_run_is_its_token(max_delay: float) -> None:
    kinds = ("crash", "restart", "pause", "drop", "duplicate", "delay", "reorder")
    permitted: dict[str, Any] = dict.fromkeys(kinds, True)
    for seed in range(40):
        scenario = counter()
        run = simulate(scenario, seed, max_delay=max_delay, faults=Faults(5, **permitted))
        again = replay(scenario, run.token)
        assert again.digest == run.digest
        assert again.token == run.token
        assert again.misaligned == 0


@pytest.mark.search
@pytest.mark.parametrize("kind", ["crash", "drop", "restart"])
def test_a_shrunk_fault_is_replayed_where_it_happened(kind: str) -> None:
    def scenario(sim: Simulation) -> None:
        account = sim.spawn(Account, "account")
        adding = [free_ask(account, Add(1)).attempt() for _ in range(2)]
        first, second = (type(answer).__name__ for answer in sim.run_all(adding))
        if (first, second) == ("Success", "Failure"):
            raise Violation("goal", "the second is added too", 0)

    permitted: dict[str, Any] = {kind: True}
    for seed in range(8):
        failure = failure_of(scenario, schedules=300, seed=seed, faults=Faults(**permitted))
        assert not hasattr(failure.error, "__notes__"), "it is as deterministic as can be"
        assert repr(replay(scenario, failure.token).error) == repr(failure.error)


class Relay(Actor[Any]):
    """Asks on, by a program."""

    def __init__(self, account: ActorRef[Any]) -> None:
        self.account = account

    def on_receive(self, message: Any) -> Any:
        return free_ask(self.account, message, timeout=3)


class Slow(Actor[Any]):
    """Counts what comes, in a coroutine, and takes its time."""

    def __init__(self) -> None:
        self.value = 0

    async def on_receive(self, message: Any) -> Any:
        await asyncio.sleep(1)
        self.value += 1
        return self.value


MADE_ELSEWHERE = {
    "def": (
        "ef6:AGQBMMjY2WAGAwACADhgABUA5pUQABUA_gECAJUQABUADmSThuABSQABAGSThuABSZUWSaABDQC7Sw",
        "04556a81769d563b",
    ),
    "program": (
        "ef6:AGQBMMjYiMEYAwABAJUQABUADpUQABUA_gABAJUQABUA_pUT5KABDQABADhgABUA5pUT5KABDQBsug",
        "856b15a6b211104a",
    ),
    "async def": (
        "ef6:AGQBMMjYAVQAAwECADhgABUA5pUWSaABowABAJUQABUADpUWSaABowEBBpUWSaABDWSThuAEDABPOA",
        "e75aa925fe76d81a",
    ),
}
"""Made by CPython 3.11. What changes them makes kept tokens worthless: that needs a new format."""


@pytest.mark.parametrize("handler", MADE_ELSEWHERE)
def test_a_token_of_another_python_gives_the_same_digest(handler: str) -> None:
    def scenario(sim: Simulation) -> int:
        account = sim.spawn(Slow if handler == "async def" else Account, "account")
        asked = account if handler != "program" else sim.spawn(lambda: Relay(account), "relay")
        sim.run_all([increments(asked), increments(asked), free_ask(asked, Add(5)).attempt()])
        return int(sim.actor(account).value)

    token, digest = MADE_ELSEWHERE[handler]
    run = replay(scenario, token)
    assert run.error is None
    assert run.token == token
    assert run.digest == digest


@pytest.mark.parametrize("kind", RECORDED_KINDS)
def test_no_text_in_a_token_is_imported_or_evaluated(kind: Any) -> None:
    # Each text would import the module `this`: as a name, as an expression, or as a pickle.
    for text in "this", "this.s", "this:s", "__import__('this')", "cthis\ns\n.":
        for target, place in (text, "call"), (text, "step"), ("/account", "step"):
            fault = RecordedFault(kind, target, cast("FaultPlace", place), 1, detail=text)
            token = Recording("scenario", 0, Conditions(), Script((), (fault,))).encode()
            with suppress(EffactorError):
                run = replay(counter(), token, mode="guided")
                assert run.ok or isinstance(run.error, EffactorError)
    assert "this" not in sys.modules
