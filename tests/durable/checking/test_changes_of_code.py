"""Which changes a waiting run survives, and what a stuck run does."""

import asyncio
import re
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, make_dataclass
from functools import partial
from typing import Any, override

import pytest
from lives import DAY, SUSPENDED, Book, Note, as_main, life, outsider, process, simulated, slow

from effactor import (
    ActorRef,
    ActorSystem,
    Do,
    Effect,
    Program,
    SendOptions,
    Succeeded,
    fail,
    free_ask,
    free_call,
    free_log,
    free_sleep,
    free_uuid,
    free_wait_for_signal,
    gather,
    perform,
    program,
    pure,
    race,
    traverse,
    virtual,
    zip_,
)
from effactor.coordination import Deferred
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck
from effactor.interpreters import dry_run
from effactor.programs import Again, free_patched, never, step_key
from effactor.schedules import exponential, recurs, spaced
from effactor.streams import stream_of
from effactor.topics import free_publish, topic
from effactor_interpreters.fibers.outcomes import FUEL


def call(number: int) -> Program[str]:
    return free_call(str, number)


def late(number: int, seconds: float) -> Program[Any]:
    return free_call(slow, str(number), seconds).timeout(5).attempt()


NEWS = topic("news", str)
ONE = call(1)
TWO = gather([late(2, 1), late(3, 9)])
REST = free_sleep(DAY)


def version(one: Any = ONE, two: Any = TWO, rest: Any = REST) -> Any:
    return one.then(two).then(rest).then(pure("done"))


def note(**options: Any) -> Program[Any, Any]:
    return free_ask(virtual(Book, "b"), Note("a"), options=SendOptions(**options))


def sending_email(*fields: Any) -> Program[bool]:
    return free_call(bool, make_dataclass("Email", ["to", *fields])("ada"))


def fails(_: object) -> Program[Any]:
    raise KeyError("setting")


@program
def leg(name: str) -> Do[str]:
    return name + (yield from call(1))


@program
def helper(seconds: float) -> Do[str]:
    return (yield from free_call(slow, "a", seconds=seconds))


@program
def saga(setting: str) -> Do[None, Any]:
    try:
        yield from free_sleep({"days": DAY}[setting])
    except KeyError:
        yield from free_call(slow, "refund", 0)
        raise


def with_uuid(*before: Program[Any]) -> Program[Any]:
    drawn: Program[Any] = free_uuid().bind(lambda uuid: free_call(str, uuid))
    for earlier in before:
        drawn = earlier.then(drawn)
    return drawn


def forked(first: Program[Any], second: Program[Any]) -> Program[Any, Any]:
    return first.fork().bind(
        lambda one: second.fork().bind(lambda two: one.join().then(two.join()))
    )


def expired(seconds: float) -> Program[Any]:
    return free_wait_for_signal("never").timeout(seconds).attempt().then(call(0))


REFUSED = free_call(int, "x").refine(ValueError)
SLOW = free_call(slow, "a", 1)
IN_FLIGHT = free_call(slow, "a", DAY)
PAIR = [call(1), call(2)]
CALLS = stream_of([1, 2]).traverse(call)

