"""`App`: the agents, tasks, timers and tables of a stream application."""

import asyncio
import inspect
import operator
import os
import re
from collections.abc import AsyncGenerator, AsyncIterable, Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime, tzinfo
from functools import partial
from pathlib import Path
from typing import Any, Final, Protocol, Self, TypedDict, Unpack, final, overload, override

from effactor._internal.anyio_shield import AnyioShield
from effactor._internal.applications import add_application
from effactor._internal.arguments import (
    Duration,
    check_callable,
    check_type,
    count,
    in_seconds,
    seconds,
)
from effactor._internal.context_managers import asynccontextmanager
from effactor._internal.module_names import name_of_script
from effactor._internal.quoting import quoted
from effactor._internal.type_aliases import unaliased
from effactor.actors._errors import ActorStopped
from effactor.programs._forgotten import refuse_forgotten_steps
from effactor.schedules._schedule import Schedule
from effactor.stream_agents._app.agents import StreamAgent, is_generator_agent, types_of
from effactor.stream_agents._app.streams import StreamT
from effactor.stream_agents._app.system import AppSystem
from effactor.stream_agents._app.table_options import define_table
from effactor.stream_agents._app.timers import Call, cron, every
from effactor.stream_agents._records.keys import check_key_type
from effactor.stream_agents._records.reply_rules import ReplyRules
from effactor.stream_agents._records.serdes import Serde
from effactor.stream_agents._records.topics import AppTopic
from effactor.stream_agents._tables.app_tables import AppTables
from effactor.stream_agents._tables.stores import TableDefinition
from effactor.stream_agents._tables.table import BaseTable
from effactor.stream_agents._tables.table import (
    Table as PlainTable,  # inside `App`, the name `Table` refers to the method
)
from effactor.stream_agents._windows.kinds import Windows
from effactor.stream_agents._windows.table import WindowedTable
from effactor.topics._broker import Broker, check_not_redis
from effactor.topics._codecs import Codec
from effactor.topics._topic import MAX_ATTEMPTS, PAUSE, Prefix, check_attempts
from effactor_interpreters.runtime.system.actor_system import ActorSystem

_ID: Final = re.compile(r"[A-Za-z0-9._:=-]{1,100}")


class AgentOptions(TypedDict, total=False):
    """The keyword arguments of `App.agent`, shared by its overloads."""

    name: str | None
    concurrency: int
    sink: Iterable[Any]
    tables: Iterable[BaseTable]
    skip_replayed: bool
    max_attempts: int
    pause: Schedule[Any]


