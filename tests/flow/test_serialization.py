"""A flow, its dictionary, its JSON and its YAML say the same; nothing else is read."""

import json
from functools import partial
from types import ModuleType
from typing import Any

import jsonschema
import pytest
from effort import scaled
from flow import flows as flows_module
from flow.flows import Chunks, F, G, Slow, both, f, flows, g, is_even, step, told
from hypothesis import given
from ruamel.yaml import YAML

from effactor import exponential, recurs, spaced
from effactor.agents import AgentActor
from effactor.flow import (
    BadFlow,
    Flow,
    Registry,
    agent,
    from_dict,
    from_json,
    from_yaml,
    loop_with_state,
    pure,
    schema,
    to_dict,
    to_json,
    to_yaml,
)
from effactor.moa import moa_layer, moa_tree

NAMES = Registry(flows_module)
SCHEMA: Any = jsonschema.Draft202012Validator(schema(NAMES))


@pytest.mark.search
@given(flows())
def test_all_three_forms_give_back_an_equal_flow(flow: Flow[Any, Any]) -> None:
    written = to_dict(flow, NAMES)
    assert from_dict(written, NAMES) == flow
    assert from_json(to_json(flow, NAMES), NAMES) == flow
    assert from_yaml(to_yaml(flow, NAMES), NAMES) == flow
    assert YAML(typ="safe").load(to_yaml(flow, NAMES)) == written
    assert json.loads(to_json(flow, NAMES)) == written
    SCHEMA.validate(written)
    # Without a registry the names are those that every registry knows.
    assert from_dict(to_dict(flow), NAMES) == flow


def chained(n: int) -> Flow[Any, Any]:
    flow: Flow[Any, Any] = pure(f)
    for _ in range(n):
        flow = flow.map(g)
    return flow


def nested(n: int) -> Flow[Any, Any]:
    flow: Flow[Any, Any] = pure(f)
    for _ in range(n):
        flow = pure(g).flat_map(flow.map(f))
    return flow


def recovering(n: int) -> Flow[Any, Any]:
    flow: Flow[Any, Any] = agent(F)
    for _ in range(n):
        flow = agent(G).recover_with(flow)
    return flow


@pytest.mark.search
@pytest.mark.parametrize("make", [chained, nested, recovering])
def test_deep_flows_are_written_and_read(make: Any) -> None:
    flow = make(scaled(2_000))
    written = to_json(flow, NAMES)
    assert from_json(written, NAMES) == flow


def test_yaml_reads_like_the_python(capsys: pytest.CaptureFixture[str]) -> None:
    flow = agent(F).zip(agent(G)).map(both).flat_map(agent(Slow, timeout=5)).fallback_to(agent(G))
    assert (
        to_yaml(flow.retry(exponential(0.1) & recurs(3)), NAMES)
        == """\
format: effactor.flow/1
flow:
- F
- zip: G
- map: both
- agent: Slow
  timeout: 5
- fallback_to: G
- retry: exponential(0.1) & recurs(3)
"""
    )


def test_people_may_name_parts_and_leave_out_the_format() -> None:
    text = """
    flows:
      checked:
        - flow: drafted
        - filter: is_even
      drafted: [F, {map: f}]
    flow:
      - flow: checked
      - G
    """
    assert from_yaml(text, NAMES) == agent(F).map(f).filter(is_even).flat_map(agent(G))


def test_mixtures_of_agents_are_written_too() -> None:
    tree = moa_tree([moa_layer([F, G], Chunks, timeout=5), moa_layer([F], G)])
    assert from_yaml(to_yaml(tree, NAMES), NAMES) == tree
    assert from_yaml(to_yaml(tree, NAMES), {"F": F, "G": G, "Chunks": Chunks}) == tree


@pytest.mark.parametrize("state", [0, None, "a", [1, {"a": 2}], {"function": "f"}, {}, f])
def test_the_state_of_a_loop_survives(state: Any) -> None:
    body: Any = pure(step)
    flow = loop_with_state(body, init_state=state, max_iter=3)
    assert from_json(to_json(flow, NAMES), NAMES) == flow


