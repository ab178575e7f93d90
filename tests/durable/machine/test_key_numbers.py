"""A step's key and a run's draws depend on what the program has asked for, and not on luck."""

import asyncio
from contextlib import nullcontext, suppress
from random import Random
from typing import Any, NamedTuple
from unittest.mock import patch

import pytest
from durable.restored_shop import SimulatedBackups
from effort import seeds
from format_6 import starting_in_format_6
from lives import Book, Knock, Note, as_main, life, outsider, process, simulated

from effactor import (
    ActorSystem,
    Do,
    Program,
    Timeout,
    fail,
    free_ask,
    free_call,
    free_random,
    free_sleep,
    free_uuid,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
    virtual,
)
from effactor.coordination import Limit
from effactor.errors import RunStuck
from effactor.interpreters import simulate
from effactor.programs import free_cron, free_run_child, step_key
from effactor.schedules import exponential, recurs
from effactor.streams import Stream, stream_of
from effactor_interpreters.durable.machine.key_numbers import KeyPosition
from effactor_interpreters.durable.machine.requests import Requests

BACKUPS = SimulatedBackups()
ONE_AT_A_TIME = Limit("one at a time", 1)
ONE_A_SECOND = Limit("one a second", 1, per=1)
PATIENTLY = recurs(500) & exponential(1, factor=1, jitter=0.5)


class Provider:
    """Records the keys and draws that it gets for each label. With *luck*, it fails at random."""

    def __init__(self, luck: Random | None = None) -> None:
        self.luck = luck
        self.keys: dict[str, set[str]] = {}

    def is_down(self) -> bool:
        return self.luck is not None and self.luck.random() < 0.5


PROVIDERS = [Provider()]  # the last one is in use


async def send(label: str, draw: str = "") -> None:
    PROVIDERS[-1].keys.setdefault(label, set()).add(draw or step_key())


async def send_unreliably(label: str, *, is_declined: bool = False) -> bool:
    await send(label)
    if PROVIDERS[-1].is_down():
        raise ConnectionError
    if is_declined:
        raise PermissionError
    return not PROVIDERS[-1].is_down()


@program
def attempt(label: str) -> Do[None, ConnectionError]:
    yield from free_uuid()
    yield from free_sleep(0.1)
    if not (yield from free_call(send_unreliably, label)):
        yield from fail(ConnectionError())


@program
def sequence(label: str, depth: int) -> Do[None, Any]:
    """Run random parts, which follow from *label*."""
    random = Random(label)
    for number in range(random.randint(2, 4)):
        yield from part(f"{label}.{number}", random.randrange(14 if depth else 9), depth - 1)


@program
def part(label: str, kind: int, depth: int) -> Do[None, Any]:
    unreliable = free_call(send_unreliably, label)
    match kind:
        case 0:
            yield from free_call(send, label)
        case 1:
            yield from free_call(send, label, str((yield from free_uuid())))
        case 2:
            yield from free_call(send, label, str((yield from free_random())))
        case 3:
            yield from attempt(label).retry(PATIENTLY, on=ConnectionError)
        case 4:
            yield from unreliable.retry(1, on=ConnectionError).retry(50, on=ConnectionError)
        case 5:
            limited = ONE_AT_A_TIME.with_permit(unreliable).timeout(2)
            yield from limited.retry(PATIENTLY, on=(ConnectionError, Timeout))
        case 6:
            yield from ONE_A_SECOND.with_permit(free_call(send, label))
        case 7:
            yield from ONE_AT_A_TIME.with_permit(free_call(send, label))
        case 8:
            with suppress(PermissionError):
                declined = free_call(send_unreliably, label, is_declined=True)
                yield from declined.retry(PATIENTLY, on=ConnectionError)
        case 9 | 10:
            yield from gather([sequence(f"{label}{side}", depth) for side in "ab"])
        case 11:
            fork = yield from sequence(f"{label}f", depth).fork()
            yield from sequence(label, depth)
            yield from fork.join()
        case 12:
            yield from free_run_child(sequence(label, depth))
        case _:
            yield from race(sequence(label, depth), free_wait_for_signal("never"))


@program
def rival(seconds: float) -> Do[None]:
    yield from ONE_A_SECOND.with_permit(ONE_AT_A_TIME.with_permit(free_sleep(seconds)))


async def keys_in_a_life(backup: bytes, luck: Random) -> dict[str, set[str]]:
    await BACKUPS.restore(backup)
    PROVIDERS[:] = [Provider(luck)]
    async with process(sequence, rival) as durable:
        for number in range(luck.randrange(4)):
            await durable.start(rival(luck.choice([1, 5])), id=f"rival {number}")
            await asyncio.sleep(luck.choice([0, 1]))
        await durable.result("r")
    return PROVIDERS[-1].keys


