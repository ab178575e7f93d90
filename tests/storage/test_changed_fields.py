"""`renames=` for fields: the same rules hold in a store and in the plain JSON of a codec."""

import pickle
from textwrap import dedent
from typing import Any

import pytest
from class_versions import NEW_ORDER, OLD_ORDER, RENAMES, deployed, in_cents

from effactor import ActorSystem
from effactor.durable import DurableClient
from effactor.errors import Undecodable
from effactor.topics import Codec, Encoded
from effactor_interpreters.storage.values import Values, is_same_digest


class InStore:
    def write(self, value: object) -> Any:
        return Values().dumps(value)

    def read(self, written: Any, _declared: Any, renames: Any) -> Any:
        return Values(renames).loads(written)


class InCodec:
    def write(self, value: object) -> Any:
        return Codec(type(value)).encode(value)

    def read(self, written: Any, declared: Any, renames: Any) -> Any:
        return Codec(declared)._with_renames(Values(renames).renames).decode(written)


@pytest.fixture(params=[InStore(), InCodec()], ids=["store", "codec"])
def medium(request: pytest.FixtureRequest) -> Any:
    return request.param


def after_deploy(medium: Any, old: str, value: str, new: str, renames: Any) -> Any:
    """Write the expression *value* with the *old* classes, and read it with the *new* ones."""
    with deployed(old) as depot:
        original = eval(value, vars(depot))  # noqa: S307
        written = medium.write(original)
    with deployed(new) as depot:
        declared = eval(type(original).__qualname__, vars(depot))  # noqa: S307
        return medium.read(written, getattr(declared, "message_class", declared), renames)


def order(*fields: str) -> str:
    return "@dataclass(frozen=True)\nclass Order:\n" + "".join(f"    {each}\n" for each in fields)


def test_a_field_is_renamed_removed_and_converted(medium: Any) -> None:
    read = after_deploy(medium, OLD_ORDER, "Order('ada', 5, 'gift')", NEW_ORDER, RENAMES)
    assert repr(read) == "Order(buyer='ada', cents=500)"


def test_a_value_of_the_new_class_is_not_converted(medium: Any) -> None:
    read = after_deploy(medium, NEW_ORDER, "Order('owner', 5)", NEW_ORDER, RENAMES)
    assert repr(read) == "Order(buyer='owner', cents=5)"


@pytest.mark.parametrize(
    ("old", "value"), [("euros", 5), ("cents", 500), ("amount", 500), ("total", 500)]
)
def test_entries_apply_in_order_to_each_earlier_version(medium: Any, old: str, value: int) -> None:
    renames = {
        "depot.Order.euros": in_cents,
        "depot.Order.cents": "amount",
        "depot:Order.amount": "total",
    }
    read = after_deploy(
        medium, order(f"{old}: int"), f"Order({value})", order("total: int"), renames
    )
    assert read.total == 500


def test_a_function_splits_and_merges_and_gets_current_fields_decoded(medium: Any) -> None:
    def convert(old: Any) -> dict[str, object]:
        assert sorted(old) == ["first", "last", "rate"]
        assert "gone" not in old
        return {"name": f"{old['first']} {old['last']}", "twice": old["rate"] * 2}

    read = after_deploy(
        medium,
        order("first: str", "last: str", "rate: Decimal"),
        "Order('Ada', 'L', Decimal('1.5'))",
        order("name: str", "rate: Decimal", "twice: Decimal"),
        {"depot.Order.first": convert, "depot.Order.last": None},
    )
    assert repr(read) == "Order(name='Ada L', rate=Decimal('1.5'), twice=Decimal('3.0'))"


def test_an_entry_holds_for_subclasses_and_inside_other_values(medium: Any) -> None:
    more = """
        @dataclass(frozen=True)
        class Gift(Order):
            to: str = ""
        @dataclass
        class Box:
            orders: dict[str, list[Gift | Order]]
    """
    value = "Box({'a': [Gift('ada', 5, to='bob'), Order('eve', 1)]})"
    read = after_deploy(medium, OLD_ORDER + dedent(more), value, NEW_ORDER + dedent(more), RENAMES)
    assert repr(read.orders["a"]) == (
        "[Gift(buyer='ada', cents=500, to='bob'), Order(buyer='eve', cents=100)]"
    )


BOTH = order("owner: str = ''", "buyer: str = 'nobody'")
ONLY_BUYER = order("buyer: str = 'nobody'")
TO_BUYER = {"depot.Order.owner": "buyer"}