@final
class App:
    """A stream processing application: `app = App("bank")`.

    Its agents, tasks and timers run after `await app.start()`, or within `async with app:`. The
    command `effactor worker MODULE` runs the app in a process of its own. Events, replies and the
    values of tables are always encoded, also in memory. That needs the extra `json`.

    Args:
        id: Name of the application. All its workers have the same id. The names of its internal
            topics and of its consumer groups begin with it and a hyphen.
        broker: The broker that carries the events, or its URL. None uses the URL in the variable
            `EFFACTOR_BROKER`, or else a broker in memory that exists as long as the app runs.
            With a URL of Kafka, `EFFACTOR_KAFKA_CONFIG` may name the file for its `config`.
        ask_timeout: Default timeout of asks, in seconds.
        value_serializer: The default format of values in topics: "json", "text" or "raw".
        lease: Seconds after which another worker gets the events of a silent worker, whose changes
            and outputs can then be discarded. A worker keeps an event while it handles it.
        renames: The former classes and fields of events and tables, as for `ActorSystem`.
        codec: Your own types, as for `ActorSystem`. They apply to events, replies and tables.
        on_system: A function that is called with the app's `ActorSystem` before its first use, such
            as `trace_messages`.
        reply_topics: Further topics that senders may name for replies, by name or `Prefix`. Replies
            always go to the reply topics of effactor and Faust, and to the topics of this app, but
            never to internal topics. A reply that is refused is logged as a dead letter.
        propagate: Whether an agent sees all context variables of an event's sender while it handles
            that event. Only a broker in memory carries them, and a list of `batch` has none.

    Attributes:
        agents: The agents of the app, by name.
    """

    def __init__(
        self,
        id: str,  # noqa: A002 - the name that Faust has for it
        *,
        broker: Broker | str | None = None,
        ask_timeout: Duration = 30.0,
        value_serializer: Any = "json",
        lease: Duration = 60.0,
        renames: Mapping[str, Callable[..., object] | str | None] | None = None,
        codec: Codec | None = None,
        on_system: Callable[[ActorSystem], object] | None = None,
        reply_topics: Iterable[str | Prefix] = (),
        propagate: bool = False,
    ) -> None:
        if not isinstance(id, str) or not _ID.fullmatch(id):  # pyright: ignore[reportUnnecessaryIsInstance]
            what = "1 to 100 letters, digits or any of . _ - : =, because topics are named after it"
            raise ValueError(f"App: id must be {what}, got {quoted(id)}")
        check_type("App", "broker", broker, Broker | str | None, "a Broker or its URL")
        check_callable("App", "on_system", on_system, "a function", optional=True)
        check_type("App", "codec", codec, Codec | None, "a Codec")
        check_type("App", "propagate", propagate, bool, "True or False")
        self.id: Final = id
        self.propagate: Final[bool] = propagate
        self.on_system: Final = on_system
        self.agents: Final[dict[str, StreamAgent[Any, Any]]] = {}
        self.ask_timeout: Final = in_seconds("App", "ask_timeout", ask_timeout, above=True)
        self.lease: Final = in_seconds("App", "lease", lease, above=True)
        self._reply_rules: Final = ReplyRules(id, reply_topics)
        self.renames: Final = renames
        self.codec: Final = codec or Codec()
        broker = broker or os.environ.get("EFFACTOR_BROKER", "")
        self._broker = _broker_of(broker) if isinstance(broker, str) else broker
        self._value_type = value_serializer
        self._tables: Final[AppTables] = AppTables(self.id, lambda: self._connected().system)
        self._tasks: list[tuple[str, Call]] = []
        self._system: AppSystem | None = None

    # ----------------------------------------------------------- defining topics, tables and agents

    @overload
    def topic[V](
        self,
        *names: str,
        value_type: type[V],
        key_type: Any = None,
        partitions: int | None = None,
        value_serializer: Serde | None = None,
        key_serializer: Serde | None = None,
    ) -> AppTopic[V]: ...
    @overload
    def topic(
        self,
        *names: str,
        value_type: Any = None,
        key_type: Any = None,
        partitions: int | None = None,
        value_serializer: Serde | None = None,
        key_serializer: Serde | None = None,
    ) -> AppTopic[Any]: ...
    def topic(
        self,
        *names: str,
        value_type: Any = None,
        key_type: Any = None,
        partitions: int | None = None,
        value_serializer: Serde | None = None,
        key_serializer: Serde | None = None,
    ) -> AppTopic[Any]:
        """Define a topic, or several topics that are read together.

        A record of another program, which lacks the header `effactor-type`, is decoded by
        *value_type*:

        - With `bytes` or "text", the agent gets the value as it is, or as UTF-8.
        - With one class, it gets the JSON as that class. A field of a `Record` that allows None may
          be missing.
        - Without a type, or with `object`, it gets plain JSON, such as a dict. If Faust has named a
          `Record` that your process defines, the agent gets that record.
        - With a union, it gets plain JSON, if the union has that type, such as `dict`. effactor
          never guesses a class from the fields, so leave *value_type* out if another program writes
          several classes.

        You can send any `Record` to a topic without a type, but its reader must have imported a
        class with the same module and name. If a key does not fit *key_type*, its event fails when
        the agent reads or forwards the key.

        effactor's records differ from those of Faust in these ways:

        - A value of the type `str` or `bytes` is written and read as it is, and not as JSON. With
          `value_type=str`, a text that is also a string in JSON, with its quotes, is refused. Use
          "json" if the quotes are JSON's, and "text" if they belong to the text. Faust's default
          serializer has written each text in quotes, so such a topic needs "json".
        - A key without a type is read as text, and not as bytes. For bytes, write `key_type=bytes`,
          and use `key.decode()` as the key of a table.
        - A key that is a model is written as other bytes, so the two libraries may send it to
          different partitions. An agent with a table must then loop over `stream.group_by()`.
        - The value None is written as a tombstone, and not as JSON's null.
        - The JSON of a model does not name its class. So an agent of Faust gets dicts, unless its
          topic has a `value_type`.
        - An agent gets the declared type, such as a date where Faust leaves a string. Unknown
          fields are dropped.
        - A value that effactor has sent to a topic without a type keeps its type. For example, a
          tuple does not become a list.
        - A field of bytes is written as Base64.
        - A `Decimal` keeps the digits of the JSON, so 2.0 does not become 2.
        - Infinity and NaN are written as strings, such as "Infinity", and not as null.

        Args:
            names: Names of the topics. Messages are sent to the first one.
            value_type: The type of the values: a model, such as a `Record`, a `Codec`, or "json",
                "text" or "raw". None for the app's `value_serializer`.
            key_type: `str`, `int`, `bytes`, a tuple type or a model; None for all but bytes.
                Without it, the key of an `Event` is text, unless effactor has sent an integer.
            partitions: Number of partitions of a new topic; None for 1. A topic that exists keeps
                its own. One worker has a partition at a time, so no more workers share the work.
            value_serializer: The `Serde` of the values, such as one for Avro; None for JSON. Then
                *value_type* only checks the objects. Replies are always JSON.
            key_serializer: The `Serde` of the keys; None for UTF-8. An agent that changes a table
                must then use `group_by`.

        Raises:
            TypeError: If there is no name, or *key_type* is something else.
            ValueError: If a name is not allowed, or *value_type* is unknown.
        """
        key_type = unaliased(key_type)
        value_type = unaliased(value_type)
        if key_type is not bytes:  # which only a table cannot have
            check_key_type(f"app.topic{names}", key_type)
        if not value_type:
            value_type = self._value_type if value_serializer is None else object
        return AppTopic(
            self, names, value_type, partitions, key_type, value_serializer, key_serializer
        )

    @overload
    def Table[D = Any](
        self,
        name: str,
        *,
        default: Callable[[], D] | None = None,
        expires: Duration | None = None,
        type: Any = None,
        key_type: Any = None,
        partitions: int | None = None,
    ) -> PlainTable[D]: ...
    @overload
    def Table[V](
        self,
        name: str,
        *,
        default: Callable[[], V],
        windows: Windows,
        on_window_close: Callable[[Any, datetime, V], object] | None = None,
        type: Any = None,
        key_type: Any = None,
        partitions: int | None = None,
    ) -> WindowedTable[V]: ...
    def Table(self, name: str, **options: Any) -> PlainTable[Any] | WindowedTable[Any]:  # noqa: N802 - as in Faust
        """Define a table, before the app starts. It belongs to one agent: see `tables` of `agent`.

        Args:
            name: Name of the table.
            default: A function that returns the value of a missing key, such as `int`. None to
                raise `KeyError`.
            windows: The result of `tumbling` or `hopping`, for a value in each window.
            on_window_close: A function, `def` or `async def`, that gets the key, the start and the
                value of each window that closes. Its sends and table changes take effect exactly
                once.
            expires: Seconds after its last change at which a key is removed; None for never.
            type: The type of the values. None for *default*, if it is a class.
            key_type: The type of the keys, if they are models, or tuples of more than strings and
                numbers.
            partitions: Number of its partitions, and so the most workers that share it. None for
                as many as its agent's topic has when the table is created. It never changes.

        Raises:
            ValueError: If the name is in use, *on_window_close* is given without *windows*, or
                *expires* with them.
            RuntimeError: If the app runs.
        """
        return define_table(self._tables, name, is_global=False, **options)

    @overload
    def GlobalTable[D = Any](
        self,
        name: str,
        *,
        default: Callable[[], D] | None = None,
        expires: Duration | None = None,
        type: Any = None,
        key_type: Any = None,
        partitions: int | None = None,
    ) -> PlainTable[D]: ...
    @overload
    def GlobalTable[V](
        self,
        name: str,
        *,
        default: Callable[[], V],
        windows: Windows,
        on_window_close: Callable[[Any, datetime, V], object] | None = None,
        type: Any = None,
        key_type: Any = None,
        partitions: int | None = None,
    ) -> WindowedTable[V]: ...
    def GlobalTable(self, name: str, **options: Any) -> PlainTable[Any] | WindowedTable[Any]:  # noqa: N802 - as in Faust
        """Define a table that all code can read. The arguments are those of `Table`.

        Its agent changes it like any table. Each worker also has a replica of all its partitions,
        which is complete when the app has started, and may lag from then on.
        """
        return define_table(self._tables, name, is_global=True, **options)

    @overload
    def agent[V](self, topic: AppTopic[V], **options: Unpack[AgentOptions]) -> Definition[V]: ...
    @overload
    def agent(self, **options: Unpack[AgentOptions]) -> OwnDefinition: ...
    def agent(
        self,
        topic: AppTopic[Any] | None = None,
        *,
        name: str | None = None,
        concurrency: int = 1,
        sink: Iterable[Any] = (),
        tables: Iterable[BaseTable] = (),
        skip_replayed: bool = False,
        max_attempts: int = MAX_ATTEMPTS,
        pause: Schedule[Any] = PAUSE,
    ) -> Definition[Any]:
        """Make an agent from an async function that takes a stream of events.

        A value that the function yields goes to the sinks first, and then to the sender as the
        reply, if there is one. The function has one loop, and an event takes effect when that loop
        asks for the next one. If the function raises an exception or leaves the loop, the event has
        failed, and the function is called again. A sender gets the exception. An event without a
        sender is delivered again, and is a dead letter after its last attempt. A function that
        fails before it has an event is called again and again, after up to 10 seconds.

        An event takes effect as a whole or not at all: its changes of tables, and what it yields
        to topics or sends with `send` and `cast`. Asks, replies and other sinks do not wait.

        Args:
            topic: The topic to read; None for a topic of its own, `APP-NAME.events`. With
                `StreamT[Order]`, its `value_type` is the model `Order`.
            name: Name of the agent; None for the module and the qualified name of the function.
            concurrency: Number of events that it handles at the same time in each process, out of
                order, except those of one key. With more than one, the agent cannot own tables,
                or use `group_by` and `through`.
            sink: Receivers of each yielded value, called one after another: functions, `def` or
                `async def`, topics and other agents.
            tables: Tables that the agent owns. A table that no agent lists belongs to the agent
                whose code refers to it. If several agents use a `GlobalTable`, its owner must list
                it.
            skip_replayed: What happens to events that were already applied to its tables, if they
                are delivered again because the offsets of its group have expired or were reset.
                False ends the agent, and True skips them. Keep True until the group's lag is 0.
            max_attempts: The maximum number of attempts for an event, as in a `Subscription`.
            pause: The pauses between the attempts, as in a `Subscription`.

        Raises:
            TypeError: If there are sinks, and the function never yields.
            ValueError: If the app already has an agent of this name.
        """
        what = "the result of app.topic(...); without a topic, write @app.agent()"
        check_type("app.agent", "topic", topic, AppTopic | None, what)
        count("app.agent", "concurrency", concurrency)
        check_attempts("app.agent", max_attempts, pause)
        check_type("app.agent", "skip_replayed", skip_replayed, bool, "True or False")
        listed = self._definitions_of(tables)
        rules = {"max_attempts": max_attempts, "pause": pause}

        def define(function: Any) -> StreamAgent[Any, Any]:
            add_application(getattr(function, "__module__", ""))
            refuse_forgotten_steps(function)
            own = name or self._name_of(function)
            if own in self.agents:
                hint = "set another name with @app.agent(name=...)"
                raise ValueError(f"{self!r} already has an agent {own!r}; {hint}")
            kind = types_of(function).get("events") if self._value_type == "json" else None
            is_model = isinstance(kind, type) and kind.__module__ not in {"builtins", "typing"}
            own_topic = f"{self.id}-{own}.events"
            read = topic or self.topic(
                own_topic, value_type=kind if is_model else None, partitions=1
            )
            agent: StreamAgent[Any, Any] = StreamAgent(
                function, own, read, concurrency, tuple(sink), rules
            )
            agent._listed_tables = listed
            agent._skip_replayed = skip_replayed
            self.agents[own] = agent
            return agent

        return define

    def _definitions_of(self, tables: Iterable[BaseTable]) -> list[TableDefinition]:
        """Validate the `tables=` argument of `agent`, and return the tables' definitions."""
        if isinstance(tables, BaseTable | str) or not isinstance(tables, Iterable):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(f"app.agent: tables must be a list of tables, got {quoted(tables)}")
        definitions: list[TableDefinition] = []
        for table in tables:
            check_type(
                "app.agent", "each of tables", table, BaseTable, "a result of app.Table(...)"
            )
            definition = table._table
            if self._tables.definitions.get(definition.name) is not definition:
                raise ValueError(
                    f"app.agent: tables must belong to {self!r}, but {table!r} does not"
                )
            definitions.append(definition)
        return definitions

    @overload
    def task[C: Callable[[], Awaitable[Any]]](self, function: C) -> C: ...
    @overload
    def task[C: Callable[[], Awaitable[Any]]](
        self, *, on_leader: bool = False
    ) -> Callable[[C], C]: ...
    def task(self, function: Any = None, *, on_leader: bool = False) -> Any:
        """Call an async function when the app has started: `@app.task` or `@app.task()`.

        With *on_leader*, a worker calls it only if it is the leader when it starts. See `timer`.
        """
        define: Any = self._task_decorator("app.task", operator.call, on_leader=on_leader)
        return define if function is None else define(function)

    def timer[C: Callable[[], Awaitable[Any]]](
        self, interval: Duration, *, on_leader: bool = False
    ) -> Callable[[C], C]:
        """Call an async function every *interval* seconds. The calls of a worker never overlap.

        Args:
            interval: Seconds from the start of one call to that of the next.
            on_leader: Whether only one worker, the leader, calls it. If the leader stops, is killed
                or pauses, another worker takes over. Then a call may be left out or repeated.
        """
        interval = in_seconds("app.timer", "interval", interval, above=True)
        return self._task_decorator("app.timer", partial(every, interval), on_leader=on_leader)

    def crontab[C: Callable[[], Awaitable[Any]]](
        self, expression: str, *, timezone: tzinfo | str = UTC, on_leader: bool = False
    ) -> Callable[[C], C]:
        """Call an async function at the times of a cron expression. It needs the extra `cron`.

        Times that pass while the previous call is still running, or while no worker is running, are
        skipped.

        Args:
            expression: Minute, hour, day of the month, month and day of the week: "30 6 * * MON".
            timezone: The time zone of the expression, or its name, such as "Europe/Paris".
            on_leader: See `timer`.

        Raises:
            ValueError: If the expression is wrong or never matches, or the time zone is unknown.
        """
        return self._task_decorator(
            "app.crontab", cron(self, expression, timezone), on_leader=on_leader
        )

    def _task_decorator[C: Callable[[], Awaitable[Any]]](
        self, where: str, schedule: Callable[[Call], Awaitable[Any]], *, on_leader: bool
    ) -> Callable[[C], C]:
        """Return a decorator that registers a function as a background task of the app.

        When the app starts, *schedule* receives the function and decides when to call it.
        """

        def define(function: C) -> C:
            if is_generator_agent(where, function):
                hint = "use `async def` without yield"
                raise TypeError(f"{where}: {quoted(function)} must not be a generator; {hint}")
            name = self._name_of(function)

            async def run() -> None:
                here = self._connected()
                call = here.leader.leader_only(name, function) if on_leader else function
                await schedule(partial(here.call_and_report, name, call))

            self._tasks.append((name, run))
            return function

        return define

    def _name_of(self, function: Any) -> str:
        """Return a name for a function that is the same in a script and where that is imported.

        A script that is started by its path does not know its package, so its name lacks that part.
        """
        module = function.__module__.removesuffix(".__main__")  # as under `python -m package`
        if module in {"__main__", "__mp_main__"}:  # the second is a child of `multiprocessing`
            # Under a profiler, the module `__main__` is the profiler, and not the script.
            module = name_of_script(getattr(inspect.unwrap(function), "__globals__", {}))
        if module == "__main__" or re.search(r"[^\w.-]", module, re.ASCII):
            # A notebook has no name, and `<stdin>` or `my script` cannot be part of a topic's name.
            module = self.id
        return f"{module}.{function.__qualname__}".replace("<locals>.", "")

    # ------------------------------------------------------------ starting and stopping the app

    async def start(self) -> None:
        """Start the agents, tasks and timers, and return when the agents can receive events.

        Raises:
            RuntimeError: If the app already runs, also in Faust, or Faust has left unhandled events
                in its internal topics.
            ActorStopped: If `stop` is called before it has started.
            ValueError: If a table has no owner, several, one with concurrency, or one that was
                renamed; or if its number of partitions would have to change. Also if Faust has run
                the app, and its tables need a choice of `start` in `KafkaBroker`.
            LookupError: If the changelog of a table was deleted.
        """
        await self._start(self._broker, self._tasks)

    async def _start(self, broker: Broker | None, tasks: list[Any]) -> None:
        here = self._system
        loop = asyncio.get_running_loop()
        if here is not None and here.system.loop is loop and not here.system.is_killed:
            if here.is_worker:
                raise RuntimeError(f"{self!r} already runs")
            # The app was not started, but it has already created an actor system to send messages
            # to other workers. Shut that system down before starting a new one.
            await self.stop()
        here = self._system = AppSystem(self, broker, is_worker=True)
        try:
            await here.start(tasks)
        except BaseException:
            if not here.is_stopping:
                await self.stop()
            raise

    def _connected(self) -> AppSystem:
        """Return the app's running `AppSystem`.

        If the app was not started, create a system that acts only as a client of other workers.

        Raises:
            ActorStopped: If the app was not started and its broker is in memory, so that there can
                be no other workers.
        """
        here = self._system
        if here is None or not here.system.runs_in_this_thread():
            if self._broker is None:
                reason = "has not started, and its broker connects no other processes"
                raise ActorStopped(self.id, None, f"{reason}; write await app.start()")
            here = self._system = AppSystem(self, self._broker, is_worker=False)
        return here

    async def stop(self, *, timeout: Duration | None = 10.0) -> None:
        """Stop the tasks, and then the agents. Each agent finishes its current event.

        If the broker is in memory and ends with the app, the agents first handle the waiting
        events. If those would not fit into *timeout*, they get half of it.

        In an agent's function it returns immediately. The current event takes effect when the loop
        asks for the next one, and then the loop ends.

        Args:
            timeout: Seconds after which running agents are cancelled, and other workers get their
                events. Their cleanup may take one second more. None for no limit.
        """
        timeout = seconds("app.stop", "timeout", timeout)
        # Keep `_system` set until the stop is complete: the agents need it to send their last
        # replies.
        here = self._system
        if here is not None and here.is_in_agent():
            here.stop_soon(partial(self.stop, timeout=timeout))
        elif here is not None:
            try:
                with AnyioShield():
                    await here.stop(timeout)
            finally:
                if self._system is here:
                    self._system = None

    @asynccontextmanager
    async def test_context(self) -> AsyncGenerator[Self]:
        """Run the agents in a test, with a broker in memory, without the tasks and timers.

        A pause between two attempts of an event takes at most 0.1 seconds.
        """
        await self._start(None, [])
        self._connected().longest_pause = 0.1
        try:
            yield self
        finally:
            await self.stop()

    async def serve(self, show: Callable[[int], None]) -> None:
        """Start the app, run until SIGTERM or Ctrl-C, and stop the app.

        Args:
            show: A function that is called regularly with the number of handled events.

        Raises:
            ActorStopped: If an agent has ended for good. The app has then stopped, too.
        """
        await self.start()
        here = self._connected()
        if not self.agents:
            # Timers and tasks alone are a valid worker, but may hide a forgotten import too.
            text = "%r has no agents; if other modules define some, import those modules"
            here.system.log.warning(text, self)
        stops = asyncio.Event()

        def signalled(name: str) -> None:
            here.system.log.info("%s: %r shuts down; a second signal stops it at once", name, self)
            stops.set()

        with here.system.on_signals(signalled):
            here.system.log.info("%r runs %s", self, ", ".join(self.agents) or "no agents")
            while not (stops.is_set() or here.ended or here.is_stopping):
                show(sum(instance.read().handled for instance in here.instances))
                with suppress(TimeoutError):
                    await asyncio.wait_for(stops.wait(), 0.2)
        await self.stop()
        if here.ended:
            raise here.ended

    async def __aenter__(self) -> Self:
        """Start the app."""
        await self.start()
        return self

    async def __aexit__(self, *_error: object) -> None:
        """Stop the app."""
        await self.stop()

    @override
    def __repr__(self) -> str:
        return f"<App {self.id}>"