@pytest.mark.parametrize("state", ["!!timestamp 2020-01-01", ".nan", ".inf", "{1: 2}"])
def test_a_state_that_json_does_not_hold_is_refused(state: str) -> None:
    text = f"flow: {{loop_with_state: {{body: F, init_state: {{value: {state}}}}}}}"
    with pytest.raises(BadFlow, match=r"init_state: .* cannot be written as JSON; put a text in"):
        from_yaml(text, NAMES)
    quoted = from_yaml(text.replace(state, f"'{state}'"), NAMES)
    assert from_json(to_json(quoted, NAMES), NAMES) == quoted


# ------------------------------------------------------------ what cannot be written


@pytest.mark.parametrize("number", [float("nan"), float("-inf")])
def test_json_has_no_numbers_that_are_none(number: float) -> None:
    body: Any = pure(step)
    flow: Flow[Any, Any] = loop_with_state(body, init_state=[number])
    with pytest.raises(BadFlow, match="cannot be written as JSON; use a function"):
        to_json(flow, NAMES)


def test_what_has_no_name_is_an_error_with_all_places() -> None:
    odd: Any = partial(g, 1)

    def local(value: Any) -> Any:
        return value

    flow: Any = pure(local).zip(pure(f).map(odd)).flat_map(pure(told).map("".join))
    with pytest.raises(BadFlow) as caught:
        to_dict(flow)
    first, second, third = caught.value.problems
    assert first.startswith("flow[0].pure: test_what_has_no_name")
    assert "<locals>.local has no name" in first
    assert second.startswith("flow[1].zip[1].map: functools.partial(")
    assert third.startswith("flow[2].flat_map[1].map: str.join has no name")


def test_a_registry_gives_a_name_to_anything() -> None:
    double = partial(pow, 2)
    flow = pure(double).map(f)
    names = Registry(flows_module, double=double)
    assert to_dict(flow, names)["flow"] == [{"pure": "double"}, {"map": "f"}]
    assert from_dict(to_dict(flow, names), names) == flow


class Clerk:
    """Has methods of every kind."""

    def write(self, given: Any) -> Any:
        """Return it."""
        return given

    @classmethod
    def read(cls, given: Any) -> Any:
        """Return it."""
        return given


def test_a_method_is_found_again_by_the_name_that_it_was_given() -> None:
    clerk = Clerk()
    comma = ", "
    names = Registry(write=clerk.write, read=Clerk.read, join=comma.join)
    flow = pure(clerk.write).map(Clerk.read).map(comma.join)
    assert to_dict(flow, names)["flow"] == [{"pure": "write"}, {"map": "read"}, {"map": "join"}]
    with pytest.raises(BadFlow, match=r"Clerk\.write has no name"):
        to_dict(pure(Clerk().write), names)


def test_a_named_flow_may_have_a_limited_time_like_an_agent() -> None:
    names = Registry(F=F, both=agent(F).map(f))
    limited = {"agent": "both", "timeout": 3}
    assert from_dict({"flow": limited}, names) == agent(F).map(f).timeout(3)
    with pytest.raises(BadFlow, match="timeout: seconds must be a number"):
        from_dict({"flow": {"agent": "both", "timeout": "x"}}, names)


def test_more_than_data_and_schedules_with_functions_cannot_be_written() -> None:
    body: Any = pure(step)
    flow: Any = loop_with_state(body, init_state=(1, 2)).retry(spaced(1).while_(bool))
    with pytest.raises(BadFlow) as caught:
        to_json(flow)
    assert [problem.partition(":")[0] for problem in caught.value.problems] == [
        "flow[0].loop_with_state.init_state",
        "flow[1].retry",
    ]


# ------------------------------------------------------------ names


class Outer:
    class F(AgentActor[Any, int]):
        """Another agent of that name."""


def test_two_classes_of_one_name_are_never_confused() -> None:
    other: Any = type("F", (AgentActor,), {"__module__": "elsewhere", "__qualname__": "F"})
    names = Registry({"one": F, "two": other})
    flow: Any = agent(F).flat_map(agent(other))
    assert to_dict(flow)["flow"] == [f"{F.__module__}:F", "elsewhere:F"]
    assert from_dict(to_dict(flow), names) == flow
    with pytest.raises(BadFlow, match=r"'F' is ambiguous: write 'flow\.flows:F' or 'elsewhere:F'"):
        from_dict({"flow": "F"}, names)
    assert Registry({"x": Outer.F})._name_of(Outer.F) == "x"


