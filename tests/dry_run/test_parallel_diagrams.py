"""The Mermaid diagram of a dry run draws branches as parallel."""

from typing import Any

import pytest

from effactor import ActorRef, Program, free_sleep, free_tell, gather, race, traverse, zip_
from effactor.interpreters import dry_run
from effactor.programs import at_least, first_success

SHOP: ActorRef[Any] = ActorRef.at("/shop")


def tell(number: int) -> Program[None]:
    return free_tell(SHOP, number)


def slow(number: int) -> Program[None]:
    return tell(number).then(free_sleep(1))


def outline(program: Program[Any, Any]) -> str:
    """Reduce a diagram to its keywords and the numbers that are told."""
    words: list[str] = []
    for line in dry_run(program).to_mermaid().splitlines():
        first, *rest = line.split()
        if first in {"par", "and", "end"}:
            words.append(first)
        elif first == "p1-)p2:":
            words += rest
    return " ".join(words)


@pytest.mark.parametrize(
    "program",
    [
        gather([slow(1), slow(2)]),
        traverse([1, 2], slow),
        zip_(slow(1), slow(2)),
        race(slow(1), slow(2)),
        first_success(slow(1), slow(2)),
        at_least(2, slow(1), slow(2)),
    ],
)
def test_each_combinator_has_parallel_branches(program: Program[Any, Any]) -> None:
    assert outline(tell(0).then(program).then(tell(3))) == "0 par 1 and 2 end 3"


def test_branches_that_take_turns_are_drawn_one_by_one() -> None:
    program = zip_(slow(1).then(tell(2)), slow(3).then(tell(4)).timeout(5).named("second"))
    assert outline(program) == "par 1 2 and 3 4 end end"  # the timeout has a box, too


def test_branches_nest() -> None:
    program = zip_(zip_(tell(1), tell(2)).then(tell(3)), tell(4).then(zip_(tell(5), tell(6))))
    assert outline(program) == "par par 1 and 2 end 3 and 4 par 5 and 6 end end"


def test_two_gathers_in_a_row_are_two_blocks() -> None:
    both = gather([tell(1), tell(2)])
    assert outline(both.then(both)) == "par 1 and 2 end par 1 and 2 end"


def test_what_does_not_run_at_the_same_time_is_not_parallel() -> None:
    assert outline(gather([tell(1), tell(2)], concurrency=1)) == "1 2"
    assert outline(race(tell(1), tell(2))) == "1"


def test_a_branch_is_labeled_with_its_place_and_the_limit() -> None:
    diagram = dry_run(traverse([1, 2, 3], tell, concurrency=2)).to_mermaid()
    assert "\n    and traverse, 3 of 3, 2 at a time\n        p1-)p2: 3\n    end\n" in diagram


@pytest.mark.thorough
def test_a_diagram_that_is_cut_ends_its_blocks() -> None:
    wide = traverse(range(150), lambda _: free_tell(SHOP, ";" * 150))
    lines = dry_run(zip_(wide, tell(0))).to_mermaid().splitlines()
    assert [line.split()[0] for line in lines].count("par") == 2
    assert [line.strip() for line in lines[-3:-1]] == ["end", "end"]
    assert lines[-1].endswith("more are not drawn")
