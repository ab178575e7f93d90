"""A run as a deterministic machine without I/O: events go in, steps come out.

The same events in the same order give the same steps. So a run has one ordered log, and no log for
each branch: branches that share a queue would replay in another order.

The key of a step is what it does, a digest of its arguments, and a count of equal steps; with a
bare sequence number, an added timeout would change the keys of steps in flight. A timer is named by
its length and by the event that made it. Keys, the order of the engine's ready queue and the
numbers drawn from the seed are a file format: tests/durable/journals has a file of each release.
"""

from __future__ import annotations

import heapq
from collections import Counter, defaultdict, deque
from collections.abc import Reversible
from datetime import UTC, datetime
from functools import partial
from hashlib import blake2b
from itertools import islice
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final
from uuid import UUID

from typing_extensions import override

from effactor._quoting import class_of, quoted
from effactor.errors import NoInterpreter, RunStuck, Undecodable
from effactor.programs import _environment as environment
from effactor.programs._effects import Perform
from effactor.programs._environment import Signal, current_key
from effactor.programs._exits import Succeeded
from effactor.programs._lifecycle import Join, Lookup, Stop
from effactor.programs._sending import Ask, AskEphemeral, Tell
from effactor.streams._sources import Known, Open, Wait
from effactor.topics._operations import Publish, Subscribers
from effactor_interpreters.fibers.coordination import Contents
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.stepping import Stepping

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.coordination._handle import Handle
    from effactor.programs._exits import Exit
    from effactor_interpreters.durable.programs import Programs
    from effactor_interpreters.fibers.carrying import Carrier
    from effactor_interpreters.fibers.stepping import Request


class Event(NamedTuple):
    """An entry of a run's log."""

    at: float  # seconds since 1970
    kind: str  # "start", "step", "timer", "signal", "cancel" or "end"
    key: str  # of the step or timer; the name of the program or signal; the state at the end
    what: str = ""  # for readers
    body: str = ""  # the encoded arguments, value or exit


def _name(function: Any) -> str:
    while isinstance(function, partial):
        function = function.func
    return str(getattr(function, "__name__", type(function).__name__))


def _arguments(call: Any) -> object:
    function, args, kwargs = call.function, list(call.args), call.kwargs
    while isinstance(function, partial):
        args, kwargs, function = [*function.args, *args], function.keywords | kwargs, function.func
    return [args, kwargs]


# For each kind of step: its name, given the function that names classes; and its arguments.
STEPS: Final[dict[type[Any], Callable[[Any, Callable[[Any], str]], tuple[str, object]]]] = {
    Ask: lambda op, name: (f"ask {op.ref.path} {name(type(op.message))}", op.message),
    Tell: lambda op, name: (f"tell {op.ref.path} {name(type(op.message))}", op.message),
    AskEphemeral: lambda op, _: (f"ask a new {_name(op.actor)}", op.message),
    environment.Call: lambda op, _: (f"call {_name(op.function)}", _arguments(op)),
    Perform: lambda op, name: (f"perform {name(type(op.effect))}", op.effect),
    Publish: lambda op, _: (f"publish {op.topic.name}", op.message),
    Subscribers: lambda op, _: (f"subscribers of {op.topic.name}", None),
    Lookup: lambda op, _: (f"look up {op.path}", None),
    Stop: lambda op, _: (f"stop {op.ref.path}", None),
    Join: lambda op, _: (f"join {op.ref.path}", None),
}
_INSTEAD: Final = (
    "what it returns would not survive a crash; ask a virtual actor, virtual(Class, id), or an "
    "actor class, free_ask(Class, message); make a stream from a list; or do this inside a "
    "handler or free_call"
)
_LISTED: Final = 20