CONTINUES: dict[str, tuple[Any, Any]] = {
    "log and timeout": (ONE, free_log("info", "x").then(ONE.timeout(5).named("one"))),
    "timeout removed": (ONE.timeout(5), ONE),
    "sleep changed": (free_sleep(1), free_sleep(DAY)),
    "fired timeout changed": (expired(1), expired(99)),
    "timeout around a fired one": (expired(1), expired(1).timeout(2 * DAY)),
    "timeout inside a fired one": (
        free_wait_for_signal("never").timeout(1),
        free_wait_for_signal("never").timeout(DAY).then(call(5)).timeout(1),
    ),
    "cancelled before it was stored": (
        race(ONE, pure(0)),
        race(free_call(str, 2), pure(0)),
    ),
    "backoff changed": (REFUSED.retry(spaced(1) & recurs(2)), REFUSED.retry(spaced(9) & recurs(2))),
    "backoff added": (REFUSED.retry(2), REFUSED.retry(exponential(1, jitter=1.0) & recurs(2))),
    "concurrency": (gather([SLOW, SLOW], concurrency=1), gather([SLOW, SLOW])),
    "gather to zip": (gather(PAIR), zip_(*PAIR)),
    "helper and keyword": (SLOW, helper(1)),
    "branch moved into a helper": (gather([SLOW, SLOW]), gather([helper(1), SLOW])),
    "new field": (sending_email(), sending_email(("cc", str, ""))),
    "partial": (ONE, free_call(partial(str, 1))),
    "uuid after a used one": (with_uuid(), with_uuid().then(free_uuid())),
    "uuid before an earlier step": (with_uuid(ONE), with_uuid(ONE, free_uuid())),
    "patched": (ONE, free_patched("fee").bind(lambda is_new: call(7) if is_new else ONE)),
}


@pytest.mark.search
@pytest.mark.parametrize("change", CONTINUES)
@simulated
async def test_a_run_continues_after(change: str) -> None:
    before, after = (version(body.attempt()) for body in CONTINUES[change])
    await life(before, 60)
    async with outsider(as_main(after)) as durable:
        assert await durable.check() == {}
    assert await life(after) == "done"


STUCK: dict[str, tuple[Any, Any, str]] = {
    "inserted": (ONE, call(0).then(ONE), r"1 its journal has `call str\(1\)`, .* `call str\(0\)`"),
    "removed": (ONE, pure(None), r"`call str\(1\)`, but this code begins `gather`"),
    "changed": (ONE, call(9), r"begins `call str\(9\)`; restore the code, .* free_patched"),
    "changed in flight": (
        IN_FLIGHT,
        free_call(slow, "b", DAY),
        "`call slow`, but this code begins it with other",
    ),
    "inserted before a wait": (REST, ONE.then(REST), r"has `sleep 86400 s`, .* `call str\(1\)`"),
    "exception": (REST, pure(1).bind(fails), "raises KeyError: 'setting'"),
    "exception in a saga": (saga("days"), saga("typo"), "raises KeyError: 'typo', .*`call slow`"),
    "id of a message": (note(id="a"), note(id="b"), "begins it with other arguments"),
    "message of an event": (free_publish(NEWS, "a"), free_publish(NEWS, "b"), "`publish news`"),
    "key of an event": (
        free_publish(NEWS, "a", key="1"),
        free_publish(NEWS, "a", key="2"),
        "other arguments",
    ),
    "uuid before a used one": (with_uuid(), with_uuid(free_uuid()), "with other arguments"),
    "fired timeout removed": (expired(1), free_wait_for_signal("never"), "end of `timeout of 1 s`"),
    "backoff removed": (REFUSED.retry(spaced(1) & recurs(1)), REFUSED.retry(1), "has `pause 1 s`"),
    "fewer attempts": (REFUSED.retry(2), REFUSED.retry(1), "has `call int`"),
    "branches swapped": (zip_(leg("a"), leg("b")), zip_(leg("b"), leg("a")), "exchanged"),
    "items swapped": (traverse("ab", lambda _: ONE), traverse("ba", lambda _: ONE), "exchanged"),
    "forks swapped": (forked(leg("a"), leg("b")), forked(leg("b"), leg("a")), "exchanged"),
    "inner branches swapped": (
        zip_(gather([leg("a")]), gather([leg("b")])),
        zip_(gather([leg("b")]), gather([leg("a")])),
        "exchanged",
    ),
    "items shifted": (traverse("ab", lambda _: ONE), traverse("xa", lambda _: ONE), "exchanged"),
    "branch added": (gather(PAIR), gather([*PAIR, ONE]), "after event 0 its journal has nothing"),
    "gather to race": (gather(PAIR), race(*PAIR), "begins `race`"),
    "stream timeout added": (CALLS.to_list(), CALLS.timeout(DAY).to_list(), "begins `fork`"),
    "stream timeout removed": (CALLS.timeout(DAY).to_list(), CALLS.to_list(), "has `fork`"),
}


