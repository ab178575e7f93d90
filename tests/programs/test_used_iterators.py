"""A workflow or a stream is not run again with an iterator that it has already used."""

import asyncio
import csv
import io
import itertools
import pickle
import sqlite3
import tempfile
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple, Self, override

import pytest
from every_interpreter import Interpreter, dry, in_every_interpreter, live, simulation

from effactor import (
    ActorSystem,
    Do,
    Program,
    fail,
    flow,
    free_call,
    free_sleep,
    program,
    pure,
    zip_,
)
from effactor.interpreters import explore
from effactor.schedules import recurs
from effactor.streams import Channel, stream_of

USED = "is run again with an iterator that it has already used"
ROWS: Iterable[int] = ()


def rows() -> Iterator[int]:
    yield from range(4)


async def async_rows() -> AsyncIterator[int]:
    for row in range(4):
        await asyncio.sleep(0)
        yield row


def lines() -> io.TextIOWrapper:
    return io.TextIOWrapper(io.BufferedReader(io.BytesIO(b"a\nb\nc\nd\n")), "ascii")


def named_file() -> Any:
    file = tempfile.NamedTemporaryFile("w+")  # noqa: SIM115 - the test closes it
    file.write("a\nb\nc\nd\n")
    file.seek(0)
    return file


class Countdown:
    def __init__(self) -> None:
        self.left = 4

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> int:
        if not self.left:
            raise StopIteration
        self.left -= 1
        return self.left


class RewindingCountdown(Countdown):
    @override
    def __iter__(self) -> Self:
        self.left = 4
        return self


WITH_A_POSITION: dict[str, Callable[[], Any]] = {
    "generator": rows,
    "expression": lambda: (row for row in range(4)),
    "list": lambda: iter([1, 2, 3, 4]),
    "file": lines,
    "csv": lambda: csv.reader("abcd"),
    "StringIO": lambda: io.StringIO("a\nb\nc\nd\n"),
    "map": lambda: map(str, range(4)),
    "nested": lambda: enumerate(filter(None, zip(rows(), "abcd", strict=True))),
}
ITERATORS = {**WITH_A_POSITION, "class": Countdown, "chain": lambda: itertools.chain("ab", "cd")}
with_each_iterator = pytest.mark.parametrize("make", ITERATORS.values(), ids=ITERATORS)
live_and_simulated = pytest.mark.parametrize("interpreter", [live, simulation])
with_async_too = pytest.mark.parametrize(
    "make", [*ITERATORS.values(), async_rows], ids=[*ITERATORS, "async"]
)


class Database:
    """Its second write fails."""

    def __init__(self) -> None:
        self.writes = 0

    def save(self, _row: object) -> None:
        self.writes += 1
        if self.writes == 2:
            raise ConnectionError


@program
def count(items: Iterable[object]) -> Do[int]:
    return (yield from pure(len(list(items))))


@program
def load(items: Any, database: Database) -> Do[int]:
    return (yield from stream_of(items).to(database.save))


def retried(work: Program[Any, Any]) -> Program[Any, Any]:
    return work.retry(2, on=ConnectionError)


@with_async_too
@live_and_simulated
def test_a_retried_stream_raises(interpreter: Interpreter, make: Callable[[], Any]) -> None:
    with pytest.raises(RuntimeError, match=f"the stream {USED}"):
        interpreter(retried(stream_of(make()).to(Database().save)))


@with_async_too
@live_and_simulated
def test_a_retried_workflow_raises(interpreter: Interpreter, make: Callable[[], Any]) -> None:
    with pytest.raises(RuntimeError, match=f"the workflow load {USED}"):
        interpreter(retried(load(database=Database(), items=make())))


