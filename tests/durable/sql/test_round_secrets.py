"""Which signal gives a new round its secret, on the rows themselves."""

from collections.abc import Iterator

import pytest
from releases.direct_tables import DirectTables, direct_tables

from effactor_interpreters.durable.performing import traces
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.signal_secrets import (
    SignalSecret,
    headers_in,
    secret_in,
    with_secret,
)
from effactor_interpreters.durable.sql import inbox
from effactor_interpreters.durable.sql.inbox import InboxItem
from effactor_interpreters.durable.sql.round_secrets import NextRound, PreviousRound, take_secret


@pytest.fixture
def tables() -> Iterator[DirectTables]:
    with direct_tables() as made:
        yield made


def events(signals: str) -> list[JournalEvent]:
    """Make signals from words such as "a1". Its name is "a"; with a "+" it has begun a round."""
    made: list[JournalEvent] = []
    for number, word in enumerate(signals.split(), 1):
        link = with_secret('{"trace":"t"}', SignalSecret(word[:2], word.count("+")))
        made.append(JournalEvent(number, 1.0, "signal", word[0], detail=link))
    return made


def fill_inbox(tables: DirectTables, signals: list[JournalEvent]) -> None:
    items = [InboxItem(each.number, 1.0, "signal", each.key, "", each.detail) for each in signals]
    tables.write(inbox.insert("r", items))


def next_round(tables: DirectTables, previous: PreviousRound) -> NextRound:
    taken = tables.write(take_secret("r", previous, "spare"))
    assert taken is not None
    return taken


def links(tables: DirectTables) -> list[str]:
    return [item.link for item in tables.write(inbox.read_items("r"))]


@pytest.mark.parametrize(
    ("unread", "in_inbox", "first"),
    [
        ("b1 a1", "", "b1"),
        ("", "b1 a1", "b1"),
        ("b1", "a1", "b1"),
        ("b1+ a1", "", "b1"),
        ("a1+ a2", "a3", "a1"),
        ("", "a1+ a2", "a1"),
    ],
)
def test_only_the_oldest_signal_counts_the_new_round(
    tables: DirectTables, unread: str, in_inbox: str, first: str
) -> None:
    fill_inbox(tables, events(in_inbox))
    taken = next_round(tables, PreviousRound(events(unread)))
    assert (taken.secret == first) == (f"{first}+" not in unread + in_inbox)
    assert taken.unread == events(unread.replace(first, f"{first}+"))
    assert links(tables) == [each.detail for each in events(in_inbox.replace(first, f"{first}+"))]


def test_without_a_signal_there_is_no_secret(tables: DirectTables) -> None:
    assert tables.write(take_secret("r", PreviousRound(), "spare")) is None


@pytest.mark.parametrize("is_held", [False, True])
def test_an_owner_delivers_the_changed_copy_of_a_signal_in_its_place(is_held: bool) -> None:
    items = [InboxItem(n, 1.0, "signal", name, "", "old") for n, name in enumerate("aba", 1)]
    backlog = inbox.Backlog()
    backlog.add(items)
    if is_held:
        assert backlog.first(lambda _: inbox.UNREAD_LIMIT) is None
    items[0] = items[0]._replace(link="new")
    backlog.update(items[0])
    backlog.update(InboxItem(4, 1.0, "signal", "c", "", "is not loaded"))
    backlog.update(InboxItem(5, 1.0, "signal", "b", "", "is not loaded"))
    for item in items:
        assert backlog.first(lambda _: 0) == item
        backlog.remove(item)
    assert not backlog


def test_the_inbox_is_not_read_if_the_journal_has_the_first_signal() -> None:
    with pytest.raises(StopIteration):  # the transaction ends without a statement
        next(take_secret("r", PreviousRound(events("b1 a1")), "spare"))


def test_each_further_round_of_a_signal_has_another_secret(tables: DirectTables) -> None:
    def secret_after(unread: str, last_read: JournalEvent | None = None) -> str:
        return next_round(tables, PreviousRound(events(unread), last_read)).secret

    one, other = events("b1 b2")
    secrets = [secret_after(unread) for unread in ("a1", "a1+", "a1++", "a2+", "a1+ b3", "a1+ b4")]
    secrets += [secret_after("a1+", one), secret_after("a1+", other)]
    assert len({secret.partition("-")[0] for secret in secrets}) == len(secrets)
    assert len({secret.partition("-")[2] for secret in secrets}) == len(secrets)
    assert secret_after("a1 b3", one) == "a1"
    assert secret_after("a1+ a2") == secret_after("a1+")
    assert secret_after("a1+", one._replace(detail="")) == secret_after("a1+")


@pytest.mark.parametrize(
    "link",
    [
        "",
        "[]",
        '{"effactor-seed":1}',
        '{"effactor-seed":"a"}',
        r'{"effactor-seed":"a\",\"b/0"}',
        '{"effactor-seed":"a/-1"}',
        pytest.param("[" * 100_000, id="deep"),
    ],
)
def test_a_signal_with_a_damaged_secret_gets_the_spare_secret(
    tables: DirectTables, link: str
) -> None:
    fill_inbox(tables, [events("a1")[0]._replace(detail=link)])
    assert next_round(tables, PreviousRound()).secret == "spare"  # noqa: S105
    assert [secret_in(each) for each in links(tables)] == [SignalSecret("spare", 1)]


def test_the_secret_of_a_signal_is_not_passed_on_with_the_link_to_its_span() -> None:
    [signal] = events("a1")
    assert traces._link_to(headers_in(signal.detail)) == '{"trace":"t"}'