@pytest.mark.search
@pytest.mark.parametrize("change", STUCK)
@simulated
async def test_a_run_is_stuck_after(change: str) -> None:
    before, after, words = STUCK[change]
    performed: list[str] = []
    await life(version(before.attempt()), 60)
    changed = version(after.attempt()).ensure(free_call(performed.append, "finalizer"))
    async with outsider(as_main(changed)) as durable:
        assert list(await durable.check()) == ["r"]
        assert (await durable.status("r")).state == "running"  # a check changes nothing
    with pytest.raises(RunStuck, match=words):
        await life(changed)
    assert performed == []
    assert await life(version(before.attempt())) == "done"


@program
def answer(name: str, seconds: float) -> Do[bool]:
    return (yield from free_wait_for_signal(name).timeout(seconds).attempt().map(bool))


@program
def in_rounds(make_round: Callable[[int], Program[Any, Any]]) -> Do[str, Any]:
    for number in range(1, 6):
        yield from make_round(number)
    return "done"


ROUNDS: dict[str, Callable[[float, int], Program[Any, Any]]] = {
    "equal rounds": lambda seconds, _: gather([answer("legal", seconds), answer("finance", 60)]),
    "growing rounds": lambda seconds, number: gather([answer("legal", seconds * number)]),
    "forks": lambda seconds, _: forked(answer("legal", seconds), answer("legal", 60)),
}


@pytest.mark.search
@pytest.mark.parametrize("kind", ROUNDS)
@simulated
async def test_a_tuned_argument_of_a_branch_in_a_loop_continues_and_so_does_its_rollback(
    kind: str,
) -> None:
    old, new = (in_rounds(partial(ROUNDS[kind], seconds)) for seconds in (100, 50))
    await life(old, 150)
    assert await life(new, 130) == SUSPENDED
    assert await life(new, 1) == SUSPENDED
    assert await life(old) == "done"


@simulated
async def test_the_branches_that_a_version_adds_to_a_group_do_not_make_it_stuck() -> None:
    def waiting(*lengths: float) -> Program[Any, Any]:
        branches = [answer("legal", seconds) for seconds in lengths]
        return gather(branches, concurrency=1).then(REST).then(pure("done"))

    await life(waiting(10, 20, 10), 5)
    await life(waiting(30, 40, 30), 200)
    assert await life(waiting(30, 40, 30)) == "done"


@simulated
async def test_a_pause_that_was_cancelled_at_once_is_not_taken_for_a_new_one() -> None:
    @program
    def polling() -> Do[None, Any]:
        attempts = iter([fail("not yet"), call(2)])
        yield from pure(None).bind(lambda _: next(attempts)).retry(spaced(1))

    body = version(race(polling().ensure(call(9)), pure(0)))
    await life(body, 60)
    assert await life(body) == "done"


NUMBERED: dict[str, tuple[Any, Any, str]] = {
    "step": (call(7), call(8), "call str -> '7'"),
    "branch": (gather([SLOW, call(7)]), gather([SLOW, call(8)]), "call str -> '7'"),
    "sleep": (free_sleep(1), call(8), "timer"),
    "signal": (free_wait_for_signal("go"), free_wait_for_signal("stop"), "signal go -> 'now'"),
    "timeout": (
        free_wait_for_signal("never").timeout(1),
        free_wait_for_signal("never"),
        "timeout -> no signal",
    ),
}