@pytest.mark.parametrize("value", ["Order(owner='ada')", "Order(buyer='ada')"])
def test_of_two_names_the_one_with_data_wins(medium: Any, value: str) -> None:
    assert after_deploy(medium, BOTH, value, ONLY_BUYER, TO_BUYER).buyer == "ada"


def test_a_rename_is_refused_if_both_names_hold_data_and_a_function_decides(medium: Any) -> None:
    with pytest.raises(Undecodable, match="values for both 'owner' and 'buyer'"):
        after_deploy(medium, BOTH, "Order('ada', 'bob')", ONLY_BUYER, TO_BUYER)
    deciding = {"depot.Order.owner": lambda old: {"buyer": min(old["owner"], old["buyer"])}}
    assert after_deploy(medium, BOTH, "Order('ada', 'bob')", ONLY_BUYER, deciding).buyer == "ada"


def test_in_a_store_a_former_field_with_data_may_replace_the_new_one_unread() -> None:
    blind = {"depot.Order.owner": lambda old: {"buyer": old["owner"]}}
    assert after_deploy(InStore(), BOTH, "Order('ada', 'bob')", ONLY_BUYER, blind).buyer == "ada"


@pytest.mark.parametrize(
    "former", ["int = 0", "bool = False", "float = 0.0", "Decimal = Decimal(0)", "int = 1"]
)
def test_no_default_of_a_former_field_overwrites_the_new_field(medium: Any, former: str) -> None:
    both = order(f"euros: {former}", "cents: int = 0")
    renames = {"depot.Order.euros": lambda old: {"cents": 100 * int(old["euros"])}}
    with pytest.raises(Undecodable, match="would overwrite the value of 'cents'"):
        after_deploy(medium, both, "Order(cents=500)", order("cents: int = 0"), renames)


def test_a_function_does_not_overwrite_data_with_an_unused_former_field(medium: Any) -> None:
    def read(value: str, function: Any) -> Any:
        return after_deploy(medium, BOTH, value, ONLY_BUYER, {"depot.Order.owner": function}).buyer

    def blind(old: Any) -> dict[str, str]:
        return {"buyer": old["owner"].upper()}

    with pytest.raises(Undecodable, match="would overwrite the value of 'buyer'"):
        read("Order(buyer='bob')", blind)
    assert read("Order()", blind) == ""
    assert read("Order(buyer='bob')", lambda old: {"buyer": old.get("buyer") + "!"}) == "bob!"


@pytest.mark.parametrize(
    ("function", "words"),
    [
        (lambda old: int(old["owner"]), "has raised ValueError"),
        (lambda old: old["unknown"], "has raised KeyError"),
        (lambda old: old["owner"], "has returned str; return a dict"),
        (lambda old: {old["owner"]: 1}, "a key that is no field of Order; return only some of b"),
        (lambda old: old, "a key that is no field of Order"),
    ],
)
def test_a_wrong_function_is_named_without_the_data(medium: Any, function: Any, words: str) -> None:
    with pytest.raises(Undecodable, match=words) as raised:
        after_deploy(medium, BOTH, "Order('s3cret')", ONLY_BUYER, {"depot.Order.owner": function})
    assert "depot.Order.owner" in raised.value.reason
    assert "s3cret" not in raised.value.reason


CART = """
    def logged(method):
        from functools import wraps
        return wraps(method)(lambda *args, **kwargs: method(*args, **kwargs))

    class Cart(Actor):
        @actormethod
        @logged
        def add(self, count: int = 1, item: str = "", euros: int = 0) -> object:
            return count, item, euros

    class BigCart(Cart):
        @actormethod
        @logged
        def add(self, count: int = 2, item: str = "", euros: int = 0) -> object:
            return count, item, euros
"""


@pytest.mark.parametrize("owner", ["Cart", "BigCart"])
async def test_a_decorated_method_gets_its_changed_parameters(medium: Any, owner: str) -> None:
    with deployed(CART) as depot:
        written = medium.write(getattr(depot, owner).add(3, item="tea", euros=5))
    renames = {"depot.Cart.add.item": "product", "depot.Cart.add.euros": in_cents}
    with deployed(CART.replace("item", "product").replace("euros", "cents")) as depot:
        cls = getattr(depot, owner)
        message = medium.read(written, type(cls.add()), renames)
        async with ActorSystem() as system:
            assert await (await system.spawn(cls)).ask(message) == (3, "tea", 500)


