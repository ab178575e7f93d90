"""Which orders of statements are tried, for operations that are plain lists of SQL."""

from types import SimpleNamespace
from typing import Any, Final
from unittest.mock import Mock

import pytest

from effactor_interpreters.simulation.events.events import Firing
from effactor_interpreters.simulation.servers.requests import DatabaseRequest, RequestRole
from effactor_interpreters.testing.races.comparing.serial_outcomes import NAMES
from effactor_interpreters.testing.races.comparing.statement_orders import (
    FollowingSchedule,
    StatementOrders,
)

READ: Final = "SELECT n FROM a"
WRITE: Final = "UPDATE a SET n = 1"
OTHER_READ: Final = "SELECT n FROM b"
OTHER_WRITE: Final = "UPDATE b SET n = 1"
IMPLICIT_COMMIT: Final = "(implicit)"


def statement(
    operation: int, sql: str, database: str = "/postgres", role: RequestRole = RequestRole.STATEMENT
) -> Any:
    role = RequestRole.IMPLICIT_COMMIT if sql == IMPLICIT_COMMIT else role
    request = DatabaseRequest.of(f"/{NAMES[operation]}/task", sql, role)
    return SimpleNamespace(subject=request, target=database, is_variant=False)


def search(
    *operations: list[str], database: str = "/postgres", are_alike: bool = False
) -> tuple[StatementOrders, list[str]]:
    """Return the strategy at its end, and the orders that it has tried. No statement waits."""
    events = [[statement(n, sql, database) for sql in each] for n, each in enumerate(operations)]
    serial = [events] if are_alike else [events, events[::-1]]
    traces = [[event for own in order for event in own] for order in serial]
    strategy = StatementOrders(traces, ["public.a", "b", "unused"], are_alike=are_alike)
    orders: list[str] = []
    while not strategy.done:
        assert len(orders) < 100
        chooser: Any = strategy.propose().chooser
        left = [list(own) for own in events]
        while ready := [own for own in left if own]:
            ready[chooser(0, [own[0] for own in ready])].pop(0)
        strategy.observe(SimpleNamespace())
        orders.append("".join(str(turn.operation) for turn in chooser.turns))
    return strategy, orders


def transaction(*statements: str) -> list[str]:
    return ["BEGIN", *statements, "COMMIT"]