@pytest.mark.search
@pytest.mark.parametrize("kind", NUMBERED)
@simulated
async def test_check_gives_a_step_the_number_that_it_has_in_the_history(kind: str) -> None:
    before, after, line = NUMBERED[kind]
    old, new = (as_main(version(TWO, body.attempt())) for body in (before, after))
    async with process(old) as durable:
        await durable.start(old(), id="r")
        await durable.signal("r", "go", "now")
        await asyncio.sleep(60)
    async with outsider(new) as durable:
        reason = (await durable.check())["r"].reason
        history = repr(await durable.history("r"))
    [number] = re.findall(r"^at event (\d+) ", reason)
    assert re.search(rf"(?m)^ *{number} .*  {line}", history)


@simulated
async def test_the_error_of_a_stuck_run_names_the_order_of_a_set_as_a_cause() -> None:
    hashes = {"tea": 1, "honey": 2}

    @dataclass(frozen=True)
    class Shop:
        name: str

        @override
        def __hash__(self) -> int:
            return hashes[self.name]

    @program
    def visits_all() -> Do[None]:
        for shop in {Shop("tea"), Shop("honey")}:
            yield from free_call(str, shop.name)

    await life(version(visits_all()), 60)
    hashes.update(tea=2, honey=1)  # as in a process with another hash seed
    with pytest.raises(RunStuck, match=r"the order of a set, .* use sorted"):
        await life(version(visits_all()))


@pytest.mark.search
@pytest.mark.parametrize(
    ("before", "after", "stored"),
    [
        (ONE.then(never()), ONE, "no end"),
        (race(IN_FLIGHT, SLOW).then(never()), race(IN_FLIGHT.uninterruptible(), SLOW), "cancelled"),
        (
            gather([SLOW, IN_FLIGHT]),
            gather([SLOW.bind(fails), IN_FLIGHT]).exit().then(never()),
            "`call slow('a', 86400)`",
        ),
    ],
    ids=["ends", "cancels less", "cancels more"],
)
@simulated
async def test_a_replay_that_begins_the_same_must_also_cancel_the_same_and_not_end(
    before: Any, after: Any, stored: str
) -> None:
    await life(before, 60)
    with pytest.raises(RunStuck) as stuck:
        await life(after)
    assert stuck.value.stored.startswith(stored)


def returning(name: str, _error: object) -> Program[str]:
    return pure(name)


def within(**timeouts: float) -> Program[Any, Any]:
    """Wait for ever inside of timeouts, the innermost first; return the name of one that fires."""
    wait: Program[Any, Any] = free_wait_for_signal("never")
    for name, seconds in timeouts.items():
        wait = wait.timeout(seconds).lash(partial(returning, name))
    return wait.tap(lambda _: REST)


@pytest.mark.search
@pytest.mark.parametrize(
    ("before", "after"),
    [
        (within(other=500, fired=1), within(other=1, fired=600)),
        (within(fired=1), within(other=500, fired=1)),
        (within(fired=1), within(fired=2, other=500)),
    ],
    ids=["by its rank", "by its length", "else the innermost"],
)
@simulated
async def test_of_several_timeouts_at_one_position_the_one_that_has_fired_is_found(
    before: Any, after: Any
) -> None:
    await life(before, 60)
    assert await life(after) == "fired"


GO = free_wait_for_signal("go")


async def signal_the_first_of_two_waits() -> None:
    main = as_main(gather([GO, GO]))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(1)
        await durable.signal("r", "go")
        await asyncio.sleep(1)


@simulated
async def test_a_signal_does_not_move_to_another_wait() -> None:
    def let_the_second_wait_first(_: object) -> Program[Any, Any]:
        turn: Deferred[None, Any] = Deferred()
        return gather([turn.get().then(GO), turn.succeed(None).then(GO)])

    await signal_the_first_of_two_waits()
    with pytest.raises(RunStuck, match="given the signal of event 1 to this wait"):
        await life(pure(None).bind(let_the_second_wait_first))


@simulated
async def test_a_new_timeout_does_not_change_which_branch_gets_a_signal() -> None:
    await signal_the_first_of_two_waits()
    assert await life(gather([GO.timeout(DAY), GO]), 60) is SUSPENDED


