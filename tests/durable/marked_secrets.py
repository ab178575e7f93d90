"""Put a marked secret into each hidden place, let a workflow fail, and collect all that is shown.

A case is a value from `HOLDERS`, perhaps nested by `WRAPPERS`, and a program from `FAILURES`. To
cover a new hidden place or a new kind of failure, add a line there. To cover a new report, add it
to the function that collects the texts of its interpreter.
"""

import asyncio
import base64
import logging
import threading
import traceback
import warnings
from collections import OrderedDict, deque
from collections.abc import Callable, Generator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple, override
from urllib.parse import unquote

import attrs
import pydantic

from effactor import (
    Actor,
    Do,
    Message,
    Program,
    fail,
    free_ask,
    free_call,
    free_join,
    free_sleep,
    free_spawn,
    free_stop,
    free_tell,
    free_wait_for_signal,
    gather,
    handler,
    program,
    scoped,
    virtual,
)
from effactor.programs import Again, checkpoint, free_progress, free_run_child

MARK = "Zq7xKw93vTb5Lm2R"
_PIECE = 8  # a text that is cut off may show only the start of the mark


def _encodings() -> set[str]:
    piece = MARK[:_PIECE].encode()
    forms = {MARK[:_PIECE], MARK[-_PIECE:], piece.hex()}
    # The digits of base64 depend on the offset, and those at both ends on the neighbors too.
    for offset in range(3):
        forms.add(base64.b64encode(bytes(offset) + MARK.encode()).decode()[4:16])
    return forms


def excerpt_with_mark(text: str) -> str | None:
    """Return the text around the mark, which may be cut off, escaped, or in hex or base64."""
    plain = unquote(text).replace("\\", "")
    for form in _encodings():
        if (start := plain.find(form)) >= 0:
            return plain[max(0, start - 150) : start + 30]
    return None


class Shown:
    """The texts that effactor has displayed, each with its place."""

    def __init__(self) -> None:
        self.texts: list[tuple[str, str]] = []

    def add(self, place: str, *things: object) -> None:
        for thing in things:
            self.texts += [(place, str(thing)), (place, repr(thing))]

    def leaks(self) -> dict[str, str]:
        excerpts = {(place, excerpt_with_mark(text)) for place, text in self.texts}
        return {place: excerpt for place, excerpt in excerpts if excerpt is not None}

    def has(self, place: str, part: str) -> bool:
        return any(where.startswith(place) and part in text for where, text in self.texts)

    @contextmanager
    def raised(self, place: str) -> Generator[None]:
        """Catch an exception, and add it if effactor has written its text."""
        try:
            yield
        except Exception as error:
            if type(error).__module__.startswith("effactor"):
                self.add(place, error, "".join(traceback.format_exception_only(error)))


class _Collector(logging.Handler):
    def __init__(self, shown: Shown) -> None:
        super().__init__()
        self._shown = shown

    @override
    def emit(self, record: logging.LogRecord) -> None:
        self._shown.add(f"log {record.name} {record.funcName}", self.format(record))


@contextmanager
def watching() -> Generator[Shown]:
    """Collect the warnings, and the log of all levels with its tracebacks."""
    shown = Shown()
    collector = _Collector(shown)
    logger = logging.getLogger("effactor")
    level = logger.level
    logger.setLevel(logging.DEBUG)
    logging.getLogger().addHandler(collector)
    try:
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            yield shown
        shown.add("warning", *(warning.message for warning in caught))
    finally:
        logging.getLogger().removeHandler(collector)
        logger.setLevel(level)


@dataclass(frozen=True)
class Card:
    holder: str
    number: object = field(repr=False)


@attrs.frozen
class Login:
    holder: str
    word: str = attrs.field(repr=False)


class Account(pydantic.BaseModel):
    holder: str
    iban: str = pydantic.Field(repr=False)


@dataclass
class Denied(Exception):
    holder: str
    pin: object = field(repr=False)


@dataclass
class NoSuchCard(KeyError):
    """`KeyError` has its own `__str__`, which prints the arguments too."""

    holder: str
    number: str = field(repr=False)


@dataclass
class Gateway:
    key: str

    async def charge(self, value: object) -> None:
        raise ConnectionError(self, value)


GATEWAY = Gateway(MARK)

HOLDERS: dict[str, object] = {
    "dataclass": Card("ada", MARK),
    "bytes": Card("ada", MARK.encode()),
    "attrs": Login("ada", MARK),
    "pydantic": Account(holder="ada", iban=MARK),
    "exception": Denied("ada", MARK),
}
"""Values that hide the mark in every interpreter. `GATEWAY` hides it only in `shared=`."""


@dataclass(frozen=True)
class Box:
    content: object


class Pair(NamedTuple):
    number: int
    content: object


class Model(pydantic.BaseModel):
    content: Any


WRAPPERS: list[Callable[[object], object]] = [
    lambda value: [value],
    lambda value: (1, value),
    lambda value: {"key": value},
    lambda value: OrderedDict[str, object](key=value),
    lambda value: deque([value]),
    lambda value: Model(content=value),
    partial(Pair, 1),
    partial(Card, "bob"),
    Box,
]


class Refused(Exception):
    pass


@dataclass(frozen=True)
class Keep(Message[object]):
    value: object


@dataclass(frozen=True)
class Refuse(Message[None, Refused]):
    value: object


@dataclass(frozen=True)
class Crash(Message[None]):
    value: object


