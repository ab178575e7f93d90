"""A definition that lacks a `yield from` is refused, and a correct one never is."""

import linecache
import re
from itertools import count
from textwrap import indent
from unittest import mock

import pytest

HEAD = """
import enum, functools
import effactor
from effactor import *
from effactor.stream_agents import App

EMPTY = 0
NAP = free_sleep(1)
PAUSES = (NAP,)
State = enum.Enum("State", "OPEN")

def free_seat(): ...

class Stock(Actor):
    @actormethod
    def take(self): ...

    @staticmethod
    def audit(): ...

class Depot(Stock): ...

def running(function):
    return functools.wraps(function)(lambda *arguments: None)

@program
def earlier():
    yield from NAP

@running
@program
def earlier_and_run():
    yield from NAP
"""
TAIL = """

# A comment is no decorator.
@program
def later():
    yield from NAP

@running
@program
def later_and_run():
    yield from NAP

class Later(Actor):
    @staticmethod
    def audit(): ...

    @actormethod
    async def take(self): ...

class Last(Actor):
    @actormethod
    def audit(self): ...
"""
_cells = count()


def refused_lines(source: str, *, has_source: bool = True) -> list[str]:
    """Run *source* as a notebook's cell, and return the line that its error names, if any."""
    text = HEAD + source + TAIL
    file = f"<cell-{next(_cells)}>"
    lines = text.splitlines(keepends=True)
    cached = {file: (len(text), None, lines, file)} if has_source else {}

    def run_cell() -> list[str]:
        try:
            exec(compile(text, file, "exec"), {"__name__": "__main__"})  # noqa: S102
        except TypeError as error:
            numbers = re.findall(rf'at {file}:(\d+).* never .*: write "yield from', str(error))
            if not numbers:
                raise
            return [lines[int(numbers[0]) - 1].strip()]
        return []

    with mock.patch.dict(linecache.cache, cached):
        refused = run_cell()
        assert run_cell() == refused
    return refused


def workflow(body: str) -> str:
    header = "@program\ndef buy(ref, other, name, free_log):\n    yield from NAP\n"
    return header + indent(body, "    ")


@pytest.mark.parametrize(
    "body",
    [
        "free_call(print)",
        "free_call(print),",
        "(free_call(\n    print\n)\n)",
        "free_call(print).retry(3).timeout(1)",
        "effactor.free_sleep(1)",
        "effactor.programs.free_sleep(1)",
        "gather([NAP])",
        "fail(KeyError())",
        "ref.free_tell(1)",
        "earlier()",
        "later()",
        "other and free_stop(ref)",
        "earlier() if other else later()",
        "[free_tell(ref, each) for each in other]",
        "(free_tell(ref, each) for each in other)",
        "{each: earlier() for each in other}",
        "[earlier(), later()]",
        "steps = [earlier() for _ in other]",
        "left = earlier()",
        "left: int = earlier()\nreturn left == 0",
        "left = earlier()\nreturn 0 != left",
        "left = earlier()\nreturn left is None or left == -1",
        "left = earlier()\nreturn left in (1, 2)",
        "left = earlier()\nreturn left == EMPTY",
        "left = earlier()\nreturn left is State.OPEN",
        "left = earlier()\nreturn left < name",
        "left = earlier()\nprint(left >= other.quantity)",
        "left = earlier()\nreturn name in left",
        "left = earlier()\nreturn left == int(name)",
        "if free_ask(ref, 1) == 0: return",
        "Stock.take()",
        "Depot.take()",
        "[Stock.take() for _ in other]",
        "other and Stock.take()",
        "Later.take()",
    ],
)
def test_a_mistake_is_refused_at_its_line(body: str) -> None:
    assert refused_lines(workflow(body)) == body.splitlines()[:1]


@pytest.mark.parametrize(
    "body",
    [
        "free_seat()",
        "ref.free_seat()",
        "free_log('a parameter')",
        "[earlier() for earlier in other]",
        "earlier_and_run()",
        "later_and_run()",
        "earlier().pipe(other.append)",
        "other.append(earlier())",
        "other.step = earlier()",
        "other.retry(3)",
        "topic('news')",
        "_ = earlier()",
        "yield earlier()",
        "global kept\nkept = earlier()",
        "step = earlier()\nreturn locals()",
        "step = earlier()\nreturn lambda: step",
        "step = earlier()\nreturn lambda step=step: 1",
        "undo = earlier() if other else None\nif undo is not None: yield from undo",
        "step = earlier()\ntry: pass\nfinally:\n    yield from step",
        "return earlier() in (NAP, None)",
        "return other == earlier()",
        "return earlier() != other.step",
        "return earlier() in other",
        "return earlier() in PAUSES",
        "one = earlier()\ntwo = later()\nreturn one == two",
        "def inner(earlier): earlier()",
        "Stock.audit()",
        "Later.audit()",
        "Unknown.take()",
        "Stock = other\nStock.take()",
        "other.append(Stock.take())",
        "yield from free_ask(ref, Stock.take())",
    ],
)
def test_correct_code_is_accepted(body: str) -> None:
    assert refused_lines(workflow(body)) == []


@pytest.mark.parametrize(
    "block",
    [
        "if ref: pass\nelse:",
        "try: pass\nexcept OSError:",
        "try: pass\nfinally:",
        "match ref:\n case 1:",
    ],
)
def test_each_kind_of_block_is_checked(block: str) -> None:
    assert refused_lines(workflow(f"{block}\n    earlier()")) == ["earlier()"]


def test_the_handler_of_an_operation_may_compare_it() -> None:
    source = """
@program
def without_naps(operation):
    nap = free_sleep(1)
    if operation != nap and free_sleep(2) != operation:
        yield from operation
"""
    assert refused_lines(source) == []


def test_nothing_happens_without_source() -> None:
    assert refused_lines(workflow("earlier()"), has_source=False) == []


ACTORS = """
class Mixin:
    def on_started(self):
        {in_mixin}

class Shop(Mixin, Actor):
    @handler
    async def sell(self, message: int):
        {in_handler}
        self.plain()
        self.free_stop()
        self.restock()

    @handler
    @program
    def count(self, message: str):
        {in_program}
        yield from NAP

    @actormethod
    def restock(self): ...

    def free_stop(self): ...

    def plain(self):
        return free_sleep(4)

class Kiosk(Shop): ...
"""
CORRECT = {"in_mixin": "pass", "in_handler": "pass", "in_program": "pass"}


@pytest.mark.parametrize("place", CORRECT)
@pytest.mark.parametrize("line", ["free_sleep(1)", "self.count('again')", "Stock.take()"])
def test_the_methods_of_an_actor_and_of_its_mixins_are_checked(place: str, line: str) -> None:
    assert refused_lines(ACTORS.format_map({**CORRECT, place: line})) == [line]


def test_an_actor_may_call_its_own_methods() -> None:
    assert refused_lines(ACTORS.format_map(CORRECT)) == []


def test_an_actor_may_not_drop_its_own_message() -> None:
    source = ACTORS.format_map({**CORRECT, "in_handler": "Shop.restock()"})
    assert refused_lines(source) == ["Shop.restock()"]


def test_a_stream_agent_is_checked() -> None:
    source = """
@App("shop").agent()
async def sell(events):
    async for event in events:
        earlier()
"""
    assert refused_lines(source) == ["earlier()"]


def test_a_variable_of_the_enclosing_function_hides_a_global() -> None:
    source = """
def define(step, earlier):
    @program
    def buy():
        step()
        earlier()
        later()
        yield from NAP

    later = print

define(earlier, print)
"""
    assert refused_lines(source) == ["step()"]