CASES: Final[dict[str, tuple[list[list[str]], str]]] = {
    "no common table": ([[READ, WRITE], [OTHER_READ, OTHER_WRITE]], "0011"),
    "only reads": ([[READ, READ], [READ, READ]], "0011"),
    "a lost update": ([[READ, WRITE], [READ, WRITE]], "0110 1001"),
    "a reader between two writes": ([[WRITE, WRITE], [READ]], "010"),
    "a write between two reads": ([[READ, OTHER_READ, READ], [WRITE]], "0100"),
    "a lock that names no table": ([["SELECT pg_advisory_lock(1)", READ], [WRITE]], "010"),
    "a lock beside no effect": ([["SELECT pg_advisory_lock(1)"] * 2, ["SET x = 1"]], "001"),
    "two such locks": ([["SELECT pg_advisory_lock(1)"] * 2, ["SELECT pg_advisory_lock(1)"]], "010"),
    "an implicit commit": ([[OTHER_WRITE, IMPLICIT_COMMIT, WRITE], [READ]], "0001"),
    "a read that locks": ([[f"{READ} FOR SHARE", f"{READ} FOR SHARE"], [READ]], "010"),
    "statements without an effect": ([[READ, "SAVEPOINT s", "SET x = 1", READ], [WRITE]], "01000"),
    "writes that nobody sees yet": ([transaction(WRITE, WRITE), [READ]], "00001"),
    "writes after a transaction": ([[*transaction(WRITE), WRITE], [READ]], "00010"),
    "writes after an implicit commit": ([[WRITE, IMPLICIT_COMMIT, WRITE], [READ]], "0100 0010"),
    "two tables in one commit": ([transaction(WRITE, OTHER_WRITE), [READ, READ]], "100001"),
    "two transactions": (
        [transaction(READ, WRITE), transaction(WRITE)],
        (
            "0011100 0001110 1000011 1100001 0111000 0001101 1001100 "
            "1000110 1100010 0110001 1000101 0110010"
        ),
    ),
    "two beginnings": ([transaction() * 2, transaction()], "011000"),
    "opposite locks": ([[WRITE, OTHER_WRITE], [OTHER_WRITE, WRITE]], "0110 1001"),
    "three operations": (
        [[READ, WRITE], [WRITE], [WRITE]],
        "0021 2001 0012 2100 0102 0201 2010 0120 0210",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_the_orders_on_postgres(name: str) -> None:
    operations, orders = CASES[name]
    assert search(*operations)[1] == orders.split()


OTHER_CASES: Final[dict[str, tuple[str, list[list[str]], str]]] = {
    "no transaction": ("/sqlite", [[READ, WRITE], [OTHER_WRITE]], "001"),
    "a read that begins a transaction": (
        "/sqlite",
        [transaction(READ, WRITE), transaction(OTHER_READ, OTHER_WRITE)],
        "00111100 11000011 01111000 10000111 01100011 10011100",
    ),
    "a later read": ("/sqlite", [transaction(WRITE, READ), [OTHER_WRITE, OTHER_WRITE]], "000011"),
    "a read after a commit": (
        "/sqlite",
        [[*transaction(), READ], [OTHER_WRITE, OTHER_WRITE]],
        "00011",
    ),
    "a first read": ("/sqlite", [transaction(READ), [OTHER_WRITE, OTHER_WRITE]], "10001"),
    "writes in a transaction": ("/sqlite", [transaction(WRITE, WRITE), [READ]], "00100 00010"),
    "a query without a table": ("/sqlite", [[OTHER_READ, OTHER_READ], ["SELECT 1"]], "001"),
    "a query of a view": ("/sqlite", [[WRITE, WRITE], ["SELECT n FROM view"]], "010"),
    "all commands conflict": ("/redis", [["GET a", "GET a"], ["GET b"]], "010"),
}


@pytest.mark.parametrize("name", OTHER_CASES)
def test_the_orders_on_sqlite_and_redis(name: str) -> None:
    database, operations, orders = OTHER_CASES[name]
    assert search(*operations, database=database)[1] == orders.split()


def test_one_order_stands_for_its_mirror_if_the_operations_are_alike() -> None:
    strategy, orders = search([READ, OTHER_READ, WRITE], [READ, OTHER_READ, WRITE], are_alike=True)
    assert orders == ["011100"]
    assert strategy.named_tables == {"public.a", "b"}
    assert strategy.has_overlapped is True


@pytest.mark.parametrize(("are_alike", "order"), [(True, "010"), (False, "001")])
def test_the_second_of_two_alike_may_do_all_that_the_first_has(are_alike: bool, order: str) -> None:
    assert search([READ, WRITE], [READ], are_alike=are_alike)[1] == [order]


def test_a_statement_is_read_in_full_and_that_of_no_operation_is_left_out() -> None:
    long = statement(0, READ)
    long.subject = DatabaseRequest.of("/first", "SELECT ...", RequestRole.STATEMENT, OTHER_READ)
    of_setup = statement(0, READ)
    of_setup.subject = DatabaseRequest.of("/setup", READ, RequestRole.STATEMENT)
    assert StatementOrders([[of_setup, long]], "ab", are_alike=True).named_tables == {"b"}


@pytest.mark.parametrize("ending", [[WRITE], [OTHER_READ, WRITE], ["SAVEPOINT s", WRITE]])
def test_the_switch_before_each_write_comes_before_those_among_reads(ending: list[str]) -> None:
    operation = [*[READ] * 5, *ending] * 2
    trace = [statement(number, sql) for number in (0, 1) for sql in operation]
    strategy = StatementOrders([trace], "ab", are_alike=True)
    for left, position in (2, 5), (1, 10 + len(ending)):
        assert strategy.untried_before_writes == left
        assert strategy.next_schedule() == (*[0] * position, 1)
    assert strategy.untried_before_writes == 0
    assert not strategy.done


def test_one_operation_alone_does_not_overlap() -> None:
    assert search([READ, WRITE], [])[0].has_overlapped is False


def other_event(*, is_variant: bool = False) -> Any:
    return SimpleNamespace(subject=None, is_variant=is_variant)


def test_other_events_come_before_statements_but_not_for_ever() -> None:
    chooser = FollowingSchedule((1,))
    routine = statement(0, "SET x", role=RequestRole.ROUTINE)
    seldom = other_event(is_variant=True)
    assert chooser(0, [seldom, seldom]) == 0
    timer = Mock(spec=Firing, subject=None, is_variant=False)
    assert chooser(0, [timer, other_event(), routine]) == 1
    options = [seldom, statement(0, READ), statement(1, READ), statement(1, WRITE), routine]
    assert [chooser(0, options) for _ in range(399)] == [4] * 197 + [2] + [4] * 199 + [2, 4]
    assert [turn.waiting for turn in chooser.turns] == [(0,), (0,)]


def test_an_operation_continues_after_the_schedule_but_not_for_ever() -> None:
    chooser = FollowingSchedule((3,))
    options = [statement(number, READ) for number in (2, 1)]
    assert [chooser(0, options) for _ in range(204)] == [1] * 202 + [0] * 2
