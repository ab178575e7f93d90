"""What docs/storage/upgrades.md promises for messages, changelogs, tokens and pruning."""

import asyncio
import json
from copy import deepcopy
from datetime import UTC, datetime
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from releases.frozen import NEWEST
from releases.released_messages import (
    CODEC,
    DEAD_LETTER,
    ITEMS,
    METHOD_CODEC,
    PAYMENT,
    RECORDING,
    TIME,
    Sale,
    run_tables,
    samples,
)
from releases.released_runs import JOURNALS, Charge, DeclinedError, Item
from releases.released_stores import RELEASES
from releases.versions import OLDEST

from effactor import SendOptions
from effactor.errors import BadToken, RunTooNew
from effactor_interpreters.brokers.kafka import records
from effactor_interpreters.durable.transactions.pruning import prune_records
from effactor_interpreters.durable.transactions.records import RecordKey
from effactor_interpreters.redis import encoding
from effactor_interpreters.redis.server import Entry
from effactor_interpreters.simulation.choices.token import decode

WITH_METHODS = [path for path in RELEASES if path.name != OLDEST]
also_with_new_fields = pytest.mark.parametrize("has_new_fields", [False, True])


@pytest.fixture(params=RELEASES, ids=[path.name for path in RELEASES])
def stored(request: pytest.FixtureRequest) -> Any:
    return json.loads((request.param / "messages.json").read_bytes())


def test_this_release_still_writes_its_samples() -> None:
    saved = json.loads((JOURNALS / NEWEST / "messages.json").read_bytes())
    assert samples() == saved
    assert decode(saved["token"], "shop") == RECORDING


@also_with_new_fields
def test_the_records_of_kafka_are_read(stored: Any, *, has_new_fields: bool) -> None:
    def record(name: str) -> Mock:
        fields = stored["kafka"][name]
        headers = [(header, text.encode()) for header, text in fields["headers"].items()]
        if has_new_fields:
            headers.append(("effactor-new", b"1"))
        return Mock(
            key=fields["key"].encode,
            value=fields["value"].encode,
            headers=headers.copy,
            timestamp=lambda: (1, TIME.timestamp() * 1000),
        )

    message, key = records.read(record("message"), opens=True)
    assert (ITEMS._decode(message), key) == (Item("tea"), 7)
    for name, reply_to in ("ask", "replies"), ("reply", ""):
        envelope, _key = records.read(record(name), opens=True)
        assert (envelope.correlation_id, envelope.reply_to) == ("c", reply_to)
        assert ITEMS._decode(envelope.value) == Item("tea")
    ask, _key = records.read(record("ask"), opens=True)
    assert ask.asked_group == "shop-till"
    assert records.read_dead_letter(record("dead letter")) == DEAD_LETTER


@also_with_new_fields
def test_the_entries_of_redis_are_read(stored: Any, *, has_new_fields: bool) -> None:
    fields = {name.encode(): text.encode() for name, text in stored["redis"]["message"].items()}
    described = json.loads(stored["redis"]["error"])
    if has_new_fields:
        fields[b"new"] = b"1"
        fields[b"options"] = fields[b"options"].replace(b"{", b'{"new": 1, ', 1)
        described[0]["attributes"]["code"][3:] = ["", "new"]  # after its optional details
        described.append("new")
    options = SendOptions(id="m", correlation_id="c", headers={"tenant": "a"}, time_to_live=9.0)
    read = encoding.read_message(Entry(b"1-0", fields), CODEC)
    assert read == (Charge(5), options, TIME.timestamp())
    error = encoding.read_error(Charge(5), json.dumps(described).encode(), "till", CODEC)
    assert isinstance(error, DeclinedError)
    assert error.code == 3


@pytest.mark.parametrize("stored", WITH_METHODS, ids=lambda path: path.name, indirect=True)
def test_the_message_of_a_method_is_read_from_redis(stored: Any) -> None:
    fields = {name.encode(): text.encode() for name, text in stored["redis"]["method"].items()}
    assert encoding.read_message(Entry(b"1-0", fields), METHOD_CODEC).message == PAYMENT


@also_with_new_fields
def test_tables_and_joins_are_restored(stored: Any, *, has_new_fields: bool) -> None:
    if has_new_fields:
        for entries in stored["changelogs"].values():
            for key, text in entries.items():
                if key == "#latest":
                    entries[key] = f"{text} new"
                elif text.endswith("]"):
                    entries[key] = f'{text[:-1]}, "", "new"]'  # after a join event's details
            entries["#new"] = "1"
    seen = run_tables(stored["changelogs"], ["sales", "payments"])
    assert seen == [2, 2, {datetime(1970, 1, 1, tzinfo=UTC): 2}, (Sale("tea", 1), Sale("tea", 1))]


def test_a_changelog_of_a_later_format_is_left_alone(stored: Any) -> None:
    changelogs = {name: {"#format": "2", "new": "?"} for name in stored["changelogs"]}
    before = deepcopy(changelogs)
    with pytest.raises(Exception, match="a later release of effactor has written"):
        run_tables(changelogs, ["sales", "payments"])
    assert changelogs == before


@pytest.mark.parametrize("token", ["ef7:AAAA", "ef10:AAAA"])
def test_a_token_of_a_later_format_is_not_called_damaged(token: str) -> None:
    with pytest.raises(BadToken, match="a later version of effactor has written it"):
        decode(token, None)


def test_the_transactions_of_a_run_of_a_later_format_are_not_pruned() -> None:
    engine = AsyncMock()
    engine.status.side_effect = [RunTooNew("new", 99), LookupError()]
    page = [RecordKey("new/s/0", "new", "s"), RecordKey("gone/s/0", "gone", "s")]
    commit = AsyncMock(side_effect=[page, 1, []])
    asyncio.run(prune_records(engine, commit, 0))
    _journal, delete = commit.call_args_list[1].args
    assert delete.keywords == {"keys": ["gone/s/0"]}