@dataclass(frozen=True)
class Spoil(Message[None]):
    value: object


class Vault(Actor[Keep | Refuse | Crash | Spoil], persistent="vault"):
    def __init__(self) -> None:
        self.content: object = None

    @handler
    def keep(self, message: Keep) -> object:
        self.content = message.value
        return self.content

    @handler
    def refuse(self, message: Refuse) -> None:
        raise Refused(message.value)

    @handler
    def crash(self, message: Crash) -> None:
        raise Denied("ada", MARK) from ValueError(message.value, "and more")

    @handler
    def spoil(self, message: Spoil) -> None:
        self.content = [message.value, threading.Lock()]

    def save_state(self) -> object:
        return self.content

    def load_state(self, state: object) -> None:
        self.content = state


async def echo(value: object) -> object:
    return value


async def refuse(value: object) -> None:
    raise Refused(value)


async def deny(value: object) -> None:
    raise Denied("ada", [value, MARK])


async def deny_in_a_group(value: object) -> None:
    raise ExceptionGroup("two", [Refused(value), Denied("ada", MARK)])


async def miss(value: object) -> None:
    raise NoSuchCard("ada", MARK)


async def post(key: str, value: object, *, token: str = "") -> None:
    raise Refused(value)


async def refuse_a_partial(value: object) -> None:
    raise Refused(value, [partial(post, MARK)])


async def deny_as_context(value: object) -> None:
    try:
        await deny(value)
    except Denied:
        raise Refused(value)  # noqa: B904 - the context is the case


async def hang(value: object) -> None:
    await asyncio.Event().wait()


async def unstorable(value: object) -> object:
    return Box([value, threading.Lock()])


async def refuse_after_a_checkpoint(value: object) -> None:
    await refuse(await checkpoint("echo", echo, value))


@program
def child(value: object) -> Do[None]:
    yield from free_call(deny, value)


class Clerk(Actor[Keep | Crash]):
    @override
    async def on_receive(self, message: Keep | Crash) -> None:
        await deny(message)


@program
def tell_a_stopped_actor(value: object) -> Do[None, Any]:
    clerk = yield from free_spawn(Clerk)
    yield from free_tell(clerk, Crash(value))
    yield from free_stop(clerk)
    yield from free_join(clerk)
    yield from free_tell(clerk, Keep(value))
    yield from free_ask(clerk, Keep(value))


def _vault(name: str) -> Any:
    return virtual(Vault, name)


FAILURES: dict[str, Callable[[Any], Program[Any, Any, Any]]] = {
    "result": partial(free_call, echo),
    "failure value": lambda value: fail(Box(value)),
    "declared failure": lambda value: free_call(refuse, value).refine(Refused),
    "declared with a hidden field": lambda value: free_call(deny, value).refine(Denied),
    "defect": partial(free_call, refuse),
    "defect with a hidden field": partial(free_call, deny),
    "failure as defect": lambda value: fail(Box(value)).or_defect(),
    "builtin base with a hidden field": partial(free_call, miss),
    "step is a partial": partial(free_call, partial(post, MARK, token=MARK)),
    "partial in an exception": partial(free_call, refuse_a_partial),
    "group": partial(free_call, deny_in_a_group),
    "context": partial(free_call, deny_as_context),
    "timeout": lambda value: free_call(hang, value).timeout(0.01),
    "retries": lambda value: free_call(deny, value).retry(2, on=Denied),
    "two branches": lambda value: gather([free_call(deny, value), free_call(refuse, value)]),
    "lost fork": lambda value: scoped(free_call(deny, value).fork().then(free_sleep(0.01))),
    "cleanup": lambda value: free_call(refuse, value).ensure(free_call(deny, value)),
    "unstorable result": partial(free_call, unstorable),
    "unstorable argument": lambda value: free_call(echo, [value, threading.Lock()]),
    "checkpoint": partial(free_call, refuse_after_a_checkpoint),
    "actor refuses": lambda value: free_ask(_vault("a"), Refuse(value)),
    "actor crashes": lambda value: free_ask(_vault("b"), Crash(value)),
    "actor crashes at a tell": lambda value: free_tell(_vault("c"), Crash(value)),
    "actor keeps": lambda value: free_ask(_vault("d"), Keep(value)),
    "unstorable state": lambda value: free_ask(_vault("e"), Spoil(value)),
    "dead letter": tell_a_stopped_actor,
    "unknown message": lambda value: free_ask(_vault("f"), Box(value)),
}
DURABLE_FAILURES: dict[str, Callable[[Any], Program[Any, Any, Any]]] = {
    **FAILURES,
    "child": lambda value: free_run_child(child(value), id="child"),
    "next round": lambda value: free_call(echo, value).map(lambda _: Again(child(value))),
    "progress": lambda value: free_progress(Box(value)).then(free_call(refuse, value)),
}


@program
def failing(failure: str, value: object) -> Do[Any, Any, Any]:
    return (yield from DURABLE_FAILURES[failure](value))


@program
def charging(gateway: Gateway, value: object) -> Do[None]:
    yield from free_call(gateway.charge, value)


@program
def waiting(value: object) -> Do[None]:
    yield from free_call(echo, value)
    yield from free_call(echo, (yield from free_wait_for_signal("any")))
    yield from free_wait_for_signal("number", int)


PROGRAMS: list[Any] = [failing, charging, waiting, child]
SHARED = {"gateway": GATEWAY}
