"""The builtins `sentinel` and `frozendict`. Earlier versions of Python do not collect this file."""

import dataclasses
from builtins import frozendict, sentinel
from dataclasses import dataclass, field

import pydantic
import pytest
from durable.every_engine import on_engines
from lives import as_main, events_of

from effactor import free_call, gather, program, pure
from effactor._internal.quoting import outlined
from effactor.errors import Undecodable, Unencodable
from effactor.interpreters import dry_run
from effactor.programs import checkpoint, step_key
from effactor.topics import Codec
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.formats import format_of
from effactor_interpreters.storage.values import Values, shares_mutable_part, shown

HERE = __name__
NOT_FOUND = sentinel("NOT_FOUND")
UNSET = sentinel("<unset>")


@dataclass(frozen=True)
class Profile:
    ALL = sentinel("Profile.ALL")

    email: object = UNSET
    limits: frozendict[str, int] = frozendict()
    token: object = field(default=None, repr=False)


class Quota(pydantic.BaseModel):
    x: frozendict[str, int]


class Page[T](pydantic.BaseModel):
    pass


def arrived(value):
    return Values().loads(Values().dumps(value))


@pytest.mark.parametrize("value", [NOT_FOUND, UNSET, Profile.ALL, pydantic.MISSING])
def test_a_sentinel_arrives_as_itself(value):
    assert arrived(value) is value
    assert arrived(Profile(value)).email is value


def test_the_tags_do_not_change():
    text = Values().dumps([NOT_FOUND, dataclasses.MISSING, frozendict({1: (2,)})])
    assert text.replace(HERE, "m") == (
        '[{"$sentinel":"m:NOT_FOUND"},{"$unset":null},{"$frozendict":[[1,{"$tuple":[2]}]]}]'
    )
    assert shown(text) == "[NOT_FOUND, unset, frozendict({1: (2,)})]"


@pytest.mark.parametrize("name", ["LOCAL", "NOT_FOUND"])
def test_a_sentinel_that_no_module_has_is_refused(name):
    with pytest.raises(Unencodable, match=f"the sentinel {name} is not found .* top level"):
        Values().dumps([sentinel(name)])


@pytest.mark.parametrize("name", [f"{HERE}:GONE", f"{HERE}:HERE", "this:s"])
def test_the_name_of_a_sentinel_finds_nothing_else(name):
    with pytest.raises(Undecodable, match=f"no sentinel {name} is loaded"):
        Values().loads(f'{{"$sentinel":"{name}"}}')


@pytest.mark.parametrize("argument", [str | NOT_FOUND, frozendict[str, int]])
def test_they_can_be_type_arguments(argument):
    assert type(arrived(Page[argument]())) is Page[argument]


@pytest.mark.parametrize(
    "value",
    [
        frozendict(b=1, a=[2]),
        {frozendict({(1, 2): 3}): 4},
        Profile(limits=frozendict(tea=2)),
        Quota(x=frozendict(a=1)),
    ],
)
def test_a_frozendict_arrives_as_it_left(value):
    assert repr(arrived(value)) == repr(value)


def test_a_digest_covers_the_entries_of_a_frozendict_in_any_order():
    digest = Values().strict_digest
    assert digest(frozendict(a=1, b=2)) == digest(frozendict(b=2, a=1))
    assert digest(frozendict(a=1)) != digest(frozendict(a=2))


def test_the_digests_of_format_7_stay_the_same():
    assert Values().strict_digest([NOT_FOUND]) == "d10b8b70a1fd93a9"
    assert Values().strict_digest(Quota(x=frozendict(a=1))) == "9d2fb38ad9005b13"
    assert (
        Values().digest([frozendict(a=1), Profile(limits=frozendict(a=1))], is_key=True)
        == "534f67b847abe9e9"
    )


@dataclass(frozen=True)
class Plan:
    limits: frozendict[str, int] = field(default_factory=frozendict)


def test_a_default_factory_and_an_exception_have_the_digests_of_format_7():
    assert Values().digest(Plan(), is_key=True) == "6ab1c26184c7b343"
    assert Values().strict_digest(ValueError(frozendict(a=1))) == "62eb2c23b8a7a7a1"


def test_a_registered_frozendict_keeps_its_codec_and_its_digest():
    codec = Codec().with_(frozendict, encode=dict, decode=frozendict)
    values = Values(conversions=codec._conversions)
    assert values.strict_digest(frozendict(a=1)) == "fcc28553049b82c1"
    assert values.dumps(frozendict(a=1)).startswith('{"$registered"')


class NotGiven(Exception):
    pass


def test_an_exception_of_an_unloaded_library_may_hold_its_sentinel():
    error = NotGiven(NOT_FOUND)
    substitute = Values().loads(Values().dumps(error).replace(HERE, "library"))
    assert Values().strict_digest(substitute) == Values().strict_digest(error)
    assert '{"$sentinel":"library:NOT_FOUND"}' in Values().dumps(substitute)


@pytest.mark.parametrize(
    ("old", "new"), [(NOT_FOUND, UNSET), (frozendict(a=1), frozendict(a=2))], ids=repr
)
def test_a_snapshot_notices_another_one(old, new):
    state = [old]
    snapshot = Values().snapshot(state)
    assert snapshot.matches(state)
    state[0] = new
    assert not snapshot.matches(state)


def test_only_the_items_of_a_frozendict_can_be_mutable_parts():
    constant = frozendict(a=NOT_FOUND)
    items = []
    assert not shares_mutable_part(Profile(constant), constant)
    assert shares_mutable_part(Profile(items), frozendict(a=items))


def test_live_output_has_no_text_of_a_frozendict():
    assert outlined(frozendict(user="ada")) == "frozendict({<str>: <str>})"


def find() -> object:
    return NOT_FOUND


def limits() -> frozendict[str, int]:
    return frozendict(tea=2)


def test_a_dry_run_has_an_empty_frozendict():
    seen = []
    dry_run(free_call(limits).map(seen.append))
    assert repr(seen) == "[frozendict()]"


@pytest.mark.parametrize("step", [find, limits])
def test_a_run_that_stores_one_has_format_8(step):
    text = Values().dumps(step())
    assert format_of([JournalEvent(1, 0.0, "step", body=text)]) == 8


@program
def counted():
    found = yield from free_call(find)
    total = yield from free_call(len, (yield from free_call(limits)))
    return found is NOT_FOUND, total


@on_engines("simulated")
async def test_a_workflow_gets_them_from_a_step_and_gives_them_to_another(engine):
    assert await engine.finish(counted) == (True, 1)


@program
def priced(_prices):
    return (yield from free_call(key_of_checkpoint))


async def key_of_checkpoint():
    return await checkpoint("price", own_key, frozendict(tea=2))


async def own_key(_prices):
    return step_key()


@on_engines("simulated")
async def test_branches_and_checkpoints_have_the_keys_of_format_7(engine):
    main = as_main(gather([priced(frozendict(tea=2)), pure(1)]))
    async with engine.process(main) as durable:
        [key, _] = await durable.run(main(), id="r")
        assert key.endswith("/0.0.0/4933dc6c6b8e2c26")
        [start, *_] = await events_of(durable)
        assert '"branch":"5ebc71192487bcf5"' in start.reaction
