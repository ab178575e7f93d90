"""An id or a key that the user has chosen stands for one content, on every engine."""

import asyncio
import os
from contextlib import nullcontext
from dataclasses import dataclass
from typing import Any

import pytest
from durable.every_engine import on_engines, on_every_engine
from format_6 import starting_in_format_6
from lives import Engine, as_main, simulated, waits
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    actormethod,
    free_call,
    free_run_child,
    free_start,
    free_wait_for_signal,
    program,
    pure,
    zip_,
)
from effactor.durable import Durable
from effactor.errors import RunStuck, Unencodable
from effactor.programs import Again
from effactor.topics import Codec
from effactor_interpreters.storage.values import Values, is_same_digest

on_sql = on_engines("simulated", "sqlite", "postgres")
GO = "signal 'go'"
USED_KEY = "with a signal of another name"
WAITING_CALL = "with other arguments waits for its round"
OTHER_CALL = "belongs to another workflow, or to other arguments"

# ---------------------------------------------------------------- the keys of signals


@program
def paid(*, continues: bool = False) -> Do[Any]:
    if continues:
        yield from free_wait_for_signal("again")
        return Again(paid())
    yield from free_wait_for_signal("go")
    return (yield from free_wait_for_signal("amount", int))


@on_every_engine
async def test_a_key_is_refused_for_a_signal_of_another_name(engine: Engine) -> None:
    async with engine.process(paid) as durable:
        await durable.start(paid(continues=True), id="r")
        await durable.signal("r", "again", key="k")
        with pytest.raises(ValueError, match=USED_KEY):
            await durable.signal("r", "go", key="k")
        await waits(durable, "r", GO)
        async with engine.outsider(paid) as web:
            with pytest.raises(ValueError, match=USED_KEY):
                await web.signal("r", "go", key="k")
        await durable.signal("r", "go")
        await durable.signal("r", "amount", 5)
        assert await durable.result("r") == 5
        await durable.signal("r", "again", key="k")
        with pytest.raises(ValueError, match=USED_KEY):
            await durable.signal("r", "go", key="k")


@on_every_engine
async def test_of_two_concurrent_signals_with_one_key_one_is_refused(engine: Engine) -> None:
    async with engine.process(paid) as durable:
        await durable.start(paid(), id="r")
        signals = [durable.signal("r", name, key="k") for name in ("a", "b")]
        answers = await asyncio.gather(*signals, return_exceptions=True)
        assert {type(answer) for answer in answers} == {type(None), ValueError}


async def until_set_aside(durable: Durable, count: int) -> None:
    async def is_set_aside() -> bool:
        return f"({count} set aside" in str((await durable.status("r")).waits)

    await until(is_set_aside)


@on_every_engine
async def test_a_signal_that_was_set_aside_frees_its_key(engine: Engine) -> None:
    async with engine.process(paid) as durable:
        await durable.start(paid(continues=True), id="r")
        await durable.signal("r", "amount", "set aside after an Again", key="k")
        await durable.signal("r", "again")
        await waits(durable, "r", GO)
        await durable.signal("r", "go")
        await until_set_aside(durable, 1)
        await durable.signal("r", "amount", "set aside at once", key="k")
        await until_set_aside(durable, 2)
        for amount in 5, 6:
            await durable.signal("r", "amount", amount, key="k")
        assert await durable.result("r") == 5
        assert (await durable.status("r")).unread_signals == ()


# ---------------------------------------------------------------- rounds


@program
def job(file: object) -> Do[object]:
    yield from free_wait_for_signal("upload")
    yield from free_wait_for_signal("go")
    return file


@program
def slow_job(file: str) -> Do[str]:
    yield from free_wait_for_signal("go")
    yield from free_wait_for_signal("upload")
    return file


async def finish_round(durable: Durable, next_call: str) -> None:
    async def has_begun() -> bool:
        status = await durable.status("r")
        return status.program == next_call and GO in status.waits

    await durable.signal("r", "go")
    await until(has_begun)


