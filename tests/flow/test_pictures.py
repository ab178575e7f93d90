"""Every flow has a picture, and it is the same whichever form the flow was read from."""

from functools import reduce
from typing import Any

import pytest
from flow import flows as flows_module
from flow.flows import F, G, both, f, flows, is_even, told
from hypothesis import given

from effactor.flow import (
    Flow,
    Registry,
    agent,
    at_least,
    broadcast,
    check,
    from_yaml,
    pure,
    to_mermaid,
    to_yaml,
    zip_all,
)

NAMES = Registry(flows_module)


@pytest.mark.search
@given(flows())
def test_every_flow_is_drawn_alike_from_all_forms(flow: Flow[Any, Any]) -> None:
    again = from_yaml(to_yaml(flow, NAMES), NAMES)
    assert to_mermaid(again) == to_mermaid(flow)
    assert "unknown" not in to_mermaid(flow)


def test_boxes_ways_and_frames_as_mermaid() -> None:
    flow = agent(F).zip(agent(G)).map(both).recover(told).timeout(5).filter(is_even)
    assert (
        to_mermaid(flow)
        == """\
flowchart LR
    subgraph s0["at most 5 s"]
        n1(( ))
        n2{{"both"}}
        n3(["F"])
        n4(["G"])
        n5(( ))
        n6["both"]
        n7["told"]
        n8(( ))
    end
    n9(( ))
    n10["is#95;even"]
    n2 --> n3
    n3 --> n5
    n2 --> n4
    n4 --> n5
    n5 --> n6
    n1 --> n2
    n6 --> n8
    n1 -->|"if it fails"| n7
    n7 --> n8
    n9 -.->|"only if"| n10
    n8 --> n9"""
    )


@pytest.mark.parametrize(
    ("flow", "begins", "second_arrow"),
    [
        (zip_all(agent(F), agent(G)), 'n0{{"one each"}}', "n0 --> n2"),
        (at_least(1, agent(F), agent(G)), 'n0{{"at least 1"}}', "n0 --> n2"),
        (agent(F).fallback_to(agent(G)), "n0(( ))", 'n0 -->|"else"| n2'),
        (agent(F).recover_with(agent(G)), "n0(( ))", 'n0 -->|"if it fails"| n2'),
    ],
    ids=["zip_all", "at_least", "fallback_to", "recover_with"],
)
def test_the_way_to_each_agent_is_drawn(
    flow: Flow[Any, Any], begins: str, second_arrow: str
) -> None:
    boxes = [begins, 'n1(["F"])', 'n2(["G"])', "n3(( ))"]
    arrows = ["n0 --> n1", "n1 --> n3", second_arrow, "n2 --> n3"]
    assert [line.strip() for line in to_mermaid(flow).splitlines()[1:]] == boxes + arrows


def test_labels_cannot_break_out() -> None:
    def evil(value: Any) -> Any:
        return value

    evil.__name__ = '"]; <script>&'
    evil.__qualname__ = evil.__name__
    flow = pure(evil)
    assert "<script>" not in to_mermaid(flow)
    assert '"];' not in to_mermaid(flow).splitlines()[1][:-2]


@pytest.mark.search
def test_the_rest_of_a_long_flow_is_counted() -> None:
    flow: Flow[Any, Any] = pure(f)
    for _ in range(10_000):
        flow = flow.map(f)
    assert "9801 more steps" in to_mermaid(flow)


def _named(name: str) -> Flow[Any, Any]:
    def step(value: Any) -> Any:
        return value

    step.__qualname__ = name
    return pure(step)


@pytest.mark.search
@pytest.mark.parametrize("number", [14, 5_000])
def test_a_chain_is_drawn_alike_however_it_nests(number: int) -> None:
    steps = [_named(f"step{n}") for n in range(number)]
    left = reduce(lambda chain, step: chain.flat_map(step), steps)
    right = reduce(lambda chain, step: step.flat_map(chain), reversed(steps))
    assert left != right
    assert to_mermaid(left) == to_mermaid(right)
    assert "step13" in to_mermaid(right)


@pytest.mark.search
@pytest.mark.parametrize("twice", ["flat_map", "zip", "fallback_to", "tap"])
def test_a_part_that_stands_in_very_many_places_is_drawn_in_some(twice: str) -> None:
    flow: Any = pure(f)
    for _ in range(200):
        flow = getattr(flow, twice)(flow)
    assert to_mermaid(flow).count("-->") < 500


def test_a_picture_of_very_many_flows_beside_each_other_counts_the_rest() -> None:
    assert '"802 more"' in to_mermaid(broadcast(*[agent(F)] * 1_001))


def test_a_users_subclass_of_flow_is_a_box_and_fits_every_step() -> None:
    class Custom(Flow[Any, Any]):
        __slots__ = ()

    flow = Custom().map(f)
    assert 'n0["Custom"]' in to_mermaid(flow)
    assert check(flow) == ()


def test_only_flows_are_drawn() -> None:
    wrong: Any = F
    with pytest.raises(TypeError, match=r"to_mermaid: flow must be a Flow, .*write agent\(F\)"):
        to_mermaid(wrong)


@given(flows())
def test_a_notebook_shows_each_box_of_the_chart(flow: Any) -> None:
    picture = flow._repr_html_()
    chart = to_mermaid(flow)
    assert picture.count('class="agent"') == chart.count('(["')
    assert picture.count('class="frame"') == chart.count("subgraph ")


def test_a_name_in_the_picture_of_a_flow_is_text() -> None:
    def step(value: object) -> object:
        return value

    step.__qualname__ = "<script>"
    flow: Any = pure(step)
    assert "&lt;script&gt;" in flow._repr_html_()
