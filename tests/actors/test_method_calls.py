"""A method and its decorators get a message's arguments as the sender has written them."""

import dataclasses
import functools
import inspect
import pickle
from collections.abc import AsyncIterator, Iterator
from typing import Any, override

import attrs
import pytest
from actors.generated_classes import logged

from effactor import Actor, ActorRef, ActorSystem, actormethod, handler
from effactor.actors._message import reply_type_of
from effactor.topics import Codec
from effactor.topics._codecs import Encoded
from effactor_interpreters.storage.values import Values, shown


def echoing(method: Any) -> Any:
    """Return the arguments in place of the method's result."""
    return functools.wraps(method)(lambda _self, *args, **kwargs: (args, kwargs))


def applying(consume: Any) -> Any:
    """Pass the method's result to *consume*. The source does not show what that does."""
    return lambda method: functools.wraps(method)(lambda *args: consume(method(*args)))


class Files(Actor[Any]):
    @actormethod
    @echoing
    def delete(self, name: str, force: bool = False) -> Any: ...  # noqa: FBT002

    @actormethod
    def only_delete(self) -> None:
        self.context.become(self.delete)


FILES: Any = Files
DELETE = f"{__name__}:Files.delete"


class Goods(Actor[Any]):
    @actormethod
    def price(self, cents: int, tax: int = 20) -> int:
        return cents + tax


class Reduced:
    def price(self, cents: int, tax: int = 5) -> int:
        return cents + tax


class Food(Reduced, Goods):
    pass


# ---------------------------------------------------------------- arguments


@pytest.mark.parametrize("has_become", [False, True])
async def test_a_decorator_gets_the_arguments_as_they_were_written(
    system: ActorSystem, *, has_become: bool
) -> None:
    files = await system.spawn(Files)
    if has_become:
        await files.ask(Files.only_delete())
    assert await files.ask(FILES.delete("a", force=True)) == (("a",), {"force": True})
    assert await files.ask(FILES.delete("a")) == (("a",), {})
    assert await files.ask(FILES.delete("a", False)) == (("a", False), {})


async def test_an_override_in_a_mixin_has_its_own_default(system: ActorSystem) -> None:
    food: ActorRef[Any] = await system.spawn(Food)
    price: Any = Food.price
    assert await food.ask(Goods.price(100)) == 105
    assert await food.ask(Goods.price(100, 20)) == 120
    assert await food.ask(price(100)) == 105


async def test_the_message_for_a_mixin_does_not_hide_a_later_class_of_the_mro(
    system: ActorSystem,
) -> None:
    class Doubled(Reduced):
        def price(self, cents: int, tax: int = 1) -> int:
            return 2 * super().price(cents, tax)

    class Luxury(Food, Doubled):
        def price(self, *args: Any) -> int:
            return super().price(*args)

    luxury: ActorRef[Any] = await system.spawn(Luxury)
    assert await luxury.ask(Goods.price(100)) == 202


async def test_an_override_may_rename_a_parameter_or_drop_a_default(system: ActorSystem) -> None:
    class Renamed(Goods):
        def price(self, amount: int, tax: int = 5) -> int:
            return amount + tax

    class Strict(Goods):
        def price(self, cents: int, tax: int) -> int:  # type: ignore[override]
            return cents + tax

    assert await (await system.spawn(Renamed)).ask(Goods.price(cents=100)) == 105
    strict = await system.spawn(Strict)
    assert await strict.ask(Goods.price(100, 20)) == 120
    with pytest.raises(TypeError, match="missing 1 required positional argument: 'tax'"):
        await strict.ask(Goods.price(100))


async def test_a_replaced_message_passes_a_positional_only_field_by_position(
    system: ActorSystem,
) -> None:
    class Scale(Actor[Any]):
        @actormethod
        @echoing
        def weigh(self, grams: int, /, tare: int = 0) -> Any: ...

    message: Any = dataclasses.replace(vars(Scale)["weigh"].message_class(5), tare=1)
    assert await (await system.spawn(Scale)).ask(message) == ((5,), {"tare": 1})


