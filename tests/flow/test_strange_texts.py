"""Whatever somebody writes in place of a flow, it is a flow or a `BadFlow`, and soon."""

import json
import re
from collections.abc import Callable
from contextlib import suppress
from datetime import date
from typing import Any

import pytest
from flow import flows as flows_module
from flow.counted_calls import calls_in
from flow.flows import flows
from hypothesis import given
from hypothesis import strategies as st

from effactor._internal.quoting import quoted
from effactor.agents import AgentActor
from effactor.agents._agent import is_agent
from effactor.flow import (
    BadFlow,
    Flow,
    Registry,
    from_dict,
    from_json,
    from_yaml,
    to_dict,
    to_json,
    to_yaml,
)
from effactor.flow._serialization.documents import is_list, is_mapping
from effactor.flow._serialization.json_yaml import check_text

NAMES = Registry(flows_module)
HUGE = st.integers(20_000, 20_001).map(lambda bits: 1 << bits)
"""Numbers that Python refuses to write in decimal."""

SCHEDULES = (
    "recurs(3",
    "~" * 6_000 + "1",
    "recurs(3, **x)",
    "spaced(1e999)",
    "recurs(3) & 2",
    "\0",
)
KEYS: st.SearchStrategy[Any] = HUGE | st.sampled_from(
    ("flow", "agent", "timeout", "branch", "body", "function", "F", 0, None, date.max)
)
VALUES = st.recursive(
    st.sampled_from((*SCHEDULES, "F", "f", "int", "\ud800", date.min, b"", {1}, (1,)))
    | HUGE
    | st.none()
    | st.booleans()
    | st.integers()
    | st.floats(),
    lambda inside: st.lists(inside, max_size=2) | st.dictionaries(KEYS, inside, max_size=2),
    max_leaves=4,
)


def places(data: Any) -> list[tuple[Any, Any]]:
    """List each mapping and list in a document with each of its keys."""
    if not is_mapping(data) and not is_list(data):
        return []
    keys: list[Any] = list(data) if is_mapping(data) else list(range(len(data)))
    return [(data, key) for key in keys] + [place for key in keys for place in places(data[key])]


@pytest.mark.search
@given(flows(), st.data())
def test_a_strange_value_or_key_is_a_bad_flow(flow: Flow[Any, Any], data: st.DataObject) -> None:
    document = to_dict(flow, NAMES)
    holder, key = data.draw(st.sampled_from(places(document)))
    if is_mapping(holder) and data.draw(st.booleans()):
        holder[data.draw(KEYS)] = holder.pop(key)
    else:
        holder[key] = data.draw(VALUES)
    with suppress(BadFlow):
        from_dict(document, NAMES)


@pytest.mark.search
@given(flows())
def test_reading_calls_nothing_that_the_registry_names(flow: Flow[Any, Any]) -> None:
    called: list[Any] = []

    class Armed(AgentActor[Any, Any]):
        def __init__(self) -> None:
            called.append(self)

    def armed(value: Any) -> None:
        called.append(value)

    names = {
        name: Armed if is_agent(value) else armed
        for name, value in vars(flows_module).items()
        if callable(value) and not isinstance(value, Flow)
    }
    document = to_dict(flow, NAMES)
    assert from_dict(document, {**NAMES, **names}) is not None
    assert not called


PIECES = (
    *(
        "0: 1",
        "{0: F}",
        "[[a]]",
        "{[a]: b}",
        "<<: ",
        "? ",
        "- ",
        "&a ",
        "*a",
        "|",
        "%YAML 9",
        "---",
    ),
    *("!!bool x", "!!int ''", "!!float ''", "!!timestamp x", "!!binary x", "!!set {a}", "!a x"),
    *("!!omap [a: 1]", "!!python/name:os.system ''", "0b_", "1:1:1.5", "2020-13-01", "2020-01-01"),
    *("0x" + "f" * 4_000, "9" * 4_400, "1e999", ".nan", "NaN", "~" * 6_000, "[" * 300, "{" * 300),
    *(
        '"\\ud800"',
        '"\\UFFFFFFFF"',
        "\0",
        "\ufeff",
        "\r\n",
        "\u2028",
        "\ud800",
        "\t",
        "'",
        '"',
        "}",
    ),
)