def module(name: str, **members: Any) -> ModuleType:
    """Make a module."""
    new_module = ModuleType(name)
    vars(new_module).update(members)
    return new_module


def made_in(home: str, name: str) -> Any:
    """Make an agent's class, as a module defines it."""
    return type(name, (AgentActor,), {"__module__": home, "__qualname__": name})


def test_two_flows_of_one_name_are_never_confused() -> None:
    one = agent(F)
    other = agent(G)
    names = Registry(module("here", article=one), module("there", article=other))
    with pytest.raises(BadFlow, match="'article' is ambiguous: write 'here:article' or 'there:"):
        from_dict({"flow": "article"}, names)
    assert from_dict({"flow": "there:article"}, names) is other
    assert names._name_of(one) == "here:article"
    # The very same flow in two modules is no other.
    names = Registry(module("here", article=one), module("there", article=one))
    assert from_dict({"flow": "article"}, names) is one


def test_a_package_gives_what_it_takes_from_its_own_modules() -> None:
    search = made_in("shop.agents.search", "Search")
    parse = made_in("json", "Parse")
    names = Registry(module("shop.agents", Search=search, Parse=parse))
    assert from_dict({"flow": "Search"}, names) == agent(search)
    assert names._name_of(search) == "Search"
    with pytest.raises(BadFlow, match="'Parse' is not in the registry"):
        from_dict({"flow": "Parse"}, names)


def test_a_module_gives_what_its_all_names_and_nothing_else() -> None:
    parse = made_in("json", "Parse")
    secret = made_in("shop", "Secret")
    names = Registry(module("shop", Reader=parse, Secret=secret, __all__=["Reader", "Gone"]))
    assert from_dict({"flow": "Reader"}, names) == agent(parse)
    assert from_dict(to_dict(agent(parse), names), names) == agent(parse)
    with pytest.raises(BadFlow, match="'Secret' is not in the registry"):
        from_dict({"flow": "Secret"}, names)


def test_a_private_name_is_registered_only_if_it_is_named() -> None:
    private = made_in("shop", "_Refund")
    whole = Registry(module("shop", _Refund=private, _flow=agent(private)))
    for name in "_Refund", "shop:_Refund", "_flow":
        with pytest.raises(BadFlow, match="is not in the registry"):
            from_dict({"flow": name}, whole)
    for names in Registry(_Refund=private), module("shop", _Refund=private, __all__=["_Refund"]):
        assert from_dict({"flow": "_Refund"}, names) == agent(private)


def test_a_decorated_function_is_not_the_one_inside() -> None:
    def plain(value: Any) -> Any:
        return value

    def loud(value: Any) -> Any:
        return value

    for function in (plain, loud):
        function.__module__ = "shop"
        function.__qualname__ = "plain"
    names = Registry(module("shop", plain=plain, loud=loud))
    for function, name in ((plain, "plain"), (loud, "loud")):
        assert to_dict(pure(function), names)["flow"] == {"pure": name}
        assert from_dict({"flow": {"pure": name}}, names) == pure(function)


def test_what_is_no_source_of_names_is_refused_with_the_way_out() -> None:
    wrong: Any = F
    with pytest.raises(TypeError, match=r"got <class 'flow\.flows\.F'>; write Registry\(F=F\)"):
        Registry(wrong)
    with pytest.raises(TypeError, match=r"got <class 'flow\.flows\.F'>; write Registry\(F=F\)"):
        from_dict({"flow": "F"}, wrong)
    text: Any = "flows"
    with pytest.raises(
        TypeError, match="got 'flows'; import the module and pass the module object"
    ):
        Registry(text)


def test_a_branch_for_all_the_rest_can_be_written() -> None:
    flow = agent(F).branch({int: agent(G), object: agent(F)})
    assert from_yaml(to_yaml(flow, NAMES), NAMES) == flow


