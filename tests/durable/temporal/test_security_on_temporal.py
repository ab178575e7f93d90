"""Each sentence that SECURITY.md has about Temporal."""

import asyncio
import json
import re
from base64 import b64decode, b64encode
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path
from typing import Any, NoReturn, override

import pytest
from lives import DAY, Engine, as_main, let_fail, slow, ticking, waits
from temporal_node import TemporalNode
from temporal_servers import connected
from temporalio import workflow
from temporalio.api.common.v1 import Payload
from temporalio.client import Client
from temporalio.common import RawValue
from temporalio.converter import (
    DataConverter,
    PayloadCodec,
    SerializationContext,
    WithSerializationContext,
)
from temporalio.exceptions import ActivityError
from temporalio.service import RPCError, RPCStatusCode, WorkflowService
from temporalio.worker import Worker
from waiting import until

from effactor import Do, Succeeded, free_call, free_run_child, free_wait_for_signal, gather, program
from effactor.coordination import Limit
from effactor.errors import RunStuck, StoreFailed
from effactor.programs import Again, free_progress, step_key
from effactor_interpreters.durable.performing.run_steps import permit_body, permit_signal
from effactor_interpreters.durable.records.programs import Programs
from effactor_interpreters.durable.step_codec import StepCodec
from effactor_interpreters.durable.temporal.payloads import label_of, payload_of
from effactor_interpreters.durable.temporal.workflow_state import PERMIT, SignalItem
from effactor_interpreters.storage.values import Values

HIDDEN = "hunter2"
PAID: list[str] = []


@pytest.fixture
def shop(temporal_server: TemporalNode, tmp_path: Path) -> Engine:
    PAID.clear()
    return Engine(temporal_server.new_url(), {"store": tmp_path / "shop.db"})


def pay(cents: int) -> None:
    PAID.append(f"{cents} with {step_key()}")


@program
def paying() -> Do[Any]:
    cents = yield from free_wait_for_signal("go")
    yield from free_call(pay, cents)
    return cents


@workflow.defn(sandboxed=False)
class Forger:
    @workflow.run
    async def run(self, queue: str, key: str, step: str) -> str:
        try:
            result = await workflow.execute_activity(
                "step",
                args=[key, payload_of(step)],
                result_type=RawValue,
                task_queue=queue,
                start_to_close_timeout=timedelta(days=1),
            )
        except ActivityError:
            return "failed"
        return str(label_of(result)["fate"])


async def forge(shop: Engine, key: str, name: str) -> str:
    """Schedule the step `pay(5)` from a foreign workflow, with *name* in the place of "pay"."""
    values = Values()
    step = StepCodec(Programs("test", [paying], values)).dumps(free_call(pay, 5))
    arguments = shop.where.rpartition("/")[2], key, step.replace(":pay", f":{name}")
    client = await connected(shop.where)
    async with shop.process(paying), Worker(client, task_queue=shop.id, workflows=[Forger]):
        forging = client.execute_workflow("Forger", args=arguments, id=shop.id, task_queue=shop.id)
        return str(await ticking(forging))


async def test_a_forged_step_can_call_what_the_programs_use(shop: Engine) -> None:
    assert await forge(shop, f"{shop.id}/seed/0", "pay") == "outcome"
    assert [f"5 with {shop.id}/seed/0"] == PAID


@pytest.mark.parametrize("name", ["forge", "pay.__globals__"])
async def test_a_forged_step_cannot_name_anything_else(shop: Engine, name: str) -> None:
    assert await forge(shop, f"{shop.id}/seed/0", name) == "refused"


async def test_a_forged_step_cannot_have_the_key_of_another_workflow(shop: Engine) -> None:
    shop.id += "/seed"  # the key of the other workflow begins with this id, too
    assert await forge(shop, f"{shop.id}/0", "pay") == "failed"
    assert PAID == []


async def test_an_outcome_can_be_forged(shop: Engine) -> None:
    client = await connected(shop.where)
    main = as_main(free_call(slow, "true", DAY))
    async with shop.process(main) as durable:
        await durable.start(main(), id=shop.id)
        await shop.waits(durable, "call slow")
        step = client.get_async_activity_handle(workflow_id=shop.id, run_id=None, activity_id="0")
        forged = Values().dumps_exit(Succeeded("forged"))
        await step.complete(json.loads(forged))
        assert await ticking(durable.result(shop.id)) == "forged"


