"""A user's transaction that starts and signals runs: on asyncpg, or in a view of Django."""

import asyncio
import json
from asyncio.subprocess import PIPE
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, Protocol

from office_programs import serve_desk, take_order
from run_module import command_for

if TYPE_CHECKING:
    from effactor.durable import Durable, DurableClient

Isolation = Literal["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]

OK: Final = "ok"
NOT_SERIALIZABLE: Final = "40001"
"""The SQLSTATE of a serialization failure."""


class Command(NamedTuple):
    """A call of `start` or `signal`.

    Attributes:
        kind: A "round" is a signal with `start=`.
        variant: Of a start. Starts of one id with different variants are different calls.
        value: Of a signal. No two commands have the same.
    """

    kind: Literal["start", "signal", "round"]
    run: str
    variant: int = 0
    name: str = ""
    value: str = ""
    key: str | None = None

    def send(self, durable: Durable | DurableClient, connection: object = None) -> Any:
        """Make the call. With a `Durable`, await the result."""
        if self.kind == "start":
            call = take_order(self.run, self.variant)
            return durable.start(call, id=self.run, connection=connection)
        start = serve_desk(self.run) if self.kind == "round" else None
        return durable.signal(
            self.run, self.name, self.value, key=self.key, start=start, connection=connection
        )


def answer_for(error: Exception) -> str:
    """Name an error alike for all drivers. Only an unexpected one keeps its text."""
    if type(error) in {LookupError, ValueError}:
        return type(error).__name__
    states = [getattr(each, "sqlstate", None) for each in (error, error.__cause__)]
    return NOT_SERIALIZABLE if NOT_SERIALIZABLE in states else repr(error)


class Session(Protocol):
    """One transaction. Each method returns `OK`, or what `answer_for` makes of its error."""

    async def begin(self, isolation: Isolation) -> str:
        """Begin, and take the snapshot."""
        ...

    async def send(self, command: Command) -> str: ...

    async def end(self, verb: Literal["COMMIT", "ROLLBACK"]) -> str: ...


async def answer_of(call: Any) -> str:
    try:
        await call
    except Exception as error:
        return answer_for(error)
    return OK


class _OnAsyncpg:
    def __init__(self, durable: Durable, connection: Any) -> None:
        self._durable = durable
        self._connection = connection
        self._transaction: Any = None

    async def begin(self, isolation: Isolation) -> str:
        level = isolation.lower().replace(" ", "_")
        self._transaction = self._connection.transaction(isolation=level)
        await self._transaction.start()
        return await answer_of(self._connection.execute("SELECT"))

    async def send(self, command: Command) -> str:
        return await answer_of(command.send(self._durable, self._connection))

    async def end(self, verb: Literal["COMMIT", "ROLLBACK"]) -> str:
        transaction = self._transaction
        return await answer_of(transaction.commit() if verb == "COMMIT" else transaction.rollback())


@asynccontextmanager
async def on_asyncpg(durable: Durable, url: str) -> AsyncGenerator[Session]:
    connection = await import_module("asyncpg").connect(url)
    try:
        yield _OnAsyncpg(durable, connection)
    finally:
        connection.terminate()


class _InView(NamedTuple):
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    async def _ask(self, message: object) -> str:
        self.writer.write(json.dumps(message).encode() + b"\n")
        return str(json.loads(await self.reader.readline()))

    async def begin(self, isolation: Isolation) -> str:
        return await self._ask(isolation)

    async def send(self, command: Command) -> str:
        return await self._ask(command)

    async def end(self, verb: Literal["COMMIT", "ROLLBACK"]) -> str:
        return await self._ask(verb)


@asynccontextmanager
async def in_django_view(port: int) -> AsyncGenerator[Session]:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    try:
        yield _InView(reader, writer)
    finally:
        writer.close()


@asynccontextmanager
async def django_service(url: str) -> AsyncGenerator[int]:
    """Run `atomic_requests` on a database, and yield its port."""
    command = command_for("durable.own_database.atomic_requests")
    service = await asyncio.create_subprocess_exec(*command, url, stdout=PIPE)
    try:
        assert service.stdout is not None
        yield int(await service.stdout.readline())
    finally:
        service.kill()
        await service.communicate()