def test_names_that_every_registry_holds_yield_to_those_of_the_user() -> None:
    def result(value: Any) -> Any:
        return value

    shop = module("shop", result=result)  # mixtures of agents have a function of that name
    result.__module__ = "shop"
    result.__qualname__ = "result"
    for names in (Registry(shop), Registry(Registry(), shop)):
        assert from_dict({"flow": {"pure": "result"}}, names) == pure(result)
        assert to_dict(pure(result), names)["flow"] == {"pure": "result"}


def test_reading_imports_and_evaluates_nothing() -> None:
    for name in ("os:system", "os.system", "__import__('os')", "builtins:eval", "eval"):
        with pytest.raises(BadFlow, match="is not in the registry"):
            from_dict({"flow": [{"pure": name}]}, NAMES)
    with pytest.raises(BadFlow, match="not valid YAML"):
        from_yaml("flow: !!python/object/apply:os.system ['false']", NAMES)
    for text in (
        "().__class__",
        "(3).then(recurs(1))",
        "recurs(len)",
        "exponential(__import__)",
        "1 +",
    ):
        with pytest.raises(BadFlow, match=r"flow\[1\]\.retry"):
            from_dict({"flow": ["F", {"retry": text}]}, NAMES)


# ------------------------------------------------------------ what cannot be read


@pytest.mark.parametrize(
    ("form", "problem"),
    [
        ({"mapp": "f"}, "flow: 'mapp' is not a step; did you mean 'map' or 'tap'?"),
        ({"map": "f"}, "flow: 'map' needs a step before it"),
        (["F", {"map": "ff"}], "flow[1].map: 'ff' is not in the registry; did you mean 'f'"),
        (["F", {"map": 3}], "flow[1].map: a name, got 3"),
        (["F", {"map": "f", "tap": "F"}], "flow[1]: a step has one key, got ['map', 'tap']"),
        (["F", {"timeout": -1}], "flow[1].timeout: seconds must be"),
        (["F", {"branch": {"strr": "G"}}], "flow[1].branch: 'strr' is not in the registry"),
        ({"at_least": {"min_success": 3, "flows": ["F"]}}, "flow.at_least: min_success must be"),
        ({"at_least": {"flows": ["F"]}}, "flow.at_least: 'min_success' is missing"),
        ({"loop": {"body": "F", "rounds": 3}}, "flow.loop.rounds: is not allowed here"),
        ({"race": "F"}, "flow.race: a list of flows, got 'F'"),
        ({"flow": "it"}, 'flow.flow: "flows" has no flow with the name'),
        ([], "flow: a flow has at least one step"),
        (3, "flow: a step is a name or a mapping with one key, got 3"),
        ("told", "flow: "),
        ("none", "flow: agent: agent must be an actor class"),
        ({"pure": "none"}, "flow.pure: function must be a function"),
        (
            ["F", "f"],
            "flow[1]: 'f' is a function and does not return an agent; write {map: f} after",
        ),
        (["F", {"map": "G"}], "flow[1].map: 'G' is an agent, not a function; write {flat_map: G}"),
        ({"pure": "G"}, "flow.pure: 'G' is an agent, not a function; write {agent: G}"),
    ],
)
def test_what_is_wrong_is_said_with_its_place(form: Any, problem: str) -> None:
    with pytest.raises(BadFlow) as caught:
        from_dict({"flow": form}, {"F": F, "G": G, "f": f, "told": 3, "none": None})
    assert caught.value.problems[0].startswith(problem)


def test_all_problems_are_said_at_once_with_their_lines() -> None:
    text = "flow:\n  - F\n  - map: nobody\n  - guard:\n      - G\n      - mapp: f\n"
    with pytest.raises(BadFlow) as caught:
        from_yaml(text, NAMES)
    assert [problem.partition(" '")[0] for problem in caught.value.problems] == [
        "line 3: flow[1].map:",
        "line 6: flow[2].guard[1]:",
    ]


def test_parts_that_contain_themselves_are_named() -> None:
    parts = {"a": {"flow": "b"}, "b": ["F", {"tap": {"flow": "a"}}]}
    with pytest.raises(BadFlow, match="it contains itself: a -> b -> a"):
        from_dict({"flow": {"flow": "a"}, "flows": parts}, NAMES)