@with_async_too
@live_and_simulated
def test_an_attempt_raises_if_its_new_stream_reads_the_old_iterator(
    interpreter: Interpreter, make: Callable[[], Any]
) -> None:
    items = make()
    database = Database()

    @program
    def attempt() -> Do[object, Any]:
        work = stream_of(items).to(database.save).retry(1, on=KeyError)
        return (yield from zip_(work, pure(None)))

    with pytest.raises(RuntimeError, match=f"the attempt of a retry {USED}"):
        interpreter(retried(attempt()))


def save_all(items: Iterable[object], database: Database) -> None:
    for item in items:
        database.save(item)


@program
def save_each(items: Iterable[object], database: Database) -> Do[None]:
    for item in items:
        yield from free_call(database.save, item)


ATTEMPTS: dict[str, Callable[[Any, Database], Program[Any, Any]]] = {
    "step": lambda items, database: free_call(save_all, items, database),
    "keyword": lambda items, database: free_call(save_all, database=database, items=items),
    "workflow": save_each,
    "wrapped": lambda items, database: stream_of(enumerate(items)).to(database.save),
}


@with_each_iterator
@pytest.mark.parametrize("attempt", ATTEMPTS)
@live_and_simulated
def test_an_attempt_raises_if_it_passes_the_old_iterator_on(
    interpreter: Interpreter, attempt: str, make: Callable[[], Any]
) -> None:
    items = make()
    database = Database()
    with pytest.raises(RuntimeError, match=f"the attempt of a retry {USED}"):
        interpreter(retried(pure(None).bind(lambda _: ATTEMPTS[attempt](items, database))))