def test_a_message_class_has_the_signature_of_its_method_and_checks_each_call() -> None:
    assert list(inspect.signature(Goods.price).parameters) == ["cents", "tax"]
    price: Any = Goods.price
    for _ in range(2):
        with pytest.raises(TypeError, match="multiple values for argument 'cents'"):
            price(1, cents=2)


@pytest.mark.parametrize("rebuild", [attrs.define, dataclasses.dataclass(slots=True)])
async def test_super_works_in_a_class_that_is_built_anew(system: ActorSystem, rebuild: Any) -> None:
    class Tenfold(Goods):
        @logged
        def price(self, cents: int, tax: int = 20) -> int:
            return super().price(10 * cents, tax)

    assert await (await system.spawn(rebuild(Tenfold))).ask(Goods.price(1)) == 30


# ---------------------------------------------------------------- stored messages


def test_the_spelling_changes_no_digest_and_is_not_shown() -> None:
    values = Values()
    assert values.strict_digest(FILES.delete(name="a")) == values.strict_digest(
        FILES.delete("a", False)
    )
    assert shown(values.dumps(FILES.delete(name="a"))) == "Files.delete(name='a', force=False)"


def pickled_without_a_spelling() -> object:
    message = FILES.delete(name="a")
    del vars(message)["_effactor_spelling"]
    return pickle.loads(pickle.dumps(message))


@pytest.mark.parametrize(
    "message",
    [
        pickled_without_a_spelling(),
        Values().loads(f'{{"${DELETE}":{{"name":"a","?force":false}}}}'),
        Codec(Files.delete).decode(Encoded(DELETE, b'{"name":"a","force":false}')),
    ],
    ids=["pickle", "store", "codec"],
)
async def test_a_message_that_was_stored_without_a_spelling_passes_all_fields(
    system: ActorSystem, message: object
) -> None:
    assert await (await system.spawn(Files)).ask(message) == (("a", False), {})


@pytest.mark.parametrize(
    ("spelling", "arguments"),
    [
        ("name,removed,force=", (("a",), {"force": True})),
        ("force,name", (("a", True), {})),
        ("force,name=", ((), {"force": True, "name": "a"})),
        ("name,1/0=", (("a",), {})),
    ],
)
async def test_a_stored_spelling_only_selects_among_the_fields(
    system: ActorSystem, spelling: str, arguments: object
) -> None:
    data = f'{{"name":"a","force":true,"$call":"{spelling}"}}'
    message = Codec(Files.delete).decode(Encoded(DELETE, data.encode()))
    assert await (await system.spawn(Files)).ask(message) == arguments


# ---------------------------------------------------------------- generators below decorators


async def count(items: AsyncIterator[int]) -> int:
    return len([item async for item in items])


class Report(Actor[Any]):
    @actormethod
    @logged
    async def rows(self) -> AsyncIterator[int]:
        yield 1
        yield 2

    @handler
    @logged
    async def on_number(self, message: int) -> AsyncIterator[int]:
        yield message

    @actormethod
    @applying(count)
    async def size(self) -> Any:
        yield 7

    @actormethod
    @applying(list)
    def listed(self) -> Any:
        yield 7

    @actormethod(raises=TypeError)
    @applying(iter)
    def unstarted(self) -> Any:
        yield 7

    @actormethod
    def only_rows(self) -> None:
        self.context.become(self.rows)


REPORT: Any = Report


@pytest.mark.parametrize("has_become", [False, True])
async def test_an_async_generator_below_a_decorator_streams(
    system: ActorSystem, *, has_become: bool
) -> None:
    report: ActorRef[Any] = await system.spawn(Report)
    assert await report.ask(3) == [3]
    if has_become:
        await report.ask(Report.only_rows())
    assert await report.ask(REPORT.rows()) == [1, 2]
    assert [row async for row in report.ask_stream(REPORT.rows())] == [1, 2]
    assert reply_type_of(REPORT.rows) == list[int]