@pytest.mark.search
@pytest.mark.parametrize("seed", seeds(12))
def test_two_lives_of_a_random_program_have_the_same_keys(seed: int) -> None:
    async def scenario() -> None:
        async with outsider(sequence) as durable:
            await durable.start(sequence(f"{seed}:", 2), id="r")
        async with ActorSystem() as system:
            backup = await BACKUPS.back_up(system)
        first = await keys_in_a_life(backup, Random(seed))
        assert await keys_in_a_life(backup, Random(-1 - seed)) == first
        assert [label for label, keys in first.items() if len(keys) > 1] == []
        assert len(set().union(*first.values())) == len(first)

    run = simulate(scenario, seed, max_steps=10**7)
    if run.error is not None:
        raise run.error


# ---------------------------------------------------------------- single rules


class Outage(NamedTuple):
    """Stands for the luck of a provider that is down at its first *calls* calls."""

    calls: list[float]

    def random(self) -> float:
        return self.calls.pop() if self.calls else 1.0


def with_outage(calls: int) -> None:
    PROVIDERS[:] = [Provider(Outage([0.0] * calls))]


def key_positions() -> dict[str, set[str]]:
    keys = PROVIDERS[-1].keys
    return {label: {key.rpartition("/")[2] for key in keys[label]} for label in keys}


RETRIED = free_call(send_unreliably, "retried").retry(5, on=ConnectionError)
LATER = free_call(send, "later")


@pytest.mark.parametrize(("is_old", "later"), [(False, "2"), (True, "4")])
@simulated
async def test_attempts_shift_later_keys_only_in_format_6(is_old: bool, later: str) -> None:
    with_outage(2)
    with starting_in_format_6() if is_old else nullcontext():
        await life(free_sleep(1).then(RETRIED).then(LATER))
    assert key_positions() == {"retried": {"1"}, "later": {later}}


@simulated
async def test_a_cron_changes_no_key_in_format_6() -> None:
    with_outage(0)
    with starting_in_format_6():
        await life(free_cron("0 * * * *").then(LATER))
    assert key_positions() == {"later": {"1"}}


@simulated
async def test_the_cron_of_a_branch_that_loses_a_race_changes_no_later_key() -> None:
    with_outage(0)
    await life(race(free_sleep(150), free_cron("* * * * *").repeat(recurs(9))).then(LATER))
    assert key_positions() == {"later": {"1"}}


@simulated
async def test_a_branch_that_starts_late_does_not_get_the_due_time_of_its_sibling() -> None:
    with_outage(0)
    await life(gather([free_cron("* * * * *"), LATER], concurrency=1))
    assert key_positions() == {"later": {"0.1.0"}}


def sent(label: str) -> Program[str, Any]:
    return (
        free_call(send_unreliably, label).retry(PATIENTLY, on=ConnectionError).map(lambda _: label)
    )


def sending(labels: str, concurrency: int = 1) -> Stream[str, Any]:
    return stream_of(list(labels)).traverse(sent, concurrency=concurrency)


STREAMS = {
    "merge": sending("abc").merge(sending("def")),
    "zip": sending("abc").zip(sending("def")),
    "two stages": sending("abcde", 2)
    .traverse(lambda label: sent(label * 2), concurrency=2)
    .traverse(lambda label: sent(label * 2)),
    "flat_map": stream_of(["ab", "cd", "ef"]).flat_map(sending, concurrency=2),
    # The sleep lets "b" begin before the stream ends.
    "take": stream_of(["a", "b"])
    .traverse(lambda label: sent(label).tap(lambda _: free_sleep(1)), concurrency=2)
    .take(1),
}


@pytest.mark.thorough
@pytest.mark.parametrize("kind", STREAMS)
@simulated
async def test_the_keys_in_a_stream_do_not_depend_on_which_part_is_quicker(kind: str) -> None:
    lives: list[dict[str, set[str]]] = []
    for seed in range(6):
        PROVIDERS[:] = [Provider(Random(seed))]
        await life(STREAMS[kind].to_list().then(LATER), path=f"{seed}.db")
        lives.append(key_positions())
    assert lives == [lives[0]] * len(lives)
    assert len(set().union(*lives[0].values())) == len(lives[0])


@simulated
async def test_the_keys_in_a_stream_of_format_6_are_its_positions() -> None:
    with_outage(0)
    with starting_in_format_6():
        await life(STREAMS["take"].to_list().then(LATER), path="take.db")
    assert key_positions() == {"a": {"1.0.0"}, "b": {"2.0.0"}, "later": {"4"}}