@pytest.mark.parametrize("is_added", [True, False], ids=["added", "removed"])
@pytest.mark.parametrize("first", [pure("first"), fail("no")], ids=["a result", "a failure"])
@simulated
async def test_a_timeout_does_not_change_the_winner_of_a_race(
    first: Program[Any, Any], is_added: bool
) -> None:
    winners: list[str] = []

    def racing(*, has_timeout: bool) -> Program[Any, Any]:
        limited = first.timeout(DAY) if has_timeout else first
        winner = race(limited.attempt().map(lambda _: "first"), pure("second"))
        return winner.map(winners.append).then(REST)

    await life(racing(has_timeout=not is_added), 60)
    await life(racing(has_timeout=is_added))
    assert set(winners) == {"first"}


@program
def polling(flags: list[None]) -> Do[bool, Any]:
    for _ in range(FUEL):
        if flags:
            return True
        yield from pure(None).timeout(DAY)
    return False


@simulated
async def test_a_loop_of_timeouts_that_never_waits_starves_no_other_branch() -> None:
    flags: list[None] = []
    has_seen_flag, _ = await life(gather([polling(flags), pure(None).map(flags.append)]))
    assert has_seen_flag


@pytest.mark.thorough
@simulated
async def test_a_thousand_timeouts_in_a_row_do_not_change_the_winner_of_a_race() -> None:
    first: Program[Any, Any] = pure("first")
    for _ in range(1000):
        first = pure(None).timeout(DAY).then(first)
    assert await life(race(first, pure("second"))) == "first"


@pytest.mark.thorough
@simulated
async def test_branches_that_wait_in_each_round_take_turns_despite_many_timeouts() -> None:
    rounds = FUEL  # enough that one branch overtakes the other more than `FUEL` times in all
    turns: list[str] = []

    @program
    def taking_turns(turn: Program[Any, Any]) -> Do[None, Any]:
        for _ in range(rounds):
            yield from gather([pure(None)])
            yield from turn

    limited = pure("limited").map(turns.append).timeout(DAY)
    plain = pure("plain").map(turns.append)
    await life(gather([taking_turns(limited), taking_turns(plain)]))
    assert turns == ["limited", "plain"] * rounds


@pytest.mark.search
@simulated
async def test_the_object_of_a_method_counts_if_it_is_shared() -> None:
    euros = dict[str, int]()
    dollars = dict[str, int]()
    shared = {"euros": euros, "dollars": dollars}
    await life(version(free_call(euros.get, "ada")), 60, shared=shared)
    with pytest.raises(RunStuck, match=r"euros.*dollars"):
        await life(version(free_call(dollars.get, "ada")), shared=shared)


@simulated
async def test_an_open_timer_has_its_new_length_from_its_old_beginning() -> None:
    began = time.time()
    await life(free_sleep(9 * DAY), DAY)
    await life(free_sleep(2 * DAY))
    assert time.time() - began == pytest.approx(2 * DAY, abs=1)


def asking_twice(answers: list[bool]) -> Program[Any]:
    ask = free_patched("fee").map(answers.append)
    return ask.then(free_sleep(10)).then(ask).then(REST)


@pytest.mark.search
@pytest.mark.parametrize("is_old", [False, True])
@simulated
async def test_free_patched_gives_a_run_one_answer_for_ever(is_old: bool) -> None:
    answers: list[bool] = []
    if is_old:
        await life(free_sleep(10).then(REST), 1)
    await life(asking_twice(answers), 20)
    await life(asking_twice(answers))
    assert len(answers) >= 4  # each replay asks again
    assert set(answers) == {not is_old}


@pytest.mark.search
@simulated
async def test_free_patched_is_true_at_a_place_that_an_old_run_has_yet_to_reach() -> None:
    await life(REST, 1)
    assert await life(REST.then(free_patched("fee"))) is True


async def test_free_patched_is_true_without_a_journal(system: ActorSystem) -> None:
    assert await system.run_free(free_patched("fee")) is True