async def test_a_permit_can_be_forged(shop: Engine) -> None:
    only_one = Limit(shop.id, 1)

    @program
    def holding() -> Do[None]:
        yield from only_one.with_permit(free_wait_for_signal("go"))

    @program
    def queuing() -> Do[None]:
        yield from only_one.with_permit(free_call(pay, 5))

    async with shop.process(holding, queuing) as durable:
        await durable.start(holding(), id=shop.id)
        await shop.waits(durable, "signal 'go'")
        second = f"{shop.id} second"
        await durable.start(queuing(), id=second)
        await waits(durable, second, f"permit of Limit {shop.id!r}")
        handle = (await connected(shop.where)).get_workflow_handle(second)
        # The ticket is the key of the step that has asked for the permit, so it is public.
        history = await all_that_temporal_has(await connected(shop.where), second)
        key = rf"{re.escape(second)}/[0-9a-f]{{8}}/[\w.]+"
        ticket = re.findall(key, history.decode("latin-1"))[0]
        item = SignalItem(permit_signal(shop.id, ticket), permit_body(Values(), 0.0))
        await handle.signal(PERMIT, item.payload())
        await ticking(durable.result(second))
        assert len(PAID) == 1
        assert await durable.terminate(shop.id)  # it has held the only permit all the time


async def test_foreign_signals_that_cannot_be_decoded_are_set_aside(
    shop: Engine, caplog: pytest.LogCaptureFixture
) -> None:
    handle = (await connected(shop.where)).get_workflow_handle(shop.id)
    broken = Payload(metadata={"encoding": b"json/plain", "effactor": b"[["}, data=b"\xff{")
    await shop.suspend(paying)
    for value in b"7", RawValue(broken), RawValue(Payload()), {"$shared": "eval"}, {"$ref": "a"}:
        await handle.signal("go", value)
    await handle.signal("go", 5)
    async with shop.outsider(paying) as other:
        await until(other.runs)
        assert await other.check() == {}
    assert await shop.finish(paying) == 5
    assert caplog.text.count("has set aside the signal 'go'") == 5
    assert 'whose only key begins with "$"' in caplog.text
    assert "a later release" not in caplog.text


async def test_our_own_signal_is_not_set_aside_by_code_that_cannot_decode_it(shop: Engine) -> None:
    await shop.suspend(paying)
    bank = object()
    async with shop.process(paying, shared={"bank": bank}) as durable:
        pass
    await durable.signal(shop.id, "go", bank)
    with pytest.raises(RunStuck, match="bank"):
        await shop.finish(paying)


@pytest.mark.parametrize(("name", "arguments"), [("eval", ["1"]), ("paying", [b"?", 7])])
async def test_a_foreign_workflow_is_stuck(shop: Engine, name: str, arguments: list[Any]) -> None:
    client = await connected(shop.where)
    queue = shop.where.rpartition("/")[2]
    async with shop.process(paying) as durable:
        await client.start_workflow(name, args=arguments, id=shop.id, task_queue=queue)
        with pytest.raises(RunStuck):
            await ticking(durable.result(shop.id))
        assert await durable.terminate(shop.id)


class Scrambling(PayloadCodec, WithSerializationContext):
    """Stands for encryption. Like a codec with many keys, it needs the context of each payload."""

    def __init__(self, context: object = None) -> None:
        self._context = repr(context).encode()

    @override
    def with_context(self, context: SerializationContext) -> Scrambling:
        return Scrambling(context)

    @override
    async def encode(self, payloads: Sequence[Payload]) -> list[Payload]:
        metadata = {"encoding": b"scrambled", "context": self._context}
        texts = (b64encode(payload.SerializeToString()) for payload in payloads)
        return [Payload(metadata=metadata, data=text) for text in texts]

    @override
    async def decode(self, payloads: Sequence[Payload]) -> list[Payload]:
        assert all(payload.metadata["context"] == self._context for payload in payloads)
        return [Payload.FromString(b64decode(payload.data)) for payload in payloads]


def decline(text: str) -> None:
    raise ValueError(text)


def revealing(last: Any) -> Any:
    @program
    def secretive(text: str) -> Do[None, Any]:
        yield from free_call(slow, text, DAY).timeout(0.01).attempt()
        yield from free_call(slow, (yield from free_wait_for_signal("go")), 0)
        yield from free_call(last, text)

    return secretive


async def all_that_temporal_has(client: Client, run: str) -> bytes:
    handle = client.get_workflow_handle(run)
    records: list[Any] = [(await handle.describe()).raw_description]
    records += (await handle.fetch_history()).events
    records += [listed.raw_info async for listed in client.list_workflows(f"WorkflowId = '{run}'")]
    return b"".join(record.SerializeToString() for record in records)


async def test_with_a_codec_no_argument_result_step_or_failure_is_plain(shop: Engine) -> None:
    converter = DataConverter(payload_codec=Scrambling())
    shop.options["queue"] = shop.where.rpartition("/")[2]
    client = await Client.connect(shop.where.split("/")[2], data_converter=converter)
    shop.where = client
    old = revealing(decline)
    async with shop.process(old) as durable:
        await durable.start(old(HIDDEN), id=shop.id)
        await shop.waits(durable, "signal 'go'")
        await durable.signal(shop.id, "go", HIDDEN)
        with pytest.raises(RunStuck, match=HIDDEN):
            await durable.result(shop.id)
        assert HIDDEN in (await durable.status(shop.id)).reason
    stored = await all_that_temporal_has(client, shop.id)
    assert not re.search(rb"\b[0-9a-f]{8}-[0-9a-f]{32}\b", stored)  # the run's seed

    @program
    def secretive(text: str) -> Do[None]:
        yield from free_call(decline, text)

    async with shop.process(secretive) as durable:
        await durable.resume(shop.id)
        with pytest.raises(RunStuck, match="this code begins `call decline`"):
            await ticking(durable.result(shop.id))
        stored += await all_that_temporal_has(client, shop.id)
        await durable.terminate(shop.id)
    stored += await all_that_temporal_has(client, shop.id)
    assert b"secretive" in stored
    assert HIDDEN.encode() not in stored
    assert b"decline" not in stored