@simulated
async def test_a_deep_branch_has_the_key_that_format_6_has_stored() -> None:
    with_outage(0)
    deep: Program[Any, Any] = LATER
    for _ in range(20):
        deep = gather([deep])
    with starting_in_format_6():
        await life(deep)
    assert key_positions() == {"later": {"a7b4fc2e55fec73a5659.0.0.0.0.0.0.0.0.0.0"}}


@program
def draws_in_each_attempt(draws: list[object]) -> Do[None, ConnectionError]:
    draws.append((yield from free_uuid()))
    yield from free_call(int)
    draws.append((yield from free_uuid()))
    if len(draws) < 6:
        yield from fail(ConnectionError())


@simulated
async def test_each_attempt_has_draws_of_its_own() -> None:
    draws: list[object] = []
    await life(draws_in_each_attempt(draws).retry(5).then(free_uuid()).map(draws.append))
    assert len(set(draws)) == len(draws) == 7


@simulated
async def test_an_ask_gets_a_new_key_after_each_rejected_reply_and_later_keys_stay() -> None:
    with_outage(0)
    ask = free_ask(virtual(Book, "b"), Note("x"))
    third = ask.bind(lambda notes: pure(None) if notes == 3 else fail("too few"))
    await life(third.retry(5).then(LATER))
    assert key_positions() == {"later": {"1"}}


@pytest.mark.parametrize(("is_old", "keys"), [(False, "1 1+1 1+2"), (True, "1 1+2 2")])
@simulated
async def test_resume_and_retry_each_give_a_rejected_ask_a_new_key(is_old: bool, keys: str) -> None:
    def judge(error: BaseException) -> Program[None, Exception]:
        return fail(ValueError() if error.args == (1,) else KeyError())

    ask = free_ask(virtual(Book, "b"), Knock()).lash(judge).retry(1, on=ValueError)
    main = as_main(free_sleep(1).ensure(ask))

    @program
    def note() -> Do[int, Any]:
        return (yield from free_ask(virtual(Book, "b"), Note("x")))

    spy = patch.object(Requests, "_key_of", autospec=True, side_effect=Requests._key_of)
    with starting_in_format_6() if is_old else nullcontext(), spy as key_of:
        async with process(main, note) as durable:
            with pytest.raises(RunStuck):
                await durable.run(main(), id="r")
            await durable.run(note(), id="note")
            await durable.resume("r")
            with pytest.raises(RunStuck):
                await durable.result("r")
    assert {call.args[1] for call in key_of.call_args_list} == {"0", *keys.split()}


@simulated
async def test_a_jitter_is_an_ordinary_draw_in_format_6() -> None:
    with_outage(1)
    with starting_in_format_6(), patch.object(Requests, "_draw", return_value=0) as draw:
        await life(sent("retried").then(free_random()))
    assert {call.args[0] for call in draw.call_args_list} == {"1r0", "2r0"}


@simulated
async def test_a_wait_for_a_permit_that_times_out_changes_no_later_key() -> None:
    with_outage(0)
    main = as_main(ONE_AT_A_TIME.with_permit(RETRIED).timeout(2).exit().then(LATER))
    async with process(main, rival) as durable:
        await durable.start(rival(60), id="rival")
        await asyncio.sleep(10)
        await durable.run(main(), id="r")
    assert key_positions() == {"later": {"2"}}


@program
def in_a_loop() -> Do[None]:
    for _ in range(5):
        with suppress(ConnectionError):
            yield from free_call(send_unreliably, "retried")
            return


async def send_slowly(label: str) -> None:
    await send(label)
    await asyncio.sleep(10)


@pytest.mark.parametrize(
    ("old", "new"), [(RETRIED, in_a_loop()), (in_a_loop(), RETRIED)], ids=["to loop", "to retry"]
)
@simulated
async def test_a_step_keeps_its_key_if_a_loop_and_a_retry_replace_each_other(
    old: Program[Any, Any], new: Program[Any, Any]
) -> None:
    with_outage(2)
    rest = free_call(send_slowly, "in flight").then(LATER)
    await life(old.then(rest), seconds=5)
    await life(new.then(rest))
    keys = key_positions()
    assert len(keys["in flight"]) == 1
    assert keys["later"].isdisjoint(keys["retried"] | keys["in flight"])


@pytest.mark.parametrize(
    ("text", "parts"),
    [
        ("0", ("", 0, 0, 0)),
        ("2+1.0.14+3@1799118000", ("2+1.0.", 14, 3, 1799118000)),
        ("ab12.1.7@5", ("ab12.1.", 7, 0, 5)),
    ],
)
def test_a_key_position_is_read_as_it_was_written(text: str, parts: tuple[Any, ...]) -> None:
    assert KeyPosition.parse(text) == parts
    assert KeyPosition(*parts).text() == text