@pytest.mark.parametrize("attempt", ["workflow", "step", "global"])
@live_and_simulated
def test_an_attempt_raises_if_it_loops_over_an_outer_iterator(
    interpreter: Interpreter, attempt: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    items = rows()
    database = Database()
    monkeypatch.setitem(globals(), "ROWS", items)

    @program
    def workflow() -> Do[None]:
        for item in items:
            yield from free_call(database.save, item)

    def step() -> None:
        for numbered in enumerate(items):
            database.save(numbered)

    def with_global() -> None:
        for item in ROWS:
            database.save(item)

    work = {"workflow": workflow(), "step": free_call(step), "global": free_call(with_global)}
    with pytest.raises(RuntimeError, match=f"the attempt of a retry {USED}"):
        interpreter(retried(work[attempt]))


def test_each_attempt_may_take_the_next_item_of_an_outer_iterator() -> None:
    servers = iter(["down", "up"])

    def connect() -> str:
        server = next(servers)
        if server == "down":
            raise ConnectionError
        return server

    assert simulation(retried(free_call(connect))) == "up"


def test_a_file_that_was_written_and_then_rewound_is_an_input() -> None:
    with tempfile.TemporaryFile() as file:
        file.write(b"a\nb\nc\n")
        file.seek(0)
        with pytest.raises(RuntimeError, match=USED):
            live(retried(save_each(file, Database())))


@pytest.mark.parametrize("attempt", ["step", "workflow", "wrapped", "stream"])
def test_a_named_temporary_file_is_a_file(attempt: str) -> None:
    with named_file() as file, pytest.raises(RuntimeError, match=USED):
        live(retried((ATTEMPTS | {"stream": load})[attempt](file, Database())))


READERS: dict[str, Callable[[Job], object]] = {
    "batched": lambda job: save_all(itertools.batched(job.rows, 1, strict=True), job.database),
    "enumerate": lambda job: save_all(enumerate(job.rows, start=1), job.database),
    "sorted": lambda job: save_all(sorted(job.rows, reverse=True), job.database),
    "tuple": lambda job: save_all(tuple(job.rows), job.database),
    "csv": lambda job: save_all(csv.DictReader(job.rows), job.database),
}


@pytest.mark.parametrize("reader", READERS)
def test_an_attempt_raises_if_a_standard_function_reads_the_old_iterator(reader: str) -> None:
    with pytest.raises(RuntimeError, match=f"the attempt of a retry {USED}"):
        live(retried(free_call(READERS[reader], Job(iter("abcd"), Database()))))
    live(retried(free_call(READERS[reader], Job(list("abcd"), Database()))))


def test_a_retried_step_may_take_the_next_item_or_number_or_write() -> None:
    def write(ids: Iterator[int], output: io.StringIO, database: Database) -> None:
        output.write(str(next(ids)))
        save_all("ab", database)

    output = io.StringIO()
    simulation(retried(free_call(write, itertools.count(), output, Database())))
    assert output.getvalue() == "01"
    database = Database()
    assert (
        simulation(retried(free_call(next, rows()).tap(lambda _: save_each("ab", database)))) == 1
    )


def test_a_workflow_or_a_step_may_rewind_its_file() -> None:
    @program
    def workflow(file: io.TextIOWrapper, database: Database) -> Do[int]:
        yield from free_call(file.seek, 0)
        return (yield from stream_of(file).to(database.save))

    def step(file: io.TextIOWrapper, database: Database) -> None:
        file.seek(0)
        save_all(file, database)

    assert simulation(retried(workflow(lines(), Database()))) == 4
    simulation(retried(free_call(step, lines(), Database())))


@in_every_interpreter
def test_a_repeated_workflow_raises(interpreter: Interpreter) -> None:
    with pytest.raises(RuntimeError, match=USED):
        interpreter(pure(None).bind(lambda _: count(rows()).repeat(recurs(1))))


@with_each_iterator
def test_a_second_run_raises(make: Callable[[], Any]) -> None:
    workflow = count(make())
    assert dry(workflow) == 4
    with pytest.raises(RuntimeError, match=USED):
        live(workflow)


def test_a_search_names_the_iterator_that_its_runs_share() -> None:
    work = stream_of(rows()).to_list()
    sleeps = zip_(*(free_sleep(1).then(free_call(int)) for _ in range(2)))
    assert USED in str(explore(sleeps.then(work), 5))


@with_async_too
def test_a_dry_run_of_a_stream_leaves_the_iterator_to_a_real_run(make: Callable[[], Any]) -> None:
    work = stream_of(make()).to_list()
    assert dry(work) == []
    assert len(simulation(work)) == 4


@pytest.mark.parametrize("make", [*WITH_A_POSITION.values(), async_rows])
def test_a_run_that_has_not_advanced_the_iterator_does_not_count(make: Callable[[], Any]) -> None:
    outages = [ConnectionError()]

    @program
    def connect_and_read(items: Any) -> Do[list[Any], Any]:
        if outages:
            yield from fail(outages.pop())
        return (yield from stream_of(items).to_list())

    assert len(simulation(retried(connect_and_read(make())))) == 4


def test_what_starts_afresh_may_be_read_again() -> None:
    assert simulation(retried(load([1, 2, 3, 4], Database()))) == 4
    assert simulation(count(RewindingCountdown()).repeat(recurs(1))) == 4


@with_async_too
def test_each_attempt_may_create_its_own_iterator(make: Callable[[], Any]) -> None:
    database = Database()
    assert simulation(retried(pure(None).bind(lambda _: load(make(), database)))) == 4


@with_each_iterator
def test_two_streams_of_one_attempt_may_share_an_iterator(make: Callable[[], Any]) -> None:
    items = make()
    work = stream_of(items).take(1).to_list().then(stream_of(items).to_list())
    assert len(simulation(retried(work))) == 3


def test_a_file_that_was_rewound_may_be_read_again() -> None:
    file = lines()
    work = free_call(file.seek, 0).then(stream_of(file).to(Database().save))
    assert simulation(retried(work)) == 4


def test_an_output_and_a_cursor_may_be_arguments_of_a_repeated_workflow() -> None:
    @program
    def export(cursor: sqlite3.Cursor, output: io.StringIO) -> Do[None]:
        yield from stream_of(cursor.execute("SELECT 'a'")).to(output.writelines)

    output = io.StringIO()
    with closing(sqlite3.connect(":memory:")) as connection:
        live(export(connection.cursor(), output).repeat(recurs(1)))
    assert output.getvalue() == "aa"


async def test_a_channel_may_be_an_argument_of_a_repeated_workflow(system: ActorSystem) -> None:
    @program
    def produce(channel: Channel[int]) -> Do[None]:
        yield from free_call(channel.offer, 1)

    channel = Channel[int](2)
    await system.run_free(produce(channel).repeat(recurs(1)))
    assert await system.run_free(stream_of(channel).take(2).to_list()) == [1, 1]


def test_a_program_with_an_iterator_is_still_a_value() -> None:
    items = iter([1, 2])
    assert count(items) == count(items)
    assert hash(count(items)) == hash(count(items))
    assert stream_of(items) == stream_of(items)
    assert live(pickle.loads(pickle.dumps(count(items)))) == 2


@dataclass(slots=True)
class Job:
    rows: Any
    database: Database

    @program
    def save_each(self) -> Do[None]:
        for row in self.rows:
            yield from free_call(self.database.save, row)

    def save_all(self) -> None:
        for row in self.rows:
            self.database.save(row)


@program
def save_from_dict(jobs: dict[str, Any], database: Database) -> Do[None]:
    for numbered in enumerate(jobs["first"][0].rows):
        yield from free_call(database.save, numbered)


HOLDERS: dict[str, Callable[[Job], Program[Any, Any]]] = {
    "method": lambda job: job.save_each(),
    "step": lambda job: free_call(job.save_all),
    "partial": lambda job: free_call(partial(Job.save_all, job)),
    "dict": lambda job: save_from_dict(jobs={"first": [job]}, database=job.database),
}


@pytest.mark.parametrize("holder", HOLDERS)
@live_and_simulated
def test_an_attempt_raises_if_it_loops_over_an_iterator_inside_of_an_argument(
    interpreter: Interpreter, holder: str
) -> None:
    with pytest.raises(RuntimeError, match=f"the attempt of a retry {USED}"):
        interpreter(retried(HOLDERS[holder](Job(rows(), Database()))))
    with_a_list = Job([1, 2, 3], Database())
    interpreter(retried(HOLDERS[holder](with_a_list)))
    assert with_a_list.database.writes == 5


def test_the_check_of_loops_calls_no_property() -> None:
    class Source:
        reads = 0

        @property
        def rows(self) -> Iterator[int]:
            self.reads += 1
            return rows()

    def save(source: Source, database: Database) -> None:
        for row in source.rows:
            database.save(row)

    source = Source()
    live(retried(free_call(save, source, Database())))
    assert source.reads == 2


QUERY = "SELECT 1 UNION SELECT 2 UNION SELECT 3"
READERS_OF_CURSORS = {name: ATTEMPTS[name] for name in ("step", "workflow", "wrapped")} | {
    "stream": load
}


@pytest.fixture
def cursor() -> Iterator[sqlite3.Cursor]:
    with closing(sqlite3.connect(":memory:")) as connection:
        yield connection.execute(QUERY)


@pytest.mark.parametrize("reader", READERS_OF_CURSORS)
def test_an_attempt_raises_if_it_continues_with_the_rows_of_a_cursor(
    reader: str, cursor: sqlite3.Cursor
) -> None:
    database = Database()
    with pytest.raises(RuntimeError, match=f"the attempt of a retry {USED}"):
        live(retried(pure(None).bind(lambda _: READERS_OF_CURSORS[reader](cursor, database))))


@pytest.mark.parametrize("reader", READERS_OF_CURSORS)
def test_each_attempt_may_execute_its_query_again(reader: str, cursor: sqlite3.Cursor) -> None:
    database = Database()
    query = free_call(cursor.execute, QUERY)
    live(retried(query.bind(lambda _: READERS_OF_CURSORS[reader](cursor, database))))
    assert database.writes == 5


def test_a_step_that_fails_before_its_query_may_be_retried(cursor: sqlite3.Cursor) -> None:
    def copy(database: Database) -> None:
        database.save("header")
        cursor.execute(QUERY)
        for row in cursor:
            database.save(row)

    database = Database()
    database.writes = 1
    live(retried(free_call(copy, database)))
    assert database.writes == 6


@live_and_simulated
def test_a_retried_flow_raises_if_its_input_is_used(interpreter: Interpreter) -> None:
    saving = flow.pure(partial(save_all, database=Database())).retry(2)
    with pytest.raises(RuntimeError, match=USED):
        interpreter(saving.to_program(rows()))


@pytest.mark.parametrize(
    "wrap", [lambda step: step, lambda step: step.map(len).timeout(60)], ids=["alone", "first"]
)
def test_a_retried_flow_may_rewind_its_file(wrap: Callable[[Any], Any]) -> None:
    database = Database()

    def upload(file: io.StringIO) -> list[str]:
        file.seek(0)
        save_all(file, database)
        return []

    live(wrap(flow.pure(upload)).retry(2).to_program(io.StringIO("a\nb\nc\n")))
    assert database.writes == 5


def test_a_retried_flow_may_take_the_next_number() -> None:
    database = Database()
    database.writes = 1
    saving = flow.pure(lambda numbers: database.save(next(numbers))).retry(2)
    live(saving.to_program(itertools.count()))
    assert database.writes == 3


class Batch(NamedTuple):
    rows: Any


def save_batch(batch: Any, database: Database) -> None:
    for row in batch.rows:
        database.save(row)


async def save_async_batch(batch: Batch, database: Database) -> None:
    async for row in batch.rows:
        database.save(row)


@pytest.mark.parametrize(("save", "make"), [(save_batch, rows), (save_async_batch, async_rows)])
def test_a_loop_over_the_field_of_a_tuple_raises(save: Any, make: Callable[[], Any]) -> None:
    with pytest.raises(RuntimeError, match=USED):
        live(retried(free_call(save, Batch(make()), Database())))


class Importer:
    """Keeps the used rows of an earlier import until its next download succeeds."""

    def __init__(self) -> None:
        self.rows = rows()
        self.parts = {"rows": self.rows}
        list(self.rows)

    def by_attribute(self, download: Callable[[], None]) -> list[int]:
        download()
        self.rows = rows()
        return [row + 1 for row in self.rows]

    def by_key(self, download: Callable[[], None]) -> list[int]:
        download()
        self.parts["rows"] = rows()
        return [row + 1 for row in self.parts["rows"]]


def by_variable(source: Importer | Batch, download: Callable[[], None]) -> list[int]:
    download()
    source = Batch(rows())
    return [row + 1 for row in source.rows]


def failing_once() -> Callable[[], None]:
    database = Database()
    database.writes = 1
    return partial(database.save, None)


@pytest.mark.parametrize("load", [Importer.by_attribute, Importer.by_key, by_variable])
def test_a_step_may_replace_a_used_iterator_before_its_loop(load: Any) -> None:
    assert live(retried(free_call(load, Importer(), failing_once()))) == [1, 2, 3, 4]


def test_a_collection_with_the_methods_of_a_cursor_may_be_read_again() -> None:
    class Table(list[int]):
        fetchone = list.pop
        fetchall = list.copy

    database = Database()
    live(retried(free_call(save_all, Table([1, 2, 3]), database)))
    assert database.writes == 5


def save_fetched(cursor: sqlite3.Cursor, database: Database) -> None:
    save_all(cursor.fetchall(), database)


def save_listed(cursor: sqlite3.Cursor, database: Database) -> None:
    save_all(list(cursor), database)


@pytest.mark.parametrize("step", [save_fetched, save_listed])
def test_an_attempt_raises_if_an_earlier_one_has_fetched_all_rows(
    step: Callable[..., None], cursor: sqlite3.Cursor
) -> None:
    with pytest.raises(RuntimeError, match=f"the attempt of a retry {USED}"):
        live(retried(free_call(step, cursor, Database())))
