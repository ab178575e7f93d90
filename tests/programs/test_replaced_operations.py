"""`copy.replace` changes fields of an operation, and checks them as its builder does."""

import copy
import math
import re
from datetime import timedelta
from typing import Any

import pytest

from effactor import (
    Actor,
    ActorRef,
    Do,
    actors,
    free_ask,
    free_call,
    free_inbox,
    free_join,
    free_log,
    free_lookup,
    free_now,
    free_random,
    free_self,
    free_sleep,
    free_spawn,
    free_start,
    free_stop,
    free_tell,
    free_thread,
    free_unwatch,
    free_uuid,
    free_wait_for_signal,
    free_watch,
    handle,
    program,
    programs,
    pure,
)
from effactor.actors import Ask, AskEphemeral, OpenInbox, SendOptions, free_ask_stream
from effactor.interpreters import dry_run
from effactor.programs import Operation, Sleep, free_patched
from effactor.topics import free_publish, topic

SHOP: ActorRef[Any] = ActorRef.at("/shop")
SHADOW: ActorRef[Any] = ActorRef.at("/shadow")
URGENT = SendOptions(priority=1)
BY_LENGTH = topic("orders", str, key=len)


class Till(Actor[Any]):
    def on_receive(self, message: object) -> None: ...


@program
def buy() -> Do[int]:
    return (yield from pure(1))


async def fetch() -> None: ...


# A field, a builder that takes its value, two good values, and a bad one.
FIELDS: list[tuple[str, Any, object, object, object]] = [
    ("ref", lambda v: free_ask(v, "m", timeout=math.inf, options=URGENT), SHOP, SHADOW, "/shop"),
    ("time_limit", lambda v: free_ask(SHOP, "m", timeout=v), None, timedelta(seconds=2), "2"),
    ("options", lambda v: free_ask(SHOP, "m", options=v), URGENT, None, {}),
    ("time_limit", lambda v: free_ask(Till, "m", timeout=v), 1, None, math.nan),
    ("credits", lambda v: free_ask_stream(SHOP, "m", timeout=1, credits=v), 1, 2, 0),
    ("ref", lambda v: free_tell(v, "m", options=URGENT), SHOP, SHADOW, None),
    ("mode", lambda v: free_stop(SHOP, v), "graceful", "now", "soon"),
    ("ref", free_join, SHOP, SHADOW, None),
    ("ref", free_watch, SHOP, SHADOW, None),
    ("ref", free_unwatch, SHOP, SHADOW, None),
    ("name", lambda v: free_spawn(Till, v, reentrant=True, dispatcher=None), None, "a", 3),
    ("path", free_lookup, "/a", "/b", "b"),
    ("message_type", free_inbox, int, str, 3),
    ("function", lambda v: free_call(v, 1, a=2), str, fetch, buy),
    ("function", lambda v: free_thread(v, 1, a=2), str, int, fetch),
    ("seconds", free_sleep, 1, timedelta(seconds=2), math.inf),
    ("level", lambda v: free_log(v, "text", a=1), "info", "error", "loud"),
    ("name", free_patched, "a", "b", 3),
    ("name", lambda v: free_wait_for_signal(v, int), "a", "b", "\tb"),
    ("id", lambda v: free_start(buy(), id=v), None, "a", ""),
    ("message", lambda v: free_publish(BY_LENGTH, v), "tea", "cake", 3),
    ("message", lambda v: free_publish(BY_LENGTH, v, key="k"), "tea", "cake", 3),
]
WITHOUT_FIELDS: list[Any] = [free_now(), free_random(), free_uuid(), free_self()]


def test_the_tables_have_each_public_operation() -> None:
    public = [getattr(module, name) for module in (programs, actors) for name in module.__all__]
    classes = {each for each in public if isinstance(each, type) and issubclass(each, Operation)}
    samples = [build(old) for _, build, old, _, _ in FIELDS] + WITHOUT_FIELDS
    assert classes - set(map(type, samples)) == {Operation}


def test_a_copy_is_what_the_builder_makes_of_the_new_value() -> None:
    for name, build, old, new, _ in FIELDS:
        original = build(old)
        assert copy.replace(original, **{name: new}) == build(new)
        assert copy.replace(original) == original == build(old)
    assert [copy.replace(each) for each in WITHOUT_FIELDS] == WITHOUT_FIELDS


def test_a_bad_value_raises_the_error_of_the_builder() -> None:
    for name, build, old, _, bad in FIELDS:
        with pytest.raises((TypeError, ValueError)) as expected:
            build(bad)
        with pytest.raises(expected.type, match=re.escape(str(expected.value))):
            copy.replace(build(old), **{name: bad})


@pytest.mark.parametrize(
    ("operation", "changes", "text"),
    [
        (free_ask(SHOP, "m"), {"timeout": 2}, "no field 'timeout'; its fields are .*time_limit"),
        (free_now(), {"zone": 2}, "Now has no field 'zone'; it has no fields"),
        (free_sleep(1), {"_due": 2}, "no field '_due'"),
        (free_call(str), {"args": "tea"}, "args must be a tuple"),
        (free_call(fetch), {"in_thread": True}, "a thread cannot run"),
        (free_spawn(Till), {"props": None}, "props must be"),
        (free_log("info", "a"), {"fields": 3}, "must be a mapping"),
    ],
)
def test_a_wrong_field_is_refused(operation: Any, changes: dict[str, object], text: str) -> None:
    with pytest.raises(TypeError, match=text):
        copy.replace(operation, **changes)


def test_fields_that_no_builder_takes_are_kept() -> None:
    assert copy.replace(Sleep(1, True, "c", 5), seconds=2) == Sleep(2, True, "c", 5)
    named = AskEphemeral[Any, Any](Till, "m", None, None, "till")
    assert copy.replace(named, time_limit=2) == AskEphemeral(Till, "m", 2, None, "till")
    receive: Any = OpenInbox[Any](str).new_inbox("a").receive()
    assert copy.replace(receive, value_type=int).name == receive.name


def test_a_handler_redirects_the_asks_of_a_workflow() -> None:
    @program
    def order() -> Do[Any, Any]:
        return (yield from free_ask(SHOP, "tea", timeout=5))

    def redirect(ask: Ask) -> Ask:
        return copy.replace(ask, ref=SHADOW)

    trace = dry_run(handle(Ask)(redirect)(order()), answers={"tea": 1})
    assert "ask /shadow 'tea'" in str(trace)
