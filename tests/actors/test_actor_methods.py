"""`@actormethod`: a method's message is a value, and works wherever a hand-written one does."""

from __future__ import annotations  # noqa: TID251 - these tests cover users who write it

import asyncio
import dataclasses
import functools
import inspect
import pickle
import sys
import threading
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator
from typing import TYPE_CHECKING, Any, get_type_hints

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    HandlerFailed,
    Message,
    MessageTo,
    Middleware,
    Unhandled,
    actormethod,
    free_ask,
    free_sleep,
    free_spawn,
    free_tell,
    handler,
    pool,
    program,
    virtual,
)
from effactor.actors._message import reply_type_of
from effactor.errors import MissingAnswer
from effactor.interpreters import dry_run, simulate
from effactor.programs import every
from effactor.testing import explore_races
from effactor.topics._renames import NO_RENAMES, Renames
from effactor_interpreters.storage.values.class_names import ClassNames
from effactor_interpreters.storage.values.refusal import MissingClass

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.interpreters import Simulation


class Empty(Exception):
    pass


class Locked(Exception):
    pass


class Till(Actor[MessageTo["Till"]]):
    cents = 0

    @actormethod
    def pay(self, cents: int = 100, /, *, times=1) -> int:  # type: ignore[no-untyped-def]
        """Add to the takings."""
        self.cents += cents * times
        return self.cents

    @actormethod
    def set_to(self, cents: int) -> None:
        self.cents = cents

    @actormethod
    async def pay_twice(self, cents: int) -> int:
        self.pay(cents)
        await asyncio.sleep(1)
        return self.pay(cents)

    @actormethod
    @program
    def close(self, seconds: float) -> Do[Receipt]:
        yield from free_sleep(seconds)
        return Receipt(self.cents)

    @actormethod
    async def coins(self, count: int) -> AsyncIterator[int]:
        for coin in range(count):
            yield coin

    @actormethod(raises=(Empty, Locked))
    def fail(self, error: type[Exception]) -> None:
        raise error

    @actormethod
    def move(self, source: str, to: str) -> None: ...

    @actormethod
    def pay_later(self, cents: int) -> None:
        self.context.schedule_once(1, Till.pay(cents))

    @actormethod
    def only_take_payments(self) -> None:
        self.context.become(self.pay)


@dataclasses.dataclass(frozen=True)
class Receipt:
    """It is defined after the method that returns it."""

    cents: int


class TippingTill(Till):
    @actormethod
    def pay(self, amount: int = 100, /, *, times: int = 1, tip: int = 7) -> int:
        return super().pay(amount, times=times) + tip


class BrokenTill(Till):
    async def pay(self, cents: int = 100, /, *, times: int = 1) -> int:  # type: ignore[override]
        return -1


# ---------------------------------------------------------------- the message is a value


def test_a_message_is_a_frozen_dataclass_with_a_field_for_each_parameter() -> None:
    message: Any = Till.pay(5)
    assert dataclasses.asdict(message) == {"cents": 5, "times": 1}
    assert repr(message) == "Till.pay(cents=5, times=1)"
    assert isinstance(message, Message)
    assert not inspect.isroutine(message)
    with pytest.raises(dataclasses.FrozenInstanceError):
        message.cents = 6


def test_messages_are_compared_hashed_and_pickled_by_their_fields() -> None:
    assert {Till.pay(5): "found"}[Till.pay(5, times=1)] == "found"
    assert Till.pay(5) != Till.pay(6)
    assert pickle.loads(pickle.dumps(Till.pay(5))) == Till.pay(5)


def test_a_pickle_from_before_a_new_parameter_gets_its_default() -> None:
    old: Any = Till.pay(5)
    del vars(old)["times"]
    assert pickle.loads(pickle.dumps(old)) == Till.pay(5)


def test_a_subclass_inherits_the_same_message_class() -> None:
    assert TippingTill.set_to is Till.set_to


def test_on_an_instance_it_is_the_method() -> None:
    assert Till().pay(5, times=2) == 10