async def test_a_decorator_may_consume_a_generator(system: ActorSystem) -> None:
    report: ActorRef[Any] = await system.spawn(Report)
    assert await report.ask(REPORT.size()) == 1
    assert [item async for item in report.ask_stream(REPORT.size())] == [1]
    assert await report.ask(REPORT.listed()) == [7]


async def test_a_generator_that_only_a_call_shows_is_no_reply(system: ActorSystem) -> None:
    report: ActorRef[Any] = await system.spawn(Report)
    with pytest.raises(TypeError, match=r"Report\.unstarted is a generator function"):
        await report.ask(REPORT.unstarted())


def listing_generators(method: Any) -> Any:
    @functools.wraps(method)
    def call(*args: object) -> object:
        result = method(*args)
        if inspect.isgenerator(result):
            result = list(result)
        return result

    return call


@pytest.mark.parametrize(
    ("base", "name", "mark"),
    [
        (Actor, "drain", actormethod),
        (Actor, "drain", handler),
        (Actor, "on_started", logged),
        (Goods, "price", logged),
    ],
)
def test_a_generator_that_its_decorator_returns_is_refused_with_its_class(
    base: type, name: str, mark: Any
) -> None:
    def drain(self: object, cents: int = 0, tax: int = 0) -> Iterator[int]:
        yield 1

    with pytest.raises(TypeError, match="is a generator function"):
        type("Queue", (base,), {name: mark(logged(drain))})
    type("Queue", (base,), {name: mark(listing_generators(drain))})


def with_database(way: str, name: str = "database") -> Any:
    """Return a decorator that supplies the argument *name*, or only looks like one that does."""

    def decorate(method: Any) -> Any:
        def keyword(*args: object, **kwargs: object) -> object:
            return method(*args, database="main", **kwargs)

        def item(*args: object, **kwargs: object) -> object:
            kwargs[name] = "main"
            return method(*args, **kwargs)

        def default(*args: object, **kwargs: object) -> object:
            kwargs.setdefault("database", "main")
            return method(*args, **kwargs)

        def position(self: object, *args: object, **kwargs: object) -> object:
            return method(self, "main", *args, **kwargs)

        def changed_item(*args: object, **kwargs: str) -> object:
            kwargs["database"] = kwargs["database"].lower()
            return method(*args, **kwargs)

        def changed_parameter(self: object, database: str, *args: object) -> object:
            return method(self, database.lower(), *args)

        wrappers: list[Any] = [keyword, item, default, position, changed_item, changed_parameter]
        return functools.wraps(method)(next(each for each in wrappers if each.__name__ == way))

    return decorate


@pytest.mark.parametrize("way", ["keyword", "item", "default", "position"])
def test_a_required_parameter_that_a_decorator_supplies_is_refused(way: str) -> None:
    def read(_self: object, database: str) -> str:
        return database

    with pytest.raises(TypeError, match=r"a decorator supplies database.* a default"):
        actormethod(logged(with_database(way)(read)))


@pytest.mark.parametrize("way", ["keyword", "item", "default"])
async def test_a_decorator_may_supply_a_parameter_with_a_default(
    system: ActorSystem, way: str
) -> None:
    class Reader(Actor[Any]):
        @actormethod
        @with_database(way)
        def read(self, database: str = "") -> str:
            return database

    assert await (await system.spawn(Reader)).ask(Reader.read()) == "main"


@pytest.mark.parametrize("way", ["changed_item", "changed_parameter"])
async def test_a_decorator_may_change_a_required_argument(system: ActorSystem, way: str) -> None:
    class Reader(Actor[Any]):
        @actormethod
        @with_database(way)
        def read(self, database: str) -> str:
            return database

    assert await (await system.spawn(Reader)).ask(Reader.read(database="MAIN")) == "main"


async def test_an_override_has_its_own_default_even_if_that_equals_the_other(
    system: ActorSystem,
) -> None:
    class Whole(Actor[Any]):
        @actormethod
        def show(self, amount: float = 1) -> str:
            return str(amount)

    class Decimal(Whole):
        @actormethod
        @override
        def show(self, amount: float = 1.0) -> str:
            return str(amount)

    assert await (await system.spawn(Decimal)).ask(Whole.show()) == "1.0"