LIBRARIES = {
    "attrs": "import attrs\n@attrs.frozen\nclass Order:",
    "struct": "import msgspec\nclass Order(msgspec.Struct, forbid_unknown_fields=True, tag=True):",
    "camel struct": "import msgspec\nclass Order(msgspec.Struct, rename='camel'):",
    "model": "import pydantic\nclass Order(pydantic.BaseModel, extra='forbid'):",
    "camel model": (
        "import pydantic\nfrom pydantic.alias_generators import to_camel\n"
        "class Order(pydantic.BaseModel, alias_generator=to_camel, populate_by_name=True):"
    ),
}
MODEL_AROUND = "\nimport pydantic\nclass Box(pydantic.BaseModel):\n    orders: list[Order]\n"


@pytest.mark.process
@pytest.mark.parametrize("library", LIBRARIES)
def test_the_classes_of_each_library_change(medium: Any, library: str) -> None:
    old = f"{LIBRARIES[library]}\n    first_name: str\n    euros: int\n    note: str"
    new = f"{LIBRARIES[library]}\n    given_name: str = ''\n    cents: int = 0"
    renames = {**RENAMES, "depot.Order.first_name": "given_name"}
    del renames["depot.Order.owner"]
    read = after_deploy(medium, old, "Order(first_name='ada', euros=5, note='x')", new, renames)
    assert repr(read) == "Order(given_name='ada', cents=500)"


@pytest.mark.process
def test_a_class_inside_a_model_changes(medium: Any) -> None:
    value = "Box(orders=[Order('ada', 5)])"
    read = after_deploy(medium, OLD_ORDER + MODEL_AROUND, value, NEW_ORDER + MODEL_AROUND, RENAMES)
    assert repr(read.orders) == "[Order(buyer='ada', cents=500)]"
    old = BOTH + MODEL_AROUND
    with pytest.raises(Undecodable, match="values for both"):
        after_deploy(
            medium, old, "Box(orders=[Order('a', 'b')])", ONLY_BUYER + MODEL_AROUND, TO_BUYER
        )


@pytest.mark.process
def test_a_stored_model_remembers_which_fields_were_set() -> None:
    old = f"{LIBRARIES['model']}\n    a: int = 0\n    b: int = 0\n    c: int = 0"
    new = old.replace(" a:", " x:").replace(" b:", " y:")
    renames = {"depot.Order.a": "x", "depot.Order.b": "y"}
    read = after_deploy(InStore(), old, "Order(a=1, c=1)", new, renames)
    assert read.model_fields_set == {"x", "c"}


# ------------------------------------------------------------ only in a store


def test_the_fields_of_an_exception_and_of_a_named_tuple_change() -> None:
    for heading in "@dataclass\nclass Order(Exception):", "class Order(NamedTuple):":
        old = f"{heading}\n    owner: str\n    note: str\n    euros: int"
        new = f"{heading}\n    buyer: str\n    cents: int"
        read = after_deploy(InStore(), old, "Order('ada', 'x', 5)", new, RENAMES)
        assert (read.buyer, read.cents) == ("ada", 500)


def test_a_removed_field_may_hold_a_class_that_is_gone() -> None:
    old = f"@dataclass\nclass Gone: pass\n{OLD_ORDER}"
    assert after_deploy(InStore(), old, "Order('a', 5, Gone())", NEW_ORDER, RENAMES).cents == 500


def test_a_function_gets_no_shared_object_but_a_rename_keeps_one() -> None:
    shared = {"bank": object()}
    with deployed(OLD_ORDER) as depot:
        renamed = Values(shared=shared).dumps(depot.Order(shared["bank"], 5))
        converted = Values(shared=shared).dumps(depot.Order("ada", shared["bank"]))
    with deployed(NEW_ORDER):
        values = Values(RENAMES).with_shared(shared)
        assert values.loads(renamed).buyer is shared["bank"]
        with pytest.raises(Undecodable, match=r"a shared object cannot be .* function in renames"):
            values.loads(converted)


def test_beside_a_changed_field_an_unknown_one_with_its_default_is_still_ignored() -> None:
    new = order("buyer: str", "euros: int")
    read = after_deploy(InStore(), OLD_ORDER, "Order('ada', 5)", new, TO_BUYER)
    assert repr(read) == "Order(buyer='ada', euros=5)"


def test_an_unknown_field_names_its_entry() -> None:
    with pytest.raises(Undecodable, match=r"renames=\{'depot.Order.owner': 'new_name' or None\}"):
        after_deploy(InStore(), OLD_ORDER, "Order('ada', 5)", NEW_ORDER, None)