@pytest.mark.parametrize(
    ("message", "reply"),
    [(Till.pay, int), (Till.pay_twice, int), (Till.close, Receipt), (Till.coins, list[int])],
)
def test_the_return_annotation_is_the_type_of_the_reply(message: Any, reply: object) -> None:
    assert reply_type_of(message) == reply


def test_an_annotation_may_name_a_class_inside_of_the_actor() -> None:
    class Cart(Actor[Any]):
        class Line:
            pass

        @actormethod
        def put(self, line: Line, hint: asyncio.OnlyForTypeCheckers) -> Line:  # type: ignore[name-defined]
            return line

        @actormethod
        def remove(self, line: Line) -> None: ...

    put: Any = Cart.put
    assert reply_type_of(put) is Cart.Line
    assert get_type_hints(Cart.remove)["line"] is Cart.Line


# ---------------------------------------------------------------- where it works

KINDS: dict[str, Callable[[ActorSystem], Any]] = {
    "plain": lambda system: system.spawn(Till),
    "with middleware": lambda system: system.spawn(Till, middlewares=[Middleware()]),
    "concurrent": lambda system: system.spawn(Till, concurrency=2),
    "a pool": lambda system: system.spawn(pool(Till, 1)),
    "virtual": lambda _system: asyncio.sleep(0, virtual(Till, "first")),
}


@pytest.mark.parametrize("kind", KINDS)
async def test_each_kind_of_method_replies(system: ActorSystem, kind: str) -> None:
    till: ActorRef[Any] = await KINDS[kind](system)
    assert await system.ask(till, Till.pay(5, times=2)) == 10
    assert await system.run_free(free_ask(till, Till.pay_twice(1))) == 12
    assert await system.ask(till, Till.close(1)) == Receipt(12)
    assert await system.ask(till, Till.coins(2)) == [0, 1]


async def test_an_async_generator_streams(system: ActorSystem) -> None:
    till = await system.spawn(Till)
    assert [coin async for coin in till.ask_stream(Till.coins(3))] == [0, 1, 2]


async def test_only_a_def_method_runs_in_the_thread_of_a_dispatcher() -> None:
    class Where(Actor[Any]):
        @actormethod
        def plain(self) -> int:
            return threading.get_ident()

        @actormethod
        async def awaiting(self) -> int:
            return threading.get_ident()

    async with ActorSystem() as system:
        ref = await system.spawn(Where, dispatcher="thread")
        assert await ref.ask(Where.plain()) != threading.get_ident()
        assert await ref.ask(Where.awaiting()) == threading.get_ident()
    behavior = Where.__effactor_behavior__
    assert list(behavior.coroutine) == [Where.awaiting]  # so it does not even visit the thread


@pytest.mark.parametrize("error", [Empty, Locked])
async def test_a_declared_failure_restarts_nothing(
    system: ActorSystem, error: type[Exception]
) -> None:
    till = await system.spawn(Till)
    await till.ask(Till.pay(5))
    with pytest.raises(error):
        await till.ask(Till.fail(error))
    assert await till.ask(Till.pay(0)) == 5


async def test_any_other_exception_restarts_the_actor(system: ActorSystem) -> None:
    till = await system.spawn(Till)
    await till.ask(Till.pay(5))
    with pytest.raises(KeyError):
        await till.ask(Till.fail(KeyError))
    assert await till.ask(Till.pay(0)) == 0


async def test_a_timer_sends_it(system: ActorSystem) -> None:
    till = await system.spawn(Till)
    await till.ask(Till.pay_later(5))
    await asyncio.sleep(10)
    assert await till.ask(Till.pay(0)) == 5


@pytest.mark.parametrize(("cls", "reply"), [(TippingTill, 12), (BrokenTill, -1)])
@pytest.mark.parametrize("has_become", [False, True])
async def test_an_override_handles_the_message_of_its_base(
    system: ActorSystem, cls: type[Till], reply: int, *, has_become: bool
) -> None:
    till = await system.spawn(cls)
    if has_become:
        await till.ask(Till.only_take_payments())
    assert await till.ask(Till.pay(5)) == reply