@on_sql
async def test_a_call_that_waits_for_its_round_is_not_replaced(engine: Engine) -> None:
    async with engine.process(job, slow_job) as durable:
        for workflow in job, slow_job:  # the second has not read the signal that began its round
            await durable.signal("r", "upload", start=workflow("a"))
            await durable.signal("r", "upload", start=workflow("b"), key=f"{workflow}")
            await waits(durable, "r", GO)
            with pytest.raises(ValueError, match=WAITING_CALL):
                await durable.signal("r", "upload", start=workflow("c"))
            await durable.signal("r", "upload", start=workflow("repeated"), key=f"{workflow}")
            await finish_round(durable, f"{workflow.__name__}('b')")
            await durable.signal("r", "upload", start=workflow("c"))
            await finish_round(durable, f"{workflow.__name__}('c')")
            await durable.signal("r", "go")
            assert await durable.result("r") == "c"


@on_sql
async def test_only_an_unread_signal_with_start_makes_its_call_wait(engine: Engine) -> None:
    async with engine.process(job) as durable:
        await durable.signal("r", "upload", start=job("a"))
        await waits(durable, "r", GO)
        await durable.signal("r", "upload")
        await durable.signal("r", "upload", start=job("b"))
        await durable.signal("r", "upload", start=job("b"))
        await durable.terminate("r")
        await durable.signal("r", "upload", start=job("c"))
        await durable.signal("r", "upload", start=job("d"))


@program
def job_with_again(file: str, *, has_read: bool = False) -> Do[object]:
    yield from free_wait_for_signal("go" if has_read else "upload")
    return file if has_read else Again(job_with_again(file, has_read=True))


@simulated
async def test_a_call_also_waits_behind_a_round_that_has_continued() -> None:
    async with ActorSystem() as system, Durable(system, "shop.db", [job_with_again]) as durable:
        await durable.signal("r", "upload", start=job_with_again("a"))
        await waits(durable, "r", GO)
        await durable.signal("r", "upload", start=job_with_again("b"))
        with pytest.raises(ValueError, match=WAITING_CALL):
            await durable.signal("r", "upload", start=job_with_again("c"))


@dataclass
class Secret:
    text: str


@simulated
async def test_encrypted_arguments_of_a_round_are_not_compared() -> None:
    def encrypt(secret: Secret) -> list[str]:
        return [os.urandom(8).hex(), secret.text]

    codec = Codec().with_(Secret, encode=encrypt, decode=lambda data: Secret(data[1]))
    async with ActorSystem(codec=codec) as system:
        durable = Durable(system, "runs.db", [job])
        for _ in range(3):
            await durable.signal("r", "upload", start=job(Secret("a")))
        assert (await durable.status("r")).waiting_signals == 3


# ---------------------------------------------------------------- free_start


@program
def mail(to: str, copies: int = 1) -> Do[str]:
    return (yield from pure(to * copies))


@program
def sender() -> Do[str]:
    yield from free_start(mail("ada"), id="mail")
    yield from free_start(mail(to="ada", copies=1), id="mail")
    try:
        yield from free_start(mail("bob"), id="mail")
    except ValueError as error:
        return str(error)
    return "dropped"


@on_every_engine
async def test_free_start_refuses_the_id_of_another_call(engine: Engine) -> None:
    async with engine.process(sender, mail) as durable:
        assert OTHER_CALL in await durable.run(sender(), id="r")
        assert await durable.result("mail") == "ada"


async def test_free_start_refuses_the_id_of_another_call_in_memory(system: ActorSystem) -> None:
    assert OTHER_CALL in await system.run_free(sender())


@on_every_engine
async def test_a_run_of_format_6_meets_no_refusal_of_free_start(engine: Engine) -> None:
    async with engine.process(sender, mail) as durable:
        with starting_in_format_6():
            await durable.start(sender(), id="r")
        assert await durable.result("r") == "dropped"


# ---------------------------------------------------------------- methods


class Cart(Actor):
    @actormethod
    def clear(self) -> None: ...


class Log(Actor):
    @actormethod
    def clear(self) -> None: ...

    @actormethod
    def empty(self) -> None: ...


@on_every_engine
async def test_methods_of_two_actors_are_different_arguments(engine: Engine) -> None:
    async with engine.outsider(job) as web:
        for _ in range(2):
            await web.start(job([Cart.clear(), Log.clear()]), id="r")
        with pytest.raises(ValueError, match="belongs to job"):
            await web.start(job([Log.clear(), Cart.clear()]), id="r")