def test_a_key_that_stands_twice_is_refused_and_not_the_last_taken() -> None:
    with pytest.raises(BadFlow) as caught:
        from_yaml("flows:\n  a: [F]\n  b: [F]\n  a: [G]\nflow: [{flow: a}]\nflow: [G]", NAMES)
    assert caught.value.problems == (
        "line 4: 'a' appears twice in one mapping",
        "line 6: 'flow' appears twice in one mapping",
    )
    with pytest.raises(BadFlow, match="'flow' appears twice in one mapping"):
        from_json('{"flow": ["F"], "flow": ["G"]}', NAMES)


def doubling(first: str, line: str, last: str) -> str:
    """Write YAML whose size doubles with each of forty lines."""
    lines = [f"  a{n + 1}: &a{n + 1} {line.replace('*', f'*a{n}')}" for n in range(40)]
    return "\n".join(["flows:", f"  a0: &a0 {first}", *lines, f"flow: {last}"])


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (
            doubling("[F]", "[F, {tap: *}, {tap: *}]", "*a40"),
            "aliases repeat more than 100,000 characters",
        ),
        (doubling("{tap: F}", "{<<: [*, *]}", "F"), "aliases repeat more than 100,000 characters"),
        ("flow: &a [F, {tap: *a}]", "line 1: this contains an alias of itself"),
        ("flow: " + "[" * 10_000, "nested too deep"),
        (
            "%YAML 1.1\n---\nflow: 1" + ":1" * 5_000,
            "line 3: not valid YAML: '1:1:1.* is not a valid int",
        ),
        ("flow: \x00", "not valid YAML: special characters are not allowed"),
    ],
)
def test_no_text_takes_for_ever_to_read(text: str, problem: str) -> None:
    with pytest.raises(BadFlow, match=problem):
        from_yaml(text, NAMES)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (
            doubling("[F]", "[F, {tap: *}, {tap: *}]", "*a40"),
            "more than 100,000 of its mappings",
        ),
        ("flow: &a [F, {tap: *a}]", "it contains itself"),
    ],
)
def test_no_dictionary_takes_for_ever_to_read(text: str, problem: str) -> None:
    with pytest.raises(BadFlow, match=problem):
        from_dict(YAML(typ="safe").load(text), NAMES)


@pytest.mark.search
def test_a_flow_may_have_aliases_or_be_deep() -> None:
    text = "flow: [F, {tap: &a [F, G]}, {tap: *a}]"
    assert from_yaml(text, NAMES) == agent(F).tap(agent(F).flat_map(agent(G))).tap(
        agent(F).flat_map(agent(G))
    )
    assert from_dict(YAML(typ="safe").load(text), NAMES) == from_yaml(text, NAMES)
    flow = nested(1_000)
    assert from_yaml(to_yaml(flow, NAMES), NAMES) == flow


def test_json_that_cannot_be_read_is_refused() -> None:
    with pytest.raises(BadFlow, match="nested too deep"):
        from_json('{"flow": ' + "[" * 100_000, NAMES)
    with pytest.raises(BadFlow, match="not valid JSON: Exceeds the limit"):
        from_json('{"flow": ' + "9" * 5_000 + "}", NAMES)


def test_documents_that_are_none_are_refused() -> None:
    with pytest.raises(BadFlow, match='a mapping with the key "flow"'):
        from_json("[]", NAMES)
    with pytest.raises(BadFlow, match="line 1: not valid JSON"):
        from_json("{", NAMES)
    with pytest.raises(BadFlow, match=r"unknown format 'effactor\.flow/9'"):
        from_dict({"format": "effactor.flow/9", "flow": "F"}, NAMES)
    wrong: Any = 3
    with pytest.raises(TypeError, match="registry must be a Registry"):
        from_dict({"flow": "F"}, wrong)


@pytest.mark.parametrize("form", [{"mapp": "f"}, [], {"race": "F"}, ["F", {"timeout": "x"}], "No"])
def test_the_schema_refuses_what_reading_refuses(form: Any) -> None:
    assert not SCHEMA.is_valid({"flow": form})
    with pytest.raises(BadFlow):
        from_dict({"flow": form}, NAMES)