async def test_an_undecorated_override_has_a_message_with_the_same_failures(
    system: ActorSystem,
) -> None:
    class LockedTill(Till):
        def fail(self, error: type[Exception] = Locked) -> None:  # type: ignore[override]
            raise error

    till: ActorRef[Any] = await system.spawn(LockedTill)
    await till.ask(Till.pay(5))
    fail: Any = LockedTill.fail
    with pytest.raises(Locked):
        await till.ask(fail())
    assert await till.ask(Till.pay(0)) == 5


async def test_an_override_may_pass_on_all_its_arguments(system: ActorSystem) -> None:
    class Doubling(Till):
        def pay(self, *args: Any, **kwargs: Any) -> int:  # type: ignore[override]
            return 2 * super().pay(*args, **kwargs)

    till = await system.spawn(Doubling)
    assert await till.ask(Till.pay(5, times=2)) == 20


def test_a_subclass_may_remove_a_method_or_replace_a_handler() -> None:
    class Base(Actor[Any]):
        @handler
        def take(self, message: int) -> None: ...

        @actormethod
        def close(self) -> None: ...

    class Derived(Base):
        close = None  # type: ignore[assignment]

        @actormethod
        def take(self, count: int) -> None: ...  # type: ignore[override]

    assert Derived.__effactor_behavior__.handled == (Derived.take,)


def test_an_abstract_method_keeps_its_class_abstract_until_it_is_overridden() -> None:
    class Base(Actor[Any], ABC):
        @actormethod
        @abstractmethod
        def inner(self) -> None: ...

        @abstractmethod
        @actormethod
        def outer(self) -> None: ...

    class Unfinished(Base):
        pass

    class Finished(Unfinished):
        def inner(self) -> None: ...

        @actormethod
        def outer(self) -> None: ...

    assert Unfinished.__abstractmethods__ == {"inner", "outer"}
    assert not Finished.__abstractmethods__


async def test_become_keeps_only_the_given_methods(system: ActorSystem) -> None:
    till: ActorRef[Any] = await system.spawn(TippingTill)
    await till.ask(Till.only_take_payments())
    assert await till.ask(TippingTill.pay(5, tip=1)) == 6
    with pytest.raises(Unhandled, match=r"no handler for Till\.set_to"):
        await till.ask(Till.set_to(0))
    with pytest.raises(Unhandled):
        await till.ask(5)  # the annotation of `cents` names no message


@program
def increase() -> Do[None, Any]:
    till = ActorRef.at("/till")
    cents = yield from free_ask(till, Till.pay(0))
    yield from free_tell(till, Till.set_to(cents + 1))


def test_a_dry_run_answers_it_by_its_class() -> None:
    assert "tell /till Till.set_to(cents=8)" in str(dry_run(increase(), answers={Till.pay: 7}))


def test_a_dry_run_names_it_in_its_advice() -> None:
    class Oracle(Actor[Any]):
        @actormethod
        def guess(self):  # type: ignore[no-untyped-def]
            return 1

    with pytest.raises(MissingAnswer, match=r"answers=\{Oracle\.guess: "):
        dry_run(free_ask(ActorRef.at("/oracle"), Oracle.guess()))


@pytest.mark.search
def test_the_report_of_a_race_shows_it_as_a_call() -> None:
    cents = free_ask(ActorRef.at("/till"), Till.pay(0))
    verdict = explore_races(increase(), increase(), setup=free_spawn(Till, "till"), observe=cents)
    assert "set_to(1)" in str(verdict)


def test_the_simulator_says_how_to_declare_a_hidden_error() -> None:
    def scenario(sim: Simulation) -> None:
        outcome = sim.run(free_ask(sim.spawn(Till), Till.fail(KeyError)).attempt())
        assert isinstance(outcome.failure(), HandlerFailed)

    error = simulate(scenario).error
    assert "@actormethod(raises=KeyError)" in "".join(getattr(error, "__notes__", [str(error)]))


def test_a_test_that_fails_after_a_hidden_error_says_how_to_declare_it() -> None:
    def scenario(sim: Simulation) -> None:
        outcome = sim.run(free_ask(sim.spawn(Till), Till.fail(KeyError)).attempt())
        assert isinstance(outcome.failure(), KeyError)

    error = simulate(scenario).error
    assert isinstance(error, AssertionError)
    assert "@actormethod(raises=KeyError)" in "".join(error.__notes__)


