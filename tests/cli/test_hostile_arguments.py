"""`effactor runs` with input that a script has passed on from outside."""

import json
from contextlib import closing

import pytest
from shell import Shell

from effactor import Do, free_wait_for_signal, program
from effactor.durable import DurableClient

ESCAPES = "\x1b[2J\r\x07\x9b"
HUGE = ESCAPES + "x" * 10_000_000


@program
def review(_subject: str) -> Do[object]:
    return (yield from free_wait_for_signal("go"))


@pytest.fixture
def shop(shell: Shell) -> Shell:
    with closing(DurableClient(shell.folder / "shop.db", [review])) as client:
        client.start(review(ESCAPES), id="r")
    return shell


REFUSED = {
    "show: id": (("show", HUGE), "id must be printable"),
    "cancel: id": (("cancel", "a\udcff"), "id must be printable"),
    "prefix": (("list", "--prefix", HUGE), "prefix must have at most"),
    "program": (("list", "--program", "a\udcff"), "program must not contain"),
    "since": (("list", "--since", HUGE), "--since must be"),
    "limit": (("list", "--limit", str(2**63)), "--limit"),
    "after": (("progress", "r", "--after", str(2**63)), "after must be"),
    "name": (("signal", "r", HUGE, "1"), "name must have at most"),
    "key": (("signal", "r", "go", "1", "--key", HUGE), "key must have at most"),
    "long value": (("signal", "r", "go", HUGE), "value must be JSON"),
    "deep value": (("signal", "r", "go", "[" * 500_000), "value is nested too deeply"),
    "age": (("prune", "--older-than", HUGE), "--older-than must be"),
}


@pytest.mark.parametrize("case", REFUSED)
def test_bad_input_gets_one_short_line(shop: Shell, case: str) -> None:
    (command, *arguments), words = REFUSED[case]
    said = shop.effactor("runs", command, "shop.db", *arguments)
    assert said.status == 2
    assert words in said.err
    assert len(said.err) < 600
    assert said.err.rstrip("\n").isprintable()


def test_no_command_prints_the_control_characters_of_a_client(shop: Shell) -> None:
    for command, *arguments in (
        ("signal", "r", ESCAPES, json.dumps(ESCAPES), "--key", ESCAPES),
        ("show", "r"),
        ("terminate", "r"),
        ("show", "r"),
        ("show", "r", "--format", "mermaid"),
        ("show", "r", "--json"),
        ("list",),
    ):
        said = shop.effactor("runs", command, "shop.db", *arguments)
        assert said.status == 0
        assert (said.out + said.err).replace("\n", "").isprintable()
