"""Which pairs of statements can be shown as the cause of a race."""

from effactor_interpreters.simulation.reports.facts import RacingStatement
from effactor_interpreters.simulation.reports.statement_order import StatementCause
from effactor_interpreters.testing.races.racing.stale_reads import is_read_and_write


def test_a_protocol_action_is_no_write_whatever_its_description() -> None:
    read = RacingStatement("first", "SELECT n FROM stock", is_commit=False)
    write = RacingStatement("second", "UPDATE stock SET n = 1", is_commit=False)
    preparation = write._replace(is_protocol_action=True)
    assert is_read_and_write(StatementCause((read, write), (1, 2), ""))
    assert not is_read_and_write(StatementCause((read, preparation), (1, 2), ""))