# ---------------------------------------------------------------- stored names


def test_a_stored_name_finds_the_message_also_in_a_base_class() -> None:
    names = ClassNames(NO_RENAMES)
    assert names.stored_name(Till.pay) == f"{__name__}:Till.pay"
    assert names.find(f"{__name__}:TippingTill.set_to") is Till.set_to


@pytest.mark.parametrize(
    ("former", "renames", "entry"),
    [
        ("Till.deposit", {"Till.deposit": Till.pay}, "Till.deposit': Till.new_name}"),
        ("Register.pay", {"Register": Till}, "Register': NewClass}"),
    ],
)
def test_a_renamed_method_or_actor_needs_the_entry_that_the_error_shows(
    former: str, renames: dict[str, Any], entry: str
) -> None:
    with pytest.raises(MissingClass) as raised:
        ClassNames(NO_RENAMES).find(f"{__name__}:{former}")
    assert f"renames={{'{__name__}:{entry}" in str(raised.value)
    names = ClassNames(Renames({f"{__name__}.{old}": new for old, new in renames.items()}))
    assert names.find(f"{__name__}:{former}") is Till.pay


# ---------------------------------------------------------------- mistakes


def passing_on(function: Any) -> Any:
    return functools.wraps(function)(lambda *args: function(*args))  # noqa: PLW0108


REFUSED = {
    "class A(Actor):\n @actormethod\n def f(self, *items): ...": r"takes \*items",
    "class A(Actor):\n @actormethod\n def f(self, **more): ...": r"takes \*\*more",
    "class A(Actor):\n @actormethod\n def f(self, items=[]): ...": "share the default of items",
    "class A(Actor):\n @actormethod\n def f(): ...": "takes no self",
    "class A(Actor):\n @actormethod\n def f(self): yield": "put @program below",
    "class A(Actor):\n @actormethod\n def on_started(self): ...": "is a hook",
    "class A(Actor):\n @actormethod\n def on_receive(self, message): ...": "is a hook",
    "class A(Actor):\n @actormethod\n @handler\n def f(self, m: int): ...": "also has @handler",
    "class A(Actor):\n @handler\n @actormethod\n def f(self, m: int): ...": "@actormethod first",
    "class A(Actor):\n @passing_on\n @actormethod\n def f(self): ...": "@actormethod first",
    "class A(Actor):\n @staticmethod\n @actormethod\n def f(self): ...": "@actormethod first",
    "class A(Actor):\n @actormethod\n @staticmethod\n def f(): ...": "an ordinary method",
    "class A(Actor[int]):\n @actormethod\n def f(self): ...": r'int \| MessageTo\["A"\]',
    "class A(Actor[MessageTo['A']]):\n def f(self): ...": "put @actormethod above",
    "class A(Till):\n def set_to(self, cents, why): ...": "cannot take that message's arguments",
    "class A(Actor):\n @actormethod\n def keep_children(self): ...": "or a setting of Actor",
    "class A(Actor):\n @actormethod\n def f(self): ...\n g = f": "with another name, f",
    "class A(Actor):\n @actormethod\n def __f(self): ...": "with another name, __f",
    "class A(Till):\n def move(self, to, source): ...": "to would get the value of source",
    "class A(Till):\n def set_to(self, cents): yield": "put @program above it",
    "class A(Till):\n set_to = 5": "must be an ordinary method",
    "free_ask(Till, Till.pay)": r"call it, as in Till\.pay\(",
    "free_tell(ActorRef.at('/till'), Till.pay)": r"call it, as in Till\.pay\(",
    "actormethod(Empty)": r"write @actormethod\(raises=Empty\)",
    "actormethod(raises=Empty | Locked)": "a tuple of classes",
    "Till.pay(Till(), 5)": r"write self\.pay",
}


@pytest.mark.parametrize("source", REFUSED)
def test_what_cannot_work_is_refused_with_advice(source: str) -> None:
    with pytest.raises(TypeError, match=REFUSED[source]):
        exec(source, dict(globals(), handler=handler))  # noqa: S102


