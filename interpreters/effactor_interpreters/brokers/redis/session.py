"""`Session`: what one process has at a Redis server: its calls, its inbox, and its presence."""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn, final
from uuid import uuid4

from effactor_interpreters.brokers.redis.client import CONNECTING, CommandFailed, to_bytes
from effactor_interpreters.brokers.redis.inbox import BEATS, Presence, ProcessInbox
from effactor_interpreters.brokers.redis.script import FORMAT, SCRIPT, SHA

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor_interpreters.brokers.redis.client import Client

_log = logging.getLogger("effactor.redis")

_AT_ONCE: Final = 500
"""How many calls are sent together."""

_AT_ONCE_BYTES: Final = 1_000_000
"""After how many bytes no more calls are sent with them: an urgent one waits for these alone."""

_SHORTEST_PAUSE: Final = 0.05
_LONGEST_PAUSE: Final = 2.0


class _Call(NamedTuple):
    """A call of the script, and the arguments of `Session.call` that outlast its sending."""

    command: tuple[Any, ...]
    read: Callable[[Any], Any]
    future: asyncio.Future[Any]
    is_volatile: bool


@final
class Session:
    """The connection of this process to a Redis server.

    Calls take effect in the order in which they are made. If the connection is lost, it is made
    again, and the calls that have no result are sent again; the inbox goes on where it was.
    """

    def __init__(
        self, connect: Callable[[], Client], address: str, prefix: str, patience: float
    ) -> None:
        """Begin unconnected; the first call, or `start`, connects."""
        self.address: Final = address
        self.prefix: Final = prefix
        self.place: Final = f"{address} {prefix}"  # the same for those who share keys
        self.patience: Final = patience
        self.process: Final = uuid4().hex  # the name of the inbox
        self.inbox: Final = ProcessInbox(f"{prefix}inbox:{self.process}")
        self.renewals: Final[list[Callable[[], None]]] = []  # called when there is a new inbox
        self.reconnections: Final[list[Callable[[], None]]] = []  # called after each of them
        self.beats: Final[list[Callable[[], None]]] = []  # called a few times in this time
        self.presence: Final = Presence(patience)
        self._connect = connect
        self._queued: deque[_Call] = deque()
        self._sent: deque[_Call] = deque()
        self._number = 0  # of the last call that must not take effect twice
        self._more: asyncio.Event  # of the event loop that it is used in
        self._tasks: list[asyncio.Task[None]] = []
        self._started: asyncio.Future[None] | None = None
        self._is_lost = False  # whether the log says so already

    # ------------------------------------------------------------ calls

    @property
    def unsent(self) -> int:
        """How many calls wait to be sent."""
        return len(self._queued)

    def call(
        self,
        *commands: tuple[Any, ...],
        once: bool = False,
        volatile: bool = False,
        urgent: bool = False,
        read: Callable[[Any], Any] = list,
    ) -> asyncio.Future[Any]:
        """Send commands that take effect together, and return the future list of their results.

        Args:
            once: Whether they must not take effect a second time if the connection is lost before
                their results come. Then there may be none: the list is empty.
            volatile: Whether they are not sent again if the server has forgotten this process, and
                so perhaps that they took effect. Then the list is empty, too.

        Raises:
            UnicodeEncodeError: If a text is none that can be sent.
        """
        _ = self._begin()
        number = ""
        if once:
            self._number += 1
            number = str(self._number)
        parts: list[Any] = ["EVALSHA", SHA, "0", self.prefix, self.process, number]
        for command in commands:
            parts += (b"%d" % len(command), *map(to_bytes, command))
        future: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
        add = self._queued.appendleft if urgent else self._queued.append
        add(_Call(tuple(parts), read, future, volatile))
        self._more.set()
        return future

    def send(
        self, *commands: tuple[Any, ...], once: bool = False, read: Callable[[Any], Any] = list
    ) -> None:
        """Do as `call` does, without waiting for the reply. An error of the server is logged."""
        self.call(*commands, once=once, read=read).add_done_callback(self._log_failure)

    def _log_failure(self, result: asyncio.Future[Any]) -> None:
        if not result.cancelled() and isinstance(error := result.exception(), CommandFailed):
            _log.error("Redis at %s returned an error: %s", self.address, error)

    async def start(self) -> None:
        """Connect, unless that is done.

        Raises:
            ConnectionError: If there is no server.
            PermissionError: If it refuses the credentials.
        """
        await asyncio.shield(self._begin())
        await self.call(("EXISTS", self.prefix))  # and so all that was called before

    def _begin(self) -> asyncio.Future[None]:
        loop = asyncio.get_running_loop()
        if self._started is not None and self._started.get_loop() is not loop:
            if not self._started.get_loop().is_closed():
                raise RuntimeError(
                    "a RedisBroker can be used in only one event loop, but another event loop "
                    "already uses it"
                )
            self._started = None  # with the loop, all tasks have ended
            self._sent.clear()
            self._queued.clear()
        if self._started is None:
            self._started = loop.create_future()
            self._more = asyncio.Event()
            self.presence.end()  # of an event loop that is closed
            self._started.add_done_callback(_retrieved)
            self._tasks = [asyncio.create_task(self._talk(), name=f"calls to {self.address}")]
            self._new_inbox()  # before all calls: without it, others take this process for gone
        return self._started

    async def close(self) -> None:
        """Wait until the server has done all calls, and leave it."""
        if self._started is None:
            return
        if self._started.done() and self._started.exception() is None:
            last = self.call(("DEL", self.inbox.key, f"{self.prefix}done:{self.process}"))
            await asyncio.wait([last], timeout=CONNECTING)
        await self._end(ConnectionError(f"the connection to Redis at {self.address} is closed"))

    async def _end(self, error: Exception) -> None:
        tasks = [task for task in self._tasks if task is not asyncio.current_task()]
        self._tasks, self._started = [], None
        self.presence.end()
        for task in tasks:
            task.cancel()
        for _, _, future, _ in (*self._sent, *self._queued):
            if not future.done():
                future.set_exception(error)
                _retrieved(future)
        self._sent.clear()
        self._queued.clear()
        if tasks:
            await asyncio.wait(tasks)

    # ------------------------------------------------------------ the connection for calls

    async def _talk(self) -> None:
        """Send calls and take their results, over one connection after the other."""
        pause = _SHORTEST_PAUSE
        while True:
            client = self._connect()
            writing: asyncio.Task[None] | None = None
            try:
                async with asyncio.timeout(CONNECTING):
                    await client.connect()
                    await self._greet(client)
                pause = _SHORTEST_PAUSE
                writing = asyncio.create_task(self._write(client), name=f"to {self.address}")
                self._more.set()
                await self._repeat(self._read, client)
            except Exception as caught:
                error = caught
            finally:
                if writing is not None:
                    writing.cancel()
                await client.close()
                if writing is not None:
                    await asyncio.wait([writing])
            if not await self._goes_on(error):
                return
            await asyncio.sleep(pause)
            pause = min(2 * pause, _LONGEST_PAUSE)

    async def _greet(self, client: Client) -> None:
        """Load the script, and let all calls be sent that have no result yet."""
        key, sent = f"{self.prefix}format", asyncio.get_running_loop().time()
        await client.send(
            [
                ("SCRIPT", "LOAD", SCRIPT),
                ("SET", key, FORMAT, "NX"),
                ("GET", key),
                ("PEXPIRE", self.inbox.key, self._milliseconds),
            ]
        )
        loaded, _, found, is_there = [await client.receive() for _ in range(4)]
        if isinstance(loaded, CommandFailed):
            raise PermissionError(f"Redis at {self.address} does not allow scripts: {loaded}")
        if found != b"%d" % FORMAT:
            raise PermissionError(
                f"the server has data of another version of effactor, in format {found.decode()}, "
                f"not {FORMAT}; use the same version in all processes, or another prefix, as in "
                "RedisBroker(..., prefix=...)"
            )
        if self._is_lost:
            _log.warning("connected to Redis at %s again", self.address)
            self._is_lost = False
        self.presence.extend(sent)
        assert self._started is not None
        if not self._started.done():
            self._started.set_result(None)
            self._tasks.append(asyncio.create_task(self._listen(), name=f"from {self.address}"))
            self._tasks.append(asyncio.create_task(self._stay(), name=f"at {self.address}"))
            return
        calls: list[_Call] = []
        for call in self._sent:
            if is_there or not call.is_volatile:
                calls.append(call)
            else:
                _end_call(call, [])
        calls += self._queued
        self._sent.clear()
        self._queued.clear()
        if not is_there:
            self._renew()
        self._queued += calls
        for reconnected in self.reconnections:
            reconnected()

    async def _goes_on(self, error: Exception) -> bool:
        """Log that the connection is lost; or fail all calls, if another one would not help."""
        assert self._started is not None
        why = str(error) or "no response"
        if not self._started.done() or not isinstance(error, OSError):
            kind = PermissionError if isinstance(error, PermissionError) else ConnectionError
            failed = kind(f"cannot connect to Redis at {self.address}: {why}")
            if not isinstance(error, OSError):
                failed.__cause__ = error  # a fault of the program: its traceback helps
            if not self._started.done():
                self._started.set_exception(failed)
            await self._end(failed)
            return False
        if not self._is_lost:
            self._is_lost = True
            text = "the connection to Redis at %s is lost; connecting again: %s"
            _log.warning(text, self.address, why)
        return True

    async def _write(self, client: Client) -> None:
        while True:
            await self._more.wait()
            self._more.clear()
            while self._queued:
                commands: list[tuple[Any, ...]] = []
                size = 0
                while self._queued and len(commands) < _AT_ONCE and size < _AT_ONCE_BYTES:
                    call = self._queued.popleft()
                    self._sent.append(call)  # before: the connection may be lost meanwhile
                    commands.append(call.command)
                    size += sum(map(len, call.command))
                try:
                    await client.send(commands)
                except OSError:
                    return  # `_read` hears of it, too

    async def _repeat(self, read: Callable[[Client], Awaitable[None]], client: Client) -> NoReturn:
        """Read again and again. `_stay` and the limit of `XREAD` make sure that a reply comes.

        Raises:
            TimeoutError: If none comes for longer than the patience.
        """
        clock, due = asyncio.get_running_loop().time, 0.0
        async with asyncio.timeout(None) as limit:
            while True:
                if clock() >= due:  # not each time, which costs more than the rest
                    due = clock() + self.patience / 10
                    limit.reschedule(due + self.patience)
                await read(client)

    async def _read(self, client: Client) -> None:
        result = await client.receive()
        _end_call(self._sent.popleft(), result)

    # ------------------------------------------------------------ the inbox

    def _new_inbox(self) -> None:
        self.send(self.inbox.begin(), ("PEXPIRE", self.inbox.key, self._milliseconds))
        for renewed in self.renewals:
            renewed()

    def _renew(self) -> None:
        """Begin an inbox again."""
        text = (
            "this process was disconnected from Redis at %s for more than %g s; the messages to "
            "it are lost"
        )
        _log.error(text, self.address, self.patience)
        self._new_inbox()

    @property
    def _milliseconds(self) -> int:
        return round(1000 * self.patience)

    async def _stay(self) -> None:
        """Let the server know that this process is there, and forget what was received."""
        while True:
            await asyncio.sleep(self.patience / BEATS)
            for beat in list(self.beats):
                beat()
            is_heard = "PEXPIRE", self.inbox.key, self._milliseconds
            sent = asyncio.get_running_loop().time()
            try:
                is_there, _ = await self.call(
                    is_heard, ("XTRIM", self.inbox.key, "MINID", self.inbox.last), urgent=True
                )
            except CommandFailed as error:
                _log.error("Redis at %s returned an error: %s", self.address, error)
                continue
            self.presence.extend(sent)
            if not is_there:
                self._renew()

    async def _listen(self) -> None:
        """Receive the entries of the inbox."""
        while True:
            client = self._connect()
            try:
                async with asyncio.timeout(CONNECTING):
                    await client.connect()
                await self._repeat(self._receive, client)
            except (OSError, TimeoutError):
                pass
            finally:
                await client.close()
            await asyncio.sleep(_SHORTEST_PAUSE)
            await self.call()  # which waits until the server is there

    async def _receive(self, client: Client) -> None:
        await self.inbox.receive(client, self._milliseconds // BEATS)
        # Replies are sent before the next read, because somebody waits for them: the handlers run
        # in the next turn of the event loop, and `_write` in the turn after it.
        await asyncio.sleep(0)
        if self._queued:
            await asyncio.sleep(0)


def _end_call(call: _Call, result: Any) -> None:
    if call.future.done():
        return  # the caller does not wait any more
    try:
        if isinstance(result, CommandFailed):
            raise result
        call.future.set_result(call.read(result))
    except Exception as error:
        call.future.set_exception(error)


def _retrieved(future: asyncio.Future[Any]) -> None:
    """Prevent asyncio's warning about an exception that was never retrieved."""
    if not future.cancelled():
        future.exception()