@pytest.mark.parametrize(
    ("renames", "message"),
    [({"shop.Cart": Log}, Log.clear()), ({"shop:Cart.clear": Log.empty}, Log.empty())],
)
def test_renames_keep_the_digest_of_a_method(renames: dict[str, Any], message: object) -> None:
    renamed = Values(renames).digest(message, with_owners=True)
    assert renamed == Values().digest(Cart.clear(), with_owners=True)


def sending(message: object) -> Any:
    return as_main(free_call(repr, message).then(free_wait_for_signal("go")))


@pytest.mark.parametrize("is_of_format_6", [False, True])
@simulated
async def test_a_replay_tells_the_methods_of_two_actors_apart(is_of_format_6: bool) -> None:
    engine = Engine("shop.db", {}, id="r")
    with starting_in_format_6() if is_of_format_6 else nullcontext():
        await engine.suspend(sending(Cart.clear()))
    async with engine.outsider(sending(Log.clear())) as changed:
        assert list(await changed.check()) == ([] if is_of_format_6 else ["r"])


REPEATED = ["x" * (1 << 20)] * 20  # too large to compare


@program
def count_texts(texts: list[str], *, begins_with_group: bool = False) -> Do[int]:
    step = free_call(abs, 1)
    yield from zip_(step, step) if begins_with_group else step
    return len(texts)


async def test_a_call_that_is_too_large_to_compare_cannot_have_an_id() -> None:
    async with ActorSystem() as system:
        with pytest.raises(Unencodable, match=r"call of count_texts .* with its repetitions"):
            await system.run_free(free_start(count_texts(REPEATED), id="count"))
        assert await system.run_free(free_start(count_texts([]), id="count")) == "count"
        assert await system.run_free(free_start(count_texts(REPEATED)))


async def start_counting() -> str:
    async with ActorSystem() as system:
        return await system.run_free(free_start(count_texts(REPEATED), id="count"))


@simulated
async def test_a_step_of_format_6_still_starts_such_a_call() -> None:
    engine = Engine("shop.db", {}, id="r")
    main = as_main(free_call(start_counting))
    async with engine.process(main) as durable:
        with starting_in_format_6():
            await durable.start(main(), id="r")
        assert await durable.result("r") == "count"


@pytest.mark.parametrize("begins_with_group", [False, True])
@simulated
async def test_only_format_6_runs_a_branch_that_is_too_large_to_compare(
    begins_with_group: bool,
) -> None:
    engine = Engine("shop.db", {}, id="r")
    large = count_texts(REPEATED, begins_with_group=begins_with_group)
    main = as_main(zip_(large, count_texts([])))
    async with engine.process(main) as durable:
        with starting_in_format_6():
            await durable.start(main(), id="old")
        assert await durable.result("old") == (20, 0)
        with pytest.raises(RunStuck, match=r"a concurrent program cannot start.* 16 MiB"):
            await durable.run(main(), id="new")


def test_a_digest_of_format_6_matches_the_digest_with_owners() -> None:
    values = Values()
    stored = values.strict_digest([Cart.clear()])
    assert stored == "9d142f21d21f566e"
    assert is_same_digest(stored, values.strict_digest([Cart.clear()], with_owners=True))


# ---------------------------------------------------------------- cancel


async def refund() -> None:
    raise ConnectionError


@program
def payment() -> Do[None]:
    yield from free_wait_for_signal("go").on_error(free_call(refund))


@program
def parent(depth: int) -> Do[None]:
    yield from free_run_child(parent(depth - 1) if depth else payment(), id=f"child {depth}")


@pytest.mark.thorough
@on_every_engine
async def test_each_cancel_says_that_a_stuck_descendant_blocks_it(engine: Engine) -> None:
    async def is_stuck() -> bool:
        return (await durable.status("child 0")).state == "stuck"

    async with engine.process(parent, payment) as durable:
        await durable.start(parent(1), id="r")
        await waits(durable, "child 0", GO)
        await durable.cancel("child 0")
        await until(is_stuck)
        for _ in range(4):
            with pytest.raises(RunStuck, match="its cancellation is stored, but has to wait"):
                await durable.cancel("r")
