"""What would break the promise of `@transaction` is refused, and commits nothing."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from durable.own_database.banks import (
    POSTGRES,
    SQLITE,
    Account,
    Bank,
    Gate,
    add,
    in_a_system,
    on_one,
    on_postgres,
    on_sqlite,
    opened,
)
from lives import as_main, let_fail, process
from sqlalchemy import event, select, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker
from waiting import until

from effactor import Program, free_call, zip_
from effactor.errors import Unencodable
from effactor.sqlalchemy import transaction
from effactor_interpreters.storage.values import Values


async def durably(body: Program[Any], journal: Path, run: str = "r") -> Any:
    main = as_main(body)
    async with process(main, path=journal) as durable:
        return await let_fail(durable, main(), run)


def commit_and_go_on(session: Session) -> None:
    with suppress(Exception):
        session.commit()


def roll_back_and_commit(session: Session) -> None:
    session.rollback()
    with suppress(RuntimeError):
        add(session)
    add(session)
    session.commit()


def roll_back_by_statement(session: Session) -> None:
    session.execute(text("ROLLBACK"))
    add(session)


MISUSES: list[tuple[Callable[[Session], object], str]] = [
    (Session.commit, "has tried to commit"),
    (lambda session: session.connection().commit(), "has tried to commit"),
    (lambda session: session.execute(text("commit")), "has tried to commit"),
    (lambda session: session.execute(text("SELECT 1; COMMIT;")), "has tried to commit"),
    (commit_and_go_on, "has tried to commit"),
    (Session.rollback, "has ended its transaction"),
    (roll_back_by_statement, "has ended its transaction"),
    (Session.close, "has ended its transaction"),
    (roll_back_and_commit, "has ended its transaction"),
]


@pytest.mark.thorough
async def test_a_function_that_ends_its_transaction_commits_nothing(
    bank: Bank, journal: Path
) -> None:
    def deposit(session: Session, number: int) -> None:
        add(session)
        MISUSES[number][0](session)

    step = bank.transaction(deposit)
    for number, (_, words) in enumerate(MISUSES):
        with pytest.raises(RuntimeError, match=f"deposit: nothing was committed, .* {words}"):
            await durably(step(number), journal, str(number))
        with pytest.raises(RuntimeError, match=words):
            await in_a_system(step(number))
        assert await bank.cents() == 0


@pytest.mark.parametrize("url", SQLITE, indirect=True)
async def test_a_function_that_begins_a_transaction_is_told_to_remove_that(bank: Bank) -> None:
    def deposit(session: Session) -> None:
        with session.begin():
            add(session)

    with pytest.raises(RuntimeError, match=r'deposit: nothing .* remove "with session.begin\(\)"'):
        await in_a_system(bank.transaction(deposit)())


async def test_a_rollback_behind_the_session_is_noticed(bank: Bank, journal: Path) -> None:
    def deposit(session: Session) -> None:
        session.connection().connection.rollback()
        add(session)

    with pytest.raises(RuntimeError, match="has ended its transaction"):
        await durably(bank.transaction(add)(0).then(bank.transaction(deposit)()), journal)
    assert await bank.cents() == 0


@on_sqlite
@pytest.mark.parametrize("caught", [(), (RuntimeError,)])
async def test_a_transaction_inside_of_another_is_refused(
    bank: Bank, journal: Path, caught: tuple[type[Exception], ...]
) -> None:
    inner = bank.transaction(add)

    def deposit(session: Session) -> None:
        add(session)
        with suppress(*caught):
            _ = inner()

    words = "deposit: nothing was committed, because it has called add, .* takes the session"
    with pytest.raises(RuntimeError, match=words):
        await durably(bank.transaction(deposit)(), journal)
    with pytest.raises(RuntimeError, match=words):
        await in_a_system(bank.transaction(deposit)())
    assert await bank.cents() == 0


@on_sqlite
@pytest.mark.parametrize("is_durable", [False, True])
async def test_another_branch_may_build_a_transaction_meanwhile(
    bank: Bank, journal: Path, is_durable: bool
) -> None:
    gate = Gate()
    inner = bank.transaction(add)

    def hold(_session: Session) -> None:
        gate.wait()

    async def wait_for_it() -> None:
        await until(gate.is_reached.is_set)

    def build(_: None) -> Program[Any]:
        try:
            return inner()
        finally:
            gate.is_open.set()

    both = zip_(bank.transaction(hold)(), free_call(wait_for_it).bind(build))
    await (durably(both, journal) if is_durable else in_a_system(both))
    assert await bank.cents() == 1


@on_postgres
async def test_a_swallowed_error_of_the_database_names_savepoints(
    bank: Bank, journal: Path
) -> None:
    def deposit(session: Session, flushes: bool) -> None:
        add(session)
        with suppress(IntegrityError):
            if flushes:
                session.add(Account(1, 100))
                session.flush()
            else:
                session.execute(text("INSERT INTO account VALUES (1, 100)"))

    step = bank.transaction(deposit)
    for flushes in (False, True):
        with pytest.raises(RuntimeError, match=r"has caught a database error, .*begin_nested"):
            await durably(step(flushes), journal, str(flushes))
        with pytest.raises(RuntimeError, match=r"has caught a database error, .*begin_nested"):
            await in_a_system(step(flushes))
    assert await bank.cents() == 0


@on_sqlite
async def test_a_commit_that_the_database_refuses_raises_before_the_next_step(
    bank: Bank, journal: Path
) -> None:
    emails: list[str] = []

    def deposit(session: Session) -> None:
        add(session)
        session.add(Account(1, 100))  # the key is taken, which only the commit finds out
        emails.append("inside of the transaction")

    def send_email() -> None:
        emails.append("in the next step")

    with pytest.raises(IntegrityError):
        await durably(bank.transaction(deposit)().then(free_call(send_email)), journal)
    assert await bank.cents() == 0
    assert emails == ["inside of the transaction"]


async def test_a_savepoint_undoes_a_part(bank: Bank, journal: Path) -> None:
    def deposit(session: Session) -> None:
        with suppress(IntegrityError), session.begin_nested():
            session.add(Account(1, 100))
        with session.begin_nested():
            add(session)
        session.add(Account(3, 1))

    await durably(bank.transaction(deposit)(), journal)
    assert await bank.cents() == 2


@on_sqlite
async def test_a_first_savepoint_does_not_commit_on_sqlite(bank: Bank, journal: Path) -> None:
    def deposit(session: Session) -> None:
        with session.begin_nested():
            add(session)
        raise KeyError

    with pytest.raises(KeyError):
        await durably(bank.transaction(deposit)(), journal)
    with pytest.raises(KeyError):
        await in_a_system(bank.transaction(deposit)())
    assert await bank.cents() == 0


@dataclass
class Receipt:
    lines: object


@on_sqlite
async def test_a_result_with_an_orm_object_commits_nothing(bank: Bank, journal: Path) -> None:
    def deposit(session: Session) -> object:
        add(session)
        result: dict[str, object] = {"receipt": Receipt(session.execute(select(Account)).all())}
        result["total"] = Receipt(1)  # the later items are searched first
        result["a circle"] = result
        return result

    words = "deposit: its result cannot be stored, .*: Account is mapped by SQLAlchemy"
    with pytest.raises(TypeError, match=words):
        await durably(bank.transaction(deposit)(), journal)
    with pytest.raises(TypeError, match=words):
        await in_a_system(bank.transaction(deposit)())
    assert await bank.cents() == 0


async def test_a_result_that_cannot_be_stored_commits_nothing(bank: Bank, journal: Path) -> None:
    def deposit(session: Session) -> object:
        return [add(session), object()]

    with pytest.raises(TypeError, match=r"nothing was committed: \[1\] is .* cannot be stored"):
        await durably(bank.transaction(deposit)(), journal)
    assert await bank.cents() == 0


def test_the_error_for_a_mapped_dataclass_names_the_mapping() -> None:
    with pytest.raises(Unencodable, match=r"Account is mapped by SQLAlchemy, .* use the primary"):
        Values().dumps([Account(1, 0)])


async def test_an_engine_in_autocommit_is_refused(bank: Bank, journal: Path) -> None:
    async with opened(bank.url, isolation_level="AUTOCOMMIT") as careless:
        with pytest.raises(ValueError, match="add: the engine has the isolation level AUTOCOMMIT"):
            await durably(careless.transaction(add)(), journal)
    derived = bank.new_sessions()
    derived.configure(bind=bank.engine.execution_options(isolation_level="AUTOCOMMIT"))
    with pytest.raises(ValueError, match="AUTOCOMMIT"):
        await in_a_system(bank.transaction(add, derived)())
    assert await bank.cents() == 0


@on_sqlite
async def test_an_engine_of_sqlite_may_emit_its_own_begin(bank: Bank, journal: Path) -> None:
    async with opened(bank.url, connect_args={"isolation_level": None}) as own:
        event.listen(own.sync_engine, "begin", lambda each: each.exec_driver_sql("BEGIN"))
        assert await durably(own.transaction(add)(), journal) == 1
    assert await bank.cents() == 1


@pytest.mark.parametrize("url", [POSTGRES[2], *SQLITE], indirect=True)
async def test_a_second_bind_is_refused_when_it_is_used(bank: Bank, journal: Path) -> None:
    def open_account(session: Session) -> None:
        add(session)
        session.add(Account(3, 1))

    async with opened(bank.url) as other:
        sessions = bank.new_sessions(binds={Account: other.engine})
        with pytest.raises(RuntimeError, match="has used a second connection"):
            await durably(bank.transaction(open_account, sessions)(), journal)
        sessions.configure(bind=None)
        with pytest.raises(ValueError, match="the sessionmaker has no engine of its own"):
            await in_a_system(bank.transaction(open_account, sessions)())
    assert await bank.cents() == 0


@on_one
async def test_without_a_durable_run_no_table_is_created(bank: Bank) -> None:
    assert await in_a_system(bank.transaction(add)(cents=5)) == 5
    assert await bank.value("SELECT group_concat(name) FROM sqlite_master") == "account"


async def on_loop(session: object) -> None: ...
def generator(session: object) -> Any:
    yield


async def async_generator(session: object) -> Any:
    yield


def method(self: object, session: object) -> None: ...


@pytest.mark.parametrize(
    ("sessions", "function", "words"),
    [
        (add, add, r"got function; write @transaction\(sessions\)"),
        (sessionmaker(class_=AsyncSession), on_loop, "write async_sessionmaker"),
        (sessionmaker(), on_loop, "needs an async_sessionmaker"),
        (async_sessionmaker(), add, "must be an async def"),
        (sessionmaker(), generator, "cannot yield"),
        (async_sessionmaker(), async_generator, "cannot yield"),
        (sessionmaker(), method, "first parameter of method must be the session"),
        (sessionmaker(), lambda: None, "must be the session"),
        (sessionmaker(), Account, "must decorate a function"),
    ],
)
def test_a_function_that_does_not_fit_is_refused_at_once(
    sessions: Any, function: Any, words: str
) -> None:
    with pytest.raises(TypeError, match=words):
        transaction(sessions)(function)