async def test_a_run_that_was_terminated_for_an_undecodable_signal_has_a_status(
    shop: Engine,
) -> None:
    without_codec = await connected(shop.where)
    converter = DataConverter(payload_codec=Scrambling())
    shop.options["queue"] = shop.where.rpartition("/")[2]
    shop.where = await Client.connect(shop.where.split("/")[2], data_converter=converter)
    async with shop.outsider(paying) as web:
        await web.start(paying(), id=shop.id)
        await without_codec.get_workflow_handle(shop.id).signal("go", 5)
        assert await web.terminate(shop.id)

        status = await web.status(shop.id)

    assert (status.state, status.unread_signals) == ("cancelled", ())


async def test_an_outage_does_not_make_a_terminated_run_seem_to_have_no_unread_signals(
    shop: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    def unavailable(*_arguments: object, **_options: object) -> NoReturn:
        raise RPCError("the server restarts", RPCStatusCode.UNAVAILABLE, b"")

    async with shop.outsider(paying) as web:
        await web.start(paying(), id=shop.id)
        await web.signal(shop.id, "unread")
        assert await web.terminate(shop.id)
        monkeypatch.setattr(WorkflowService, "get_workflow_execution_history_reverse", unavailable)

        with pytest.raises(StoreFailed, match="the server restarts"):
            await web.status(shop.id)


@program
def secretive_child(text: str, is_first: bool) -> Do[Any]:
    if is_first:
        yield from free_progress(text)
        return Again(secretive_child((yield from free_wait_for_signal("go")), False))
    return (yield from gather([Limit(text, 1).with_permit(free_call(slow, text, 0))] * 2))


@program
def declining_child(text: str) -> Do[None, ValueError]:
    yield from free_call(decline, text).refine(ValueError)


@program
def secretive_parent(text: str, child: str) -> Do[Any, ValueError]:
    with suppress(ValueError):
        yield from free_run_child(declining_child(text))
    texts = yield from free_run_child(secretive_child(text, True), id=child)
    yield from free_wait_for_signal("go")
    return texts


async def test_a_codec_hides_children_limits_progress_and_keys_also_without_a_cache(
    shop: Engine,
) -> None:
    shop.options["queue"] = shop.where.rpartition("/")[2]
    uncached = await connected(shop.where, max_cached_workflows=0)
    config = uncached.config()
    config["data_converter"] = DataConverter(payload_codec=Scrambling())
    client = Client(**config)
    shop.where = client
    child = f"{shop.id} child"
    async with shop.process(secretive_parent, secretive_child, declining_child) as durable:
        await durable.start(secretive_parent(HIDDEN, child), id=shop.id)
        await waits(durable, child, "signal 'go'")
        await durable.signal(child, "misspelled")
        await durable.signal(child, "go", HIDDEN, key=HIDDEN)
        stored = await all_that_temporal_has(client, child)
        await shop.waits(durable, "signal 'go'")
        assert await durable.check() == {}  # it reads the exits of the children from outside
        await durable.signal(shop.id, "go")
        assert await ticking(durable.result(shop.id)) == [HIDDEN, HIDDEN]
        await until(lambda: durable.runs("succeeded", prefix=child))
        [status] = await durable.runs(prefix=child)
    assert status.progress == HIDDEN
    assert status.unread_signals == ("misspelled",)
    for run in shop.id, child:
        stored += await all_that_temporal_has(client, run)
    assert HIDDEN.encode() not in stored


@dataclass
class Gateway:
    api_key: str

    async def charge(self, card: Card) -> None:
        await asyncio.sleep(0)
        raise ValueError(card)


@dataclass(frozen=True)
class Card:
    holder: str
    number: str = field(repr=False)


@program
def charging(gateway: Gateway, card: Card) -> Do[None]:
    yield from free_call(gateway.charge, card)


async def test_no_text_shows_a_shared_object_or_a_hidden_field(shop: Engine) -> None:
    gateway = Gateway(HIDDEN)
    async with shop.process(charging, shared={"gateway": gateway}) as durable:
        with pytest.raises(ValueError, match="ada"):
            await let_fail(durable, charging(gateway, Card("ada", "4242-4242")), shop.id)
    stored = await all_that_temporal_has(await connected(shop.where), shop.id)
    assert HIDDEN.encode() not in stored
    assert b"holder='ada'" in stored
    assert b"'4242-4242'" not in stored  # as in a text; the stored value has it as JSON