async def test_a_ref_says_how_to_send_a_method() -> None:
    async with ActorSystem() as system:
        till: Any = await system.spawn(Till)
        with pytest.raises(AttributeError, match=r"await ref\.ask\(Till\.pay\(\.\.\.\)\)"):
            till.pay(5)
        with pytest.raises(AttributeError, match=r"has no attribute 'aks'$"):
            till.aks(5)


async def test_unhandled_names_a_forgotten_decorator(system: ActorSystem) -> None:
    till: ActorRef[Any] = await system.spawn(Till)
    with pytest.raises(Unhandled, match="put @actormethod above that method"):
        await till.ask(1)


async def test_unhandled_names_the_call_that_was_meant_as_a_message(system: ActorSystem) -> None:
    till: ActorRef[Any] = await system.spawn(Till)
    with pytest.raises(Unhandled, match=r"self\.pay\(\.\.\.\) runs the method.*write Till\.pay"):
        await till.ask(None)


def test_a_call_in_place_of_a_message_warns_when_the_class_is_defined() -> None:
    with pytest.warns(RuntimeWarning) as warned:

        class Device(Actor[Any]):
            @actormethod
            def silence(self) -> Any: ...

            @actormethod
            def reset(self) -> None: ...

            @actormethod
            def report(self) -> str:
                return "fine"

            @actormethod
            async def measure(self) -> str:
                return "fine"

            first_line = sys._getframe().f_lineno

            async def on_started(self) -> None:
                self.context.schedule_once(30, self.silence(), self.context.self_ref)
                await self.context.self_ref.tell(self.reset())
                await self.context.self_ref.tell(self.report())  # its result may be a message
                self.context.schedule_once(self.silence(), Device.silence())
                await self.context.self_ref.ask(self.measure())
                self.context.every(30, self.report())

            def poll(self) -> Any:
                return every(30, self.report())  # the function takes a program, and no message

    assert sorted(each.lineno - Device.first_line for each in warned) == [3, 4, 7, 8]
    assert "write Device.silence(...)" in str(warned[0].message)


def test_a_forgotten_decorator_warns_where_the_class_sends_the_method() -> None:
    with pytest.warns(RuntimeWarning, match="put @actormethod above it") as warned:

        class Device(Actor[Any]):
            def report(self) -> str:
                return "fine"

            @staticmethod
            def greeting() -> str:
                return "hello"

            @actormethod
            def begin(self) -> None:
                self.context.schedule_once(1, Device.report())  # type: ignore[call-arg]
                self.context.schedule_once(1, Device.report(self))
                self.context.schedule_once(1, Device.greeting())

    assert len(warned) == 1


class Undecorated(Actor[Any]):
    cents = 0

    def set_to(self, cents: int) -> None:
        self.cents = cents

    def pay(self, cents: int = 100) -> None:
        self.cents += cents

    def misspell(self) -> object:
        return self.centz  # type: ignore[attr-defined]


UNDECORATED: Any = Undecorated()


@pytest.mark.parametrize(
    ("call", "has_advice"),
    [
        ("Undecorated.set_to(5)", True),
        ("Undecorated.pay(5)", True),
        ("UNDECORATED.set_to()", False),
        ("UNDECORATED.misspell()", False),
        ("Till.set_to()", False),
    ],
)
def test_the_error_of_a_plain_method_that_is_called_on_its_class_names_the_decorator(
    call: str, *, has_advice: bool
) -> None:
    def scenario(_sim: Simulation) -> None:
        exec(call, dict(globals()))  # noqa: S102

    error = simulate(scenario).error
    assert isinstance(error, TypeError | AttributeError)
    assert ("put @actormethod above it" in str(getattr(error, "__notes__", ""))) == has_advice


def test_a_forgotten_step_in_it_is_refused() -> None:
    with pytest.raises(TypeError, match="builds a program"):

        class Sleeper(Actor[Any]):
            @actormethod
            def nap(self) -> None:
                free_sleep(1)  # type: ignore[unused-awaitable]