@final
class Machine(Contents):
    """One run. It is also the contents of its queues and semaphores, to notice who else uses them.

    Its methods raise `RunStuck`; the program cannot catch that.
    """

    seed: str

    def __init__(
        self,
        run: str,
        programs: Programs,
        events: list[Event],
        log: Callable[[Any], None] | None,
        carrier: Carrier | None = None,
        is_replayed: Callable[[], bool] = bool,
    ) -> None:
        """Replay *events*. *log* performs the operation `Log`; None drops it, and makes no spans.

        Nor are there spans while the run *is_replayed*.
        """
        super().__init__()
        self._run, self._programs, self._values = run, programs, programs.values
        self.log: Callable[[Any], None] | None = log
        self.new: dict[str, Request] = {}  # steps that the driver has yet to start, by key
        self.traces: dict[str, dict[str, str]] = {}  # the headers of the open steps, if traced
        self._carrier = carrier if carrier and carrier.tracer else None
        self._is_replayed = lambda: self.log is None or is_replayed()
        self.withdrawn: list[str] = []  # steps that it has started, and is to cancel
        self.position: int = 1  # the number of events so far
        self._open: defaultdict[str, dict[str, Request]] = defaultdict(dict)  # by name, and key
        self._counts: Counter[str] = Counter()
        self._timers: list[tuple[float, int, str]] = []  # a heap of due time, number and key
        self._received: defaultdict[str, deque[Event]] = defaultdict(deque)
        self._cancel: list[Event] = []
        self._problem = ""
        if not events or events[0].kind != "start" or any(type(e.at) is not float for e in events):
            raise RunStuck(run, "its journal is damaged; restore the file, or cancel it by force")
        start, *rest = events
        self._now = start.at
        try:
            self.seed, program, self._trace = programs.decode(start.key, start.body)
        except ValueError as error:
            raise RunStuck(run, str(error)) from None
        self._guarded(self._begin, program)
        for event in rest:
            self.feed(event)

    def _begin(self, program: Any) -> None:
        fiber: Callable[[Any, Any], Fiber] = Fiber
        if (carrier := self._carrier) is not None:
            values = carrier.capture() | carrier.continued(self._trace)
            fiber = partial(carrier.fiber, values=values, is_replayed=self._is_replayed)
        self._stepping: Stepping[Any, Any] = Stepping(program, self._admit, self, fiber)

    @property
    def outcome(self) -> Exit[Any, Any] | None:
        """The exit of the program; None while it waits."""
        return self._stepping.outcome

    def feed(self, event: Event) -> None:
        """Let the program go on with the next event of its log."""
        self._now, self.position = event.at, self.position + 1
        self._guarded(self._take, event)

    def close(self) -> None:
        """Abandon the program; no finaliser runs."""
        self._stepping.close()

    def _guarded(self, action: Callable[[Any], None], argument: object) -> None:
        token = current_key.set("")  # there is no step_key() in the body of a program
        try:
            action(argument)
        except Undecodable as error:
            self._problem = str(error)
        finally:
            current_key.reset(token)
        if self._problem:
            self.close()
            raise RunStuck(self._run, self._problem)

    # ------------------------------------------------------------ events

    def _take(self, event: Event) -> None:
        if event.kind == "signal":
            self._received[event.key].append(event)
            self._deliver(event.key)
        elif event.kind == "cancel":
            self._cancel = [event]
            if self.outcome is None:
                self._stepping.interrupt()
        else:
            self._complete(event)

    def _complete(self, event: Event) -> None:
        key = event.key
        name, _, number = key.rpartition("#")
        if not number.isdecimal() or int(number) > self._counts[name]:
            does = f"waits for {', '.join(self.waits()) or 'nothing'}"
            does = does if self.outcome is None else f"has ended: {quoted(self.outcome)}"
            self._problem = (
                f"event {self.position - 1} of its journal is {event.what}, but this code {does}; "
                "restore the code, and put the change behind a new parameter with a default"
            )
            return
        equals, is_timer = self._open.get(name, {}), event.kind == "timer"
        if is_timer and key not in equals:
            key = next(iter(equals), key)  # equal timers are due together: any of them will do
        if key in equals:  # or it has lost a race
            outcome = Succeeded(None) if is_timer else self._values.loads_exit(event.body)
            self._forget(name, key).settle(outcome)

    def _deliver(self, signal: str) -> None:
        name, signals = f"signal {signal}", self._received.get(signal)
        if signals and name in self._open:
            try:
                value = self._values.loads(signals.popleft().body)
            except Undecodable as error:  # in the engine it would become a defect of the program
                self._problem = str(error)
            else:
                self._forget(name, next(iter(self._open[name]))).answer(value)

    # ------------------------------------------------------------ requests

    def _admit(self, request: Request) -> None:
        operation = request.operation
        kind = class_of(operation)
        if kind in STEPS:
            name, arguments = STEPS[kind](operation, self._values.name)
            key = self._keep(request, name, f" {self._values.digest(arguments)}")
            self.new[key] = request
            if self._carrier is not None:
                self.traces[key] = self._carrier.headers()
        elif kind is environment.Sleep:
            key = self._keep(request, f"timer {float(operation.seconds)} s", f" @{self.position}")
            self._counts["timers"] += 1
            due = self._now + operation.seconds
            heapq.heappush(self._timers, (due, self._counts["timers"], key))
        elif kind is Signal:
            self._keep(request, f"signal {operation.name}")
            self._deliver(operation.name)
        elif kind is environment.Now:
            request.answer(datetime.fromtimestamp(self._now, UTC))
        elif kind is environment.Random:
            request.answer((self._bits("random") >> 75) / 2**53)
        elif kind is environment.Uuid:
            request.answer(UUID(int=self._bits("uuid"), version=4))
        elif kind is environment.Log:
            if self.log is not None:
                self.log(operation)
            request.answer()
        elif kind is Open and issubclass(class_of(operation.source.origin), Reversible):
            # Not a set, whose order differs between processes, nor an iterator, which may do I/O.
            request.answer(Known(operation.source.origin))
        elif kind is Wait and type(getattr(operation.function, "__self__", None)) is Known:
            request.answer(operation.function())
        else:
            request.die(NoInterpreter(request.describe(), "a durable run", _INSTEAD))

    def _numbered(self, name: str) -> str:
        self._counts[name] += 1
        return f"{name}#{self._counts[name]}"

    def _bits(self, name: str) -> int:
        text = f"{self.seed}/{self._numbered(name)}"
        return int.from_bytes(blake2b(text.encode(), digest_size=16).digest())

    def _keep(self, request: Request, what: str, detail: str = "") -> str:
        key = self._numbered(name := what + detail)
        self._open[name][key], request.began = request, (what, self._now)
        request.on_withdraw = partial(self._withdraw, name, key)
        return key

    def _withdraw(self, name: str, key: str) -> None:
        was_new = key in self.new
        if type(self._forget(name, key).operation) in STEPS and not was_new:
            self.withdrawn.append(key)

    def _forget(self, name: str, key: str) -> Request:
        self.new.pop(key, None)
        self.traces.pop(key, None)
        request = self._open[name].pop(key)
        if not self._open[name]:
            del self._open[name]
        return request

    @override
    def of(self, handle: Handle) -> Any:
        user = self._programs.users.setdefault(handle, self._run)
        if user != self._run:
            self._problem = (
                f"it uses {handle.describe()}, as the run {quoted(user)} does, but runs cannot "
                "share one; create it inside the program, or use an actor"
            )
        return super().of(handle)

    # ------------------------------------------------------------ what the driver asks

    def _is_open(self, key: str) -> bool:
        return key in self._open.get(key.rpartition("#")[0], ())

    def next_due(self) -> float | None:
        """Return the time at which the first timer is due."""
        while self._timers and not self._is_open(self._timers[0][2]):
            heapq.heappop(self._timers)
        return self._timers[0][0] if self._timers else None

    def dues(self) -> list[float]:
        """Return the times at which timers are due."""
        return [due for due, _, key in self._timers if self._is_open(key)]

    def take_overdue(self, now: float) -> list[Event]:
        """Return the events of the timers that are due, each with its due time."""
        events: list[Event] = []
        while (due := self.next_due()) is not None and due <= now:
            key = heapq.heappop(self._timers)[2]
            events.append(Event(due, "timer", key, key.partition(" @")[0]))
        return events

    def unread(self) -> list[Event]:
        """Return the signals that the program has not received, and its cancellation."""
        return [event for events in self._received.values() for event in events] + self._cancel

    def waits(self) -> list[str]:
        """Say what the program waits for; at most 20 things."""
        dues = {key: due for due, _, key in self._timers}
        requests = (each for equals in self._open.values() for each in equals.items())
        return [
            f"{key.partition(' @')[0]}, due {_time(dues[key])}"
            if key in dues
            else request.describe()
            for key, request in islice(requests, _LISTED)
        ]


def _time(at: float) -> str:
    last = 253_402_300_799  # the end of the year 9999
    return f"{datetime.fromtimestamp(min(at, last), UTC):%Y-%m-%d %H:%M:%S} UTC"