class Definition[V](Protocol):
    """The result of `app.agent(topic, ...)`: a decorator that makes an agent from a function."""

    @overload
    def __call__[R](
        self, function: Callable[[StreamT[V]], AsyncIterable[R]]
    ) -> StreamAgent[V, R]: ...
    @overload
    def __call__(
        self, function: Callable[[StreamT[V]], Awaitable[None]]
    ) -> StreamAgent[V, None]: ...


class OwnDefinition(Protocol):
    """The decorator that `app.agent()` returns when it is called without a topic.

    The type of the events comes from the decorated function's annotation.
    """

    @overload
    def __call__[V, R](
        self, function: Callable[[StreamT[V]], AsyncIterable[R]]
    ) -> StreamAgent[V, R]: ...
    @overload
    def __call__[V](
        self, function: Callable[[StreamT[V]], Awaitable[None]]
    ) -> StreamAgent[V, None]: ...


def _broker_of(address: str) -> Broker | None:
    """Create the broker for the URL *address*. Return None for the in-memory broker."""
    if address in ("", "memory"):
        return None
    check_not_redis("App", address)
    if address.startswith("kafka://"):
        from effactor_interpreters.brokers.kafka.broker import KafkaBroker

        config_file = os.environ.get("EFFACTOR_KAFKA_CONFIG")
        return KafkaBroker(address, config=Path(config_file) if config_file else None)
    what = "App: broker or EFFACTOR_BROKER must be 'memory' or kafka://host:port"
    # Show only the URL's scheme, because the rest may contain a password.
    raise ValueError(f"{what}, not one of {quoted(address.partition(':')[0])}")