def test_free_patched_is_true_in_a_dry_run() -> None:
    trace = dry_run(free_patched("fee").bind(lambda is_new: call(int(is_new))))
    assert "str(1)" in str(trace)


@simulated
async def test_the_outcome_at_which_a_run_gets_stuck_is_kept() -> None:
    calls: list[str] = []
    charge = free_call(calls.append, "charge")
    with pytest.raises(RunStuck, match="its result cannot be stored"):
        await life(charge.then(pure(object())))
    assert await life(charge.then(call(1))) == "1"
    assert calls == ["charge"]


@simulated
async def test_an_outcome_that_cannot_be_stored_is_stuck_until_its_step_is_mended() -> None:
    keys: list[str] = []
    receipt: list[object] = [object()]

    async def charge() -> object:
        keys.append(step_key())
        await asyncio.sleep(1)
        return receipt[0]

    refunds: list[str] = []
    body = free_call(charge).timeout(3).retry(2).exit().ensure(free_call(refunds.append, "refund"))
    main = as_main(body)
    async with process(main) as durable:
        for _ in range(2):  # this process does not repeat the effect
            with pytest.raises(RunStuck, match=r"charge\(\)` has had its effect, .*same key"):
                await durable.run(main(), id="r")
    assert refunds == []
    receipt[0] = "paid"
    await asyncio.sleep(DAY)  # the repair takes longer than the timeout
    assert await life(body) == Succeeded("paid")
    assert keys == [keys[0]] * 2


@pytest.mark.search
def test_a_stuck_run_is_logged_at_each_start(caplog: pytest.LogCaptureFixture) -> None:
    @simulated
    async def run() -> None:
        await life(version(), 0.5)  # it is still in memory, so the next process replays it
        for _ in range(12):  # these are no crashes
            caplog.clear()
            async with process() as durable:
                await asyncio.sleep(1)
                status = await durable.status("r")
            assert status.state == "stuck"
            assert status.reason == "its program main is not among the programs; add it"
            assert [(r.levelname, r.message) for r in caplog.records] == [
                ("ERROR", f"the run 'r' is stuck: {status.reason}")
            ]
        await life(version(), 1)
        async with outsider() as durable:
            status = await durable.status("r")
        assert status.state == "running"
        assert status.reason == "no worker for main is alive; start one"

    run()


@pytest.mark.search
@simulated
async def test_only_terminate_ends_a_stuck_run() -> None:
    await life(version(), 60)
    async with process() as durable:
        await durable.cancel("r")
        await asyncio.sleep(1)
        assert (await durable.status("r")).state == "stuck"
        assert await durable.terminate("r")
    with pytest.raises(RunCancelled):
        await life(version())


@simulated
async def test_a_new_parameter_with_a_default_changes_only_new_runs() -> None:
    @program
    def order(item: str) -> Do[str]:  # pyright: ignore[reportRedeclaration]
        yield from call(1).then(free_sleep(DAY))
        return item

    async with process(order) as durable:
        await durable.start(order("tea"), id="old")
        await asyncio.sleep(1)

    @program  # type: ignore[no-redef]
    def order(item: str, *, checked: bool = False) -> Do[str]:
        if checked:
            yield from call(0)
        yield from call(1).then(free_sleep(DAY))
        return item

    changed: Any = order
    async with process(order) as durable:
        assert await durable.run(changed(item="tea", checked=False), id="old") == "tea"
        assert await durable.run(changed("jam", checked=True), id="new") == "jam"


@pytest.mark.search
@simulated
async def test_a_new_parameter_without_a_default_makes_a_run_stuck() -> None:
    await life(version(), 1)

    @program
    def main(_new: int) -> Do[None]:
        yield from free_sleep(1)

    async with outsider(main) as durable:
        assert "give a new one a default" in str((await durable.check())["r"])