@pytest.mark.parametrize(
    ("value", "fields", "renames", "is_same"),
    [
        ("'ada', 5, 'x'", ["c: str", "euros: int", "note: str = ''"], {"owner": "b", "b": "c"}, 1),
        ("'ada', 5", ["owner: str", "euros: int", "remark: str = ''"], {"note": "remark"}, 1),
        ("'ada', 5", ["owner: str", "euros: int"], {"note": None}, 1),
        ("'ada', 5, 'x'", ["owner: str", "euros: int"], {"note": None}, 0),
        ("'ada', 5", ["owner: str", "cents: int", "note: str = ''"], {"euros": in_cents}, 0),
    ],
)
def test_a_digest_survives_a_rename_and_the_removal_of_a_default(
    value: str, fields: list[str], renames: dict[str, Any], is_same: int
) -> None:
    with deployed(OLD_ORDER) as depot:
        old = eval(f"Order({value})", vars(depot))  # noqa: S307
        text = Values().dumps(old)
    with deployed(order(*fields)):
        values = Values({f"depot.Order.{name}": new for name, new in renames.items()})
        new = values.loads(text)
    assert (values.digest(new) == Values().digest(old)) == is_same
    assert is_same_digest(Values().strict_digest(old), values.strict_digest(new)) == is_same


def test_the_digest_of_a_list_with_fields_survives_a_rename() -> None:
    source = "@dataclass\nclass Basket(list):\n    owner: str"
    with deployed(source) as depot:
        digest = Values().digest(depot.Basket("ada"))
    with deployed(source.replace("owner", "buyer")) as depot:
        values = Values({"depot.Basket.owner": "buyer"})
        assert values.digest(depot.Basket("ada")) == digest
        assert values.digest(depot.Basket("bob")) != digest


def test_checked_renames_travel_to_another_process() -> None:
    with deployed(NEW_ORDER) as depot:
        values = Values(RENAMES)
        digest = values.digest(depot.Order("ada"))
        copy = pickle.loads(pickle.dumps(values.renames))
        assert Values(copy).digest(depot.Order("ada")) == digest


# ------------------------------------------------------------ only in plain JSON


def test_a_former_key_may_be_written_with_escapes() -> None:
    with deployed(NEW_ORDER) as depot:
        escaped = Encoded("depot:Order", b'{"\\u006fwner": "ada"}')
        assert InCodec().read(escaped, depot.Order, RENAMES).buyer == "ada"


def test_the_result_of_a_function_is_not_read_as_json() -> None:
    old = order("euros: Decimal")
    renames = {"depot.Order.euros": in_cents}
    with pytest.raises(Undecodable, match=r"has returned str for 'cents'.* plain JSON"):
        after_deploy(InCodec(), old, "Order(Decimal(5))", order("cents: Decimal"), renames)


def test_the_fields_of_an_array_can_only_be_renamed() -> None:
    old = "class Order(NamedTuple):\n    euros: int"
    new = old.replace("euros", "cents")
    assert after_deploy(InCodec(), old, "Order(5)", new, {"depot.Order.euros": "cents"}) == (5,)
    with pytest.raises(Undecodable, match="Order is sent as an array"):
        after_deploy(InCodec(), old, "Order(5)", new, {"depot.Order.euros": in_cents})


# ------------------------------------------------------------ at the start

WITH_OTHERS = f"""{NEW_ORDER}
@dataclass(frozen=True)
class Gift(Order):
    wrapping: str = ""
class Plain: pass
"""


@pytest.mark.parametrize(
    ("renames", "error", "words"),
    [
        ({"depot.Ordr.owner": "buyer"}, ValueError, "no class depot.Ordr is loaded"),
        ({"elsewhere.Order.owner": None}, ValueError, "import that module first"),
        ({"depot.Purchase": "Order"}, ValueError, "map its former name to the class itself"),
        ({"depot.Plain.owner": None}, ValueError, "Plain declares no fields"),
        ({"depot.Order.cents": in_cents}, ValueError, "Order still has that field"),
        ({"depot.Order.wrapping": None}, ValueError, "Gift still has that field"),
        ({"depot.Order.owner": "byer"}, ValueError, "'byer', which is no field of Order"),
        ({"depot.Order.b": "buyer", "depot.Order.a": "b"}, ValueError, "'b' after this one"),
        ({"depot.Order.euros": int}, TypeError, "to convert the field, write lambda"),
        ({"depot.Order.owner": "Order.buyer"}, TypeError, "renames must be a mapping"),
        ({"owner": "buyer"}, TypeError, "renames must be a mapping"),
    ],
)
def test_a_wrong_entry_is_refused_at_the_start(renames: Any, error: Any, words: str) -> None:
    with deployed(WITH_OTHERS):
        with pytest.raises(error, match=f"ActorSystem: .*{words}"):
            ActorSystem(renames=renames)
        with pytest.raises(error, match=f"DurableClient: .*{words}"):
            DurableClient("never.db", [], renames=renames)