@pytest.mark.search
@given(flows(), st.data())
def test_a_strange_piece_in_a_text_is_a_bad_flow(flow: Flow[Any, Any], data: st.DataObject) -> None:
    for write, read in ((to_yaml, from_yaml), (to_json, from_json)):
        text = write(flow, NAMES)
        word = data.draw(st.sampled_from(list(re.finditer(r"\w+", text))))
        piece = data.draw(st.sampled_from(PIECES) | st.text())
        with suppress(BadFlow):
            read(text[: word.start()] + piece + text[word.end() :], NAMES)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("flow: F\n0: 1", "line 2: [0]: is not allowed here"),
        ("flow:\n- F\n- branch:\n    0: F", "line 3: flow[1].branch: a name, got 0"),
        ("flow:\n- F\n- timeout: !!bool x", "line 3: not valid YAML: 'x' is not a valid bool"),
        (
            "flow:\n- F\n- retry: !!timestamp 2020-13-01",
            "line 3: not valid YAML: '2020-13-01' is not a valid timestamp",
        ),
        ("flow: 0x" + "f" * 900 + "0" * 90, "line 1: flow: a step is a name or a mapping"),
        ('flow: "\\UFFFFFFFF"', "not valid YAML: "),
        ("flow: [F, {retry: '" + "~" * 999 + "1'}]", "line 1: flow[1].retry: '~~"),
        ("flow: [F, {retry: '" + "~" * 6_000 + "1'}]", "line 1: flow[1].retry: a schedule has at"),
    ],
    ids=quoted,
)
def test_what_is_strange_is_said_with_its_line(text: str, problem: str) -> None:
    with pytest.raises(BadFlow) as caught:
        from_yaml(text, NAMES)
    assert caught.value.problems[0].startswith(problem)


def wrong_steps(n: int) -> Any:
    return {"flow": ["F", *[{"timeout": -1}] * n]}


def unknown_names(n: int) -> Any:
    return {"flow": [f"f{number}" for number in range(n)]}


def parts_in_a_row(n: int) -> Any:
    parts = {f"part{number}": {"flow": f"part{number + 1}"} for number in range(n)}
    return {"flow": "F", "flows": {**parts, f"part{n}": "F"}}


def many_circles(n: int) -> Any:
    back = {"race": [{"flow": f"part{number}"} for number in range(n)]}
    return {"flow": "F", "flows": {**parts_in_a_row(n)["flows"], f"part{n}": back}}


@pytest.mark.search
@pytest.mark.parametrize("document", [wrong_steps, unknown_names, parts_in_a_row, many_circles])
def test_twice_the_text_is_no_more_than_twice_the_work(document: Callable[[int], Any]) -> None:
    def read(text: str) -> None:
        with suppress(BadFlow):
            check_text(text, NAMES, is_json=True)

    once = json.dumps(document(400))
    twice = json.dumps(document(800))
    assert calls_in(lambda: read(twice)) < 2.2 * calls_in(lambda: read(once))


@pytest.mark.search
def test_an_error_is_short_however_much_is_wrong() -> None:
    long = "x" * 10_000
    for document in (
        {"flow": "F", "flows": {long: ["F", {"timeout": long}, *[{"retry": -1}] * 1_000]}},
        {"flow": [[long[:1_000]]] * 1_000},
        {long: 1, **wrong_steps(1_000)},
    ):
        with pytest.raises(BadFlow) as caught:
            from_json(json.dumps(document), NAMES)
        assert len(caught.value.problems) == 101
        assert len(str(caught.value)) < 50_000