@pytest.mark.parametrize("is_signal", [False, True])
@simulated
async def test_a_value_that_cannot_be_decoded_makes_a_run_stuck(is_signal: bool) -> None:
    gone: Any = make_dataclass("Gone", [], namespace={"__module__": __name__})
    gone.__module__ = __name__
    module = vars(sys.modules[__name__])
    module["Gone"] = gone
    first = free_sleep(5).then(free_wait_for_signal("s")) if is_signal else free_call(gone)
    body = first.exit().then(free_sleep(DAY))
    main = as_main(body)
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await durable.signal("r", "s", gone())
        await asyncio.sleep(9)
    del module["Gone"]
    with pytest.raises(RunStuck, match=r"no class .*Gone is loaded"):
        await life(body)


@simulated
async def test_again_with_an_unknown_program_is_stuck_until_it_is_added() -> None:
    @program
    def rest() -> Do[str]:
        return (yield from call(1))

    with pytest.raises(RunStuck, match="rest is not among the programs"):
        await life(pure(Again(rest())))
    main = as_main(pure(Again(rest())))
    async with process(main, rest) as durable:
        assert await durable.run(main(), id="r") == "1"


@simulated
async def test_a_run_is_stuck_while_the_class_of_its_actor_is_not_among_the_actors() -> None:
    @program
    def write(book: Any) -> Do[int, Any]:
        return (yield from free_ask(book, Note("a")))

    async with ActorSystem() as system, Durable(system, "shop.db", [write]) as durable:
        with pytest.raises(RunStuck, match=r"name its class in actors="):
            await durable.run(write(virtual(Book, "b")), id="r")
    async with process(write) as durable:
        assert await durable.run(write(virtual(Book, "b")), id="r") == 1


@simulated
async def test_check_names_a_missing_class_of_an_actor_that_an_open_step_needs() -> None:
    await life(free_ask(virtual(Book, "b"), Note("a", DAY)), 1)
    main = as_main(free_ask(ActorRef[Any].at("/virtual/book/b"), Note("a", DAY)))
    async with ActorSystem() as system:
        assert "actors=" in (await Durable(system, "shop.db", [main]).check())["r"].reason
    async with ActorSystem() as system:
        assert await Durable(system, "shop.db", [main], actors=[Book]).check() == {}


@pytest.mark.search
@pytest.mark.parametrize("is_in_journal", [False, True])
@simulated
async def test_check_names_a_waiting_signal_that_the_code_cannot_read(is_in_journal: bool) -> None:
    await life(REST, 1)
    main = as_main(REST)
    client = object()
    async with ActorSystem() as system:
        await Durable(system, "shop.db", [main], shared={"old": client}).signal("r", "s", client)
    if is_in_journal:
        await life(REST, 1)
    async with outsider(main) as durable:
        assert "a signal that it has not received" in (await durable.check())["r"].reason


@dataclass(frozen=True)
class Quote(Effect[str]):
    pass


async def quote_slowly(_: Quote) -> str:
    return await slow("tea", 5)


@simulated
async def test_a_deployment_that_lacks_the_handler_of_an_open_effect_performs_nothing() -> None:
    calls: list[None] = []

    async def sibling() -> None:
        calls.append(None)
        await asyncio.sleep(5)

    body = zip_(perform(Quote()), free_call(sibling))
    handlers = {Quote: quote_slowly}
    await life(body, 1, handlers=handlers)
    async with outsider(as_main(body)) as durable:
        assert "handlers=" in (await durable.check())["r"].reason
    with pytest.raises(RunStuck, match="the effect Quote"):
        await life(body)
    assert len(calls) == 1
    assert await life(body, handlers=handlers) == ("tea", None)


@simulated
async def test_an_open_step_whose_function_no_longer_takes_its_arguments_is_stuck() -> None:
    await life(IN_FLIGHT, 1)

    async def slow(label: str) -> str:
        return label

    changed: Any = slow
    with pytest.raises(RunStuck, match="do not fit its function: slow: too many"):
        await life(free_call(changed, "a", DAY))
