"""Generate classes and values as people define them, each as the source of a small module.

The module has a type `Declared`, and a function `make` that returns a value of that type. So a
failure shows a whole program. A *trait* names something unusual in a value, for which a route may
refuse it: see `routes`. A value without traits must arrive on each route.
"""

import random
import sys
import warnings
from collections.abc import Callable
from textwrap import dedent, indent
from types import ModuleType
from typing import NamedTuple

HAS_NEW_BUILTINS = sys.version_info >= (3, 15)

PRELUDE = """\
import collections, dataclasses, enum, functools, ipaddress, pathlib, threading
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from fractions import Fraction
from typing import *
from uuid import UUID
from zoneinfo import ZoneInfo
import attrs, msgspec, pydantic

HASH_SEED = 0  # stands for PYTHONHASHSEED, which differs in the next process


def changed(value, **attributes):
    for name, content in attributes.items():
        setattr(value, name, content)
    return value


def used(value, use):
    use(value)
    return value

"""

# The expressions of each type. A comment after an expression is its trait.
SCALARS = {
    "int": ["0", "7", "-3", "2**70", "True  # other class"],
    "float": ["1.5", "-0.0", "1e300", "2.0", "float('inf')  # not finite", "3  # other class"],
    "bool": ["True", "False"],
    "str": ["''", "'ann'", "'é\\n'", "'\"ann\"'", "'12'", "'$tuple'", "'\\ud800'  # surrogate"],
    "bytes": ["b''", "b'ab'", "b'\\xff\\x00'  # binary"],
    "bytearray": ["bytearray(b'ab')  # rare type"],
    "range": ["range(1, 9, 2)  # rare type"],
    "Counter[str]": ["Counter('abb')"],
    "pydantic.HttpUrl": ["pydantic.HttpUrl('https://example.com/a')"],
    "complex": ["1 + 2j  # rare type"],
    "Decimal": ["Decimal('1.50')", "Decimal('1E+3')", "Decimal('-0')"],
    "Fraction": ["Fraction(1, 3)", "Fraction(4)"],
    "UUID": ["UUID(int=7)"],
    "date": ["date(2027, 1, 2)", "datetime(2027, 1, 2)  # other class"],
    "time": [
        "time(2, 30)",
        "time(2, 30, 0, 5, UTC)",
        "time(2, 30, fold=1)  # fold",
        "time(2, 30, tzinfo=ZoneInfo('Europe/Paris'))",
        "time(2, 30, fold=1, tzinfo=ZoneInfo('UTC'))",
    ],
    "timedelta": ["timedelta(0)", "timedelta(-1, 5, 7)", "timedelta(400)"],
    "datetime": [
        "datetime(2027, 10, 31, 2, 30, 0, 5)",
        "datetime(2027, 10, 31, 2, 30, fold=1)  # fold",
        "datetime(2027, 10, 31, 2, 30, tzinfo=UTC)",
        "datetime(2027, 7, 1, tzinfo=ZoneInfo('Europe/Paris'))",
        "datetime(2027, 1, 1, tzinfo=ZoneInfo('Europe/London'))",
        "datetime(2027, 3, 28, 2, 30, tzinfo=ZoneInfo('Europe/Paris'))",  # the clocks skip it
        "datetime(2027, 10, 31, 2, 30, fold=1, tzinfo=ZoneInfo('Europe/Paris'))",
        "datetime(2027, 7, 1, tzinfo=timezone(timedelta(hours=-5), 'EST'))",
        "pydantic.TypeAdapter(datetime).validate_python('2027-07-01T10:00+02:00')",
    ],
    "pathlib.Path": ["pathlib.Path('a/b.txt')"],
    "pathlib.PurePosixPath": ["pathlib.PurePosixPath('/a')"],
    "ipaddress.IPv4Address": ["ipaddress.IPv4Address('192.0.2.1')"],
    "Literal['a', 1]": ["'a'", "1"],
    "pydantic.SecretStr": ["pydantic.SecretStr('hush')"],
}
JSON_VALUES = ["None", "1", "'a'", "[1, {'a': [None, 'b']}]", "{'b': {}, 'a': [2]}"]

# The base, the body and the expressions of each enum. `E` stands for its name.
NEW_MEMBER = """
    OTHER = 0
    NO_FUNDS = 51

    @classmethod
    def _missing_(cls, code):
        member = {}
        member._name_ = {}
        member._value_ = code
        return member
"""
UNLISTED = ["E(51)", "E(57)  # unlisted member"]
ENUMS = [
    ("enum.Enum", "A = 1\nB = 'b'\nSAME = 1", ["E.A  # mixed enum", "E.SAME  # mixed enum"]),
    ("enum.Enum", "A = (1, 2)\nB = (3, 4)", ["E.B  # mixed enum"]),
    ("enum.Enum", "A = 'a'\nB = 'b'", ["E.A", "E.B"]),
    ("enum.IntEnum", "A = 0\nB = 7", ["E.A", "E.B"]),
    ("enum.StrEnum", "A = 'ann'\nB = 'b'", ["E.A", "E.B"]),
    ("enum.Flag", "R = 1\nW = 2\nX = 4\nRW = 3", ["E.R", "E(0)", "E.R | E.X", "E.RW", "~E.R"]),
    ("enum.IntFlag", "R = 1\nW = 2", ["E.R | E.W", "E(0)", "E(9)", "E(8)"]),
    ("enum.StrEnum", "A = 'a'\n_missing_ = classmethod(lambda cls, _: cls.A)", ["E('new')"]),
    ("enum.IntEnum", NEW_MEMBER.format("int.__new__(cls, code)", "'OTHER'"), UNLISTED),
    ("enum.IntEnum", NEW_MEMBER.format("int.__new__(cls, code)", "f'CODE_{code}'"), UNLISTED),
    (
        "enum.StrEnum",
        NEW_MEMBER.format("str.__new__(cls, code)", "'OTHER'")
        .replace("0", "'a'")
        .replace("51", "'b'"),
        ["E('b')", "E('new')  # unlisted member"],
    ),
    ("enum.Enum", NEW_MEMBER.format("object.__new__(cls)", "'OTHER'"), UNLISTED),
]


class Feature(NamedTuple):
    """One way to define a class. `C` stands for its name, and `CALL` for a call of it."""

    options: str = ""
    body: str = ""
    values: tuple[str, ...] = ("CALL",)
    is_hashable: bool = False


CACHED_HASH = """
    def __hash__(self):
        return vars(self).setdefault("_hash", hash((HASH_SEED, self.a)))

    def __getstate__(self):
        return {name: value for name, value in vars(self).items() if name != "_hash"}
"""
CACHED_HASH_PROPERTY = """
    @functools.cached_property
    def _hash(self):
        return hash((HASH_SEED, self.a))

    def __hash__(self):
        return self._hash

    def __getstate__(self):
        return {name: value for name, value in vars(self).items() if name != "_hash"}
"""
LOCK = """
    def __post_init__(self):
        self._lock = threading.Lock()

    def __getstate__(self):
        return {name: value for name, value in vars(self).items() if name != "_lock"}
"""
CACHE = """
    @functools.cached_property
    def size(self):
        return len([self.a])

    def to_dict(self):
        return {"size": self.size}
"""
NOTE = """
    def to_dict(self):
        return {"note": getattr(self, "_note", None)}
"""
WITH_CACHE = ("CALL", "used(CALL, lambda value: value.size)")
WITH_NOTE = ("CALL", "changed(CALL, _note='paid')  # undeclared attribute")
COUNTED = "n: int = 0\ndef __post_init__(self):\n    self.n += 1"
CHANGED_AGAIN = ("CALL  # constructor changes it",)
OPTIONAL = "z: str | None = None"
WITH_OPTIONAL = ("CALL", "CALL(z=None)", "CALL(z='x')")

DATACLASSES = [
    Feature(),
    Feature("frozen=True", is_hashable=True),
    Feature("frozen=True, slots=True, kw_only=True", is_hashable=True),
    Feature("eq=False"),
    Feature("", OPTIONAL, WITH_OPTIONAL),
    Feature("", "z: float = 0.0", ("CALL", "CALL(z=-0.0)", "CALL(z=0)  # other class")),
    Feature("", "z: Decimal = Decimal(0)", ("CALL", "CALL(z=Decimal('0.00'))")),
    Feature("", "z: list[int] = field(default_factory=list)", ("CALL", "CALL(z=[1])")),
    Feature("", "z: str = field(default='', repr=False)", ("CALL", "CALL(z='hush')")),
    Feature("", "z: int = field(default=0, compare=False)", ("CALL", "CALL(z=5)")),
    Feature("", "z: Any = field(default=0, compare=False)", ("CALL(z=(1, 2))  # undeclared",)),
    Feature("", "z: int = field(default=0, init=False)", ("CALL", "changed(CALL, z=5)  # no init")),
    Feature("", COUNTED, CHANGED_AGAIN),
    Feature("", CACHE, WITH_CACHE),
    Feature("", NOTE, WITH_NOTE),
    Feature("", "z: int = field(default=0, init=False)\n" + dedent(NOTE), WITH_NOTE),
    Feature("", LOCK),
    Feature("frozen=True", CACHED_HASH_PROPERTY, ("used(CALL, hash)",), is_hashable=True),
    Feature("frozen=True", CACHED_HASH, ("used(CALL, hash)",), is_hashable=True),
]
ATTRS = [
    Feature(),
    Feature("frozen=True", is_hashable=True),
    Feature("frozen=True, cache_hash=True", "", ("used(CALL, hash)",), is_hashable=True),
    Feature("frozen=True, slots=False, cache_hash=True", "", ("used(CALL, hash)",), True),
    Feature("", OPTIONAL, WITH_OPTIONAL),
    Feature("", "_z: int = 0", ("CALL", "CALL(z=5)")),
    Feature("", "z: list[int] = attrs.Factory(list)", ("CALL", "CALL(z=[1])")),
    Feature("", "z: int = attrs.field(default=0, eq=False)", ("CALL", "CALL(z=5)")),
    Feature("", "z: int = attrs.field(default=1, converter=lambda z: 2 * z)", CHANGED_AGAIN),
    Feature("", CACHE, WITH_CACHE),
    Feature("slots=False", NOTE, WITH_NOTE),
    Feature("frozen=True, slots=False, eq=False", CACHED_HASH, ("used(CALL, hash)",)),
]
MODELS = [
    Feature(),
    Feature("frozen=True", is_hashable=True),
    Feature("", OPTIONAL, (*WITH_OPTIONAL, "changed(CALL, z=None)")),
    Feature("", OPTIONAL, ("CALL.model_copy(update={'z': 'x'})",)),
    Feature("", "z: list[int] = []", ("CALL", "used(CALL, lambda value: value.z.append(1))")),
    Feature("", "z: UUID = pydantic.Field(default_factory=lambda: UUID(int=1))"),
    Feature("extra='allow'", "", ("CALL(y=1, x='a')", "CALL(x=(1, 2))  # undeclared")),
    Feature("extra='forbid'", OPTIONAL, WITH_OPTIONAL),
    Feature("use_enum_values=True", "", CHANGED_AGAIN),
    Feature("validate_assignment=True", OPTIONAL, ("changed(CALL, z='x')",)),
    Feature("", "z: int = pydantic.Field(0, alias='Z')", ("CALL", "CALL(Z=5)")),
    Feature("", "z: int = pydantic.Field(0, exclude=True)", ("CALL", "CALL(z=5)  # excluded")),
    Feature("", "z: Annotated[int, pydantic.AfterValidator(abs)] = 0", ("CALL(z=-5)",)),
    Feature("", "z: Annotated[int, pydantic.PlainSerializer(str)] = 0", ("CALL(z=5)",)),
    Feature("", "@pydantic.computed_field\n@property\ndef z(self) -> int:\n    return 1"),
    Feature("", "_note: str = ''\n" + dedent(NOTE), WITH_NOTE),
    Feature("", NOTE, WITH_NOTE),
    Feature("", CACHE, WITH_CACHE),
]
# `deepcopy` is no oracle for a struct's undeclared attributes, which it drops, nor for its
# `__post_init__`, which it runs again.
STRUCTS = [
    Feature(),
    Feature("frozen=True", is_hashable=True),
    Feature("frozen=True, cache_hash=True", "", ("used(CALL, hash)",), is_hashable=True),
    Feature("omit_defaults=True", OPTIONAL, WITH_OPTIONAL),
    Feature("repr_omit_defaults=True", "z: str = 'in euros'"),
    Feature("omit_defaults=True", "z: float = 0.0", ("CALL", "CALL(z=-0.0)")),
    Feature("rename='upper', tag=True", OPTIONAL, WITH_OPTIONAL),
    Feature("array_like=True", OPTIONAL, WITH_OPTIONAL),
    Feature("", "z: int | msgspec.UnsetType = msgspec.UNSET", ("CALL", "CALL(z=5)")),
    Feature("dict=True", CACHE, WITH_CACHE),
]
NAMED_TUPLES = [Feature(is_hashable=True), Feature("", OPTIONAL, WITH_OPTIONAL, is_hashable=True)]
TYPED_DICTS = [
    Feature(),
    Feature("total=False", "z: int", ("CALL", "CALL(z=5)", "{'z': 5} | CALL  # order of keys")),
    Feature("", "z: NotRequired[Decimal]", ("CALL", "CALL(z=Decimal('1.0'))")),
    Feature("", "", ("CALL(y=1)  # undeclared",)),
]


class Library(NamedTuple):
    """A way to define classes with fields. The header gets the name and the options."""

    header: str
    features: list[Feature]
    subclass_header: str = ""


LIBRARIES = [
    Library("@dataclass({1})\nclass {0}:", DATACLASSES, "@dataclass({1})\nclass {0}({2}):"),
    Library("@attrs.define({1})\nclass {0}:", ATTRS, "@attrs.define({1})\nclass {0}({2}):"),
    Library(
        "class {0}(pydantic.BaseModel, arbitrary_types_allowed=True, {1}):",
        MODELS,
        "class {0}({2}):",
    ),
    Library("class {0}(msgspec.Struct, {1}):", STRUCTS, "class {0}({2}):"),
    Library("class {0}(NamedTuple):", NAMED_TUPLES),
    Library("class {0}(TypedDict, {1}):", TYPED_DICTS),
    Library("@pydantic.dataclasses.dataclass({1})\nclass {0}:", DATACLASSES[:5]),
]


class Kind(NamedTuple):
    """A type, and a function that draws the expression of one of its values."""

    annotation: str
    value: Callable[[], str]


class Writer:
    """Writes the definitions of one module, and notes the traits of the values that it draws."""

    def __init__(self, draw):
        self.draw = draw
        self.definitions = []
        self.traits = set()
        self.names = 0

    def name(self, prefix):
        self.names += 1
        return f"{prefix}{self.names}"

    def one_of(self, expressions):
        expression, _, trait = self.draw.choice(expressions).partition("  # ")
        if trait:
            self.traits.add(trait)
        return expression

    def kind(self, depth, *, hashable=False):
        if depth <= 0:
            leaves = [self.scalar] * 6 + [self.enum] * 2 + [self.subclass_of_builtin]
            if HAS_NEW_BUILTINS:
                leaves.append(self.sentinel)
            return self.draw.choice(leaves)()
        makers = [self.record] * 6 + [self.collection] * 2 + [self.union, self.alias]
        if not hashable:
            makers += [self.mapping, self.mapping, self.undeclared, self.root_model]
        return self.draw.choice(makers)(depth - self.draw.choice([1, 1, 2]), hashable)

    def scalar(self):
        annotation = self.draw.choice([*SCALARS, "int", "str", "float", "datetime"])
        return Kind(annotation, lambda: self.one_of(SCALARS[annotation]))

    def enum(self):
        name = self.name("E")
        base, body, values = self.draw.choice(ENUMS)
        self.define(f"class {name}({base}):", body)
        expressions = [
            value.replace("E.", f"{name}.").replace("E(", f"{name}(") for value in values
        ]
        return Kind(name, lambda: self.one_of(expressions))

    def subclass_of_builtin(self):
        name = self.name("S")
        base, argument = self.draw.choice(
            [
                ("str", "'ann'"),
                ("int", "7"),
                ("float", "1.5"),
                ("Decimal", "'1.50'"),
                ("list", "[1]"),
                ("dict", "a=1"),
            ]
        )
        self.define(f"class {name}({base}):", NOTE)
        annotation = self.draw.choice([name, name, base])
        trait = "subclass of a builtin" if annotation == name else "other class"
        call = f"{name}({argument})"
        values = [f"{call}  # {trait}", WITH_NOTE[1].replace("CALL", call)]
        return Kind(annotation, lambda: self.one_of(values))

    def sentinel(self):
        name = self.name("UNSET")
        self.definitions.append(f"{name} = sentinel({name!r})")
        values = [f"{value}  # sentinel" for value in ("'a'", name, name)]
        values += [
            "sentinel('LOCAL')  # foreign sentinel",
            "dataclasses.MISSING  # foreign sentinel",
        ]
        return Kind(f"str | {name}", lambda: self.one_of(values))

    def items(self, kind, most=2):
        return "".join(f"{kind.value()}, " for _ in range(self.draw.randint(0, most) or 1))

    def collection(self, depth, hashable):
        shapes = [("tuple[{}, ...]", "({})"), ("frozenset[{}]", "frozenset([{}])")]
        if not hashable:
            shapes += [
                ("list[{}]", "[{}]"),
                ("list[{}]", "[{}]"),
                ("set[{}]", "set([{}])"),
                ("deque[{}]", "deque([{}])"),
                ("deque[{}]", "deque([{}], maxlen=5)  # maxlen"),
                ("Sequence[{}]", "[{}]"),
                ("Sequence[{}]", "({})  # other class"),
            ]
        annotation, value = self.draw.choice(shapes)
        is_set = "set" in annotation
        item = self.kind(depth, hashable=hashable or is_set)
        most = 1 if is_set else 2  # even `deepcopy` may change the order in the repr of a set
        return Kind(
            annotation.format(item.annotation),
            lambda: self.one_of([value]).format(self.items(item, most)),
        )

    def mapping(self, depth, _hashable):
        shapes = [
            ("dict[{}, {}]", "{}"),
            ("dict[{}, {}]", "{}"),
            ("Mapping[{}, {}]", "{}"),
            ("OrderedDict[{}, {}]", "collections.OrderedDict({})"),
            ("dict[{}, {}]", "collections.OrderedDict({})  # other class"),
            ("defaultdict[{}, {}]", "defaultdict(list, {})  # default factory"),
        ]
        if HAS_NEW_BUILTINS:
            shapes += [("frozendict[{}, {}]", "frozendict({})")] * 3
        annotation, value = self.draw.choice(shapes)
        key = Kind("str", lambda: self.one_of(["'b'", "'a'", "'$c'"]))
        has_other_keys = self.draw.random() < 0.4
        if has_other_keys:
            key = self.kind(depth, hashable=True)
        item = self.kind(depth)

        def draw_value():
            if has_other_keys:
                self.traits.add("key")
            entries = [f"{key.value()}: {item.value()}" for _ in range(self.draw.randint(1, 2))]
            return self.one_of([value]).format(f"{{{', '.join(entries)}}}")

        return Kind(annotation.format(key.annotation, item.annotation), draw_value)

    def union(self, depth, hashable):
        first = self.kind(depth, hashable=hashable)
        second = Kind("None", lambda: "None")
        if self.draw.random() < 0.6:
            second = self.kind(depth, hashable=hashable)

        def draw_value():
            if second.annotation != "None":
                self.traits.add("union")
            return self.draw.choice([first, second]).value()

        return Kind(f"{first.annotation} | {second.annotation}", draw_value)

    def alias(self, depth, hashable, of=None):
        name = self.name("A")
        form = self.draw.choice(["plain", "generic"] + ([] if hashable else ["json", "tree"]))
        if form == "json":
            members = f"int | str | None | list[{name}] | dict[str, {name}]"
            self.definitions.append(f"type {name} = {members}")
            return Kind(name, lambda: self.one_of(JSON_VALUES))
        inner = of or self.kind(depth, hashable=hashable)
        if form == "plain":
            self.definitions.append(f"type {name} = {inner.annotation}")
            return Kind(name, inner.value)
        if form == "generic":
            self.definitions.append(f"type {name}[T] = T | None")
            return Kind(f"{name}[{inner.annotation}]", inner.value)
        self.definitions.append(f"type {name}[T] = dict[str, {name}[T]] | list[T]")
        return Kind(f"{name}[{inner.annotation}]", lambda: f"{{'a': [{inner.value()}]}}")

    def undeclared(self, depth, _hashable):
        if self.draw.random() < 0.3:
            return Kind("Any", lambda: self.one_of(JSON_VALUES))
        inner = self.kind(depth)
        return Kind("Any", lambda: self.one_of([f"{inner.value()}  # undeclared"]))

    def root_model(self, depth, _hashable):
        inner = self.kind(depth)
        name = f"pydantic.RootModel[{inner.annotation}]"
        if self.draw.random() < 0.5:
            base = name
            name = self.name("C")
            self.define(f"class {name}({base}):", "pass")
        return Kind(name, lambda: f"{name}({inner.value()})")

    def record(self, depth, hashable):
        library = self.draw.choice([*LIBRARIES, LIBRARIES[0], LIBRARIES[2]])
        features = [each for each in library.features if each.is_hashable or not hashable]
        if not features:
            return self.record(depth, hashable)
        feature = self.draw.choice(features)
        names = self.draw.choice(["a", "a", "ab"])
        fields = {name: self.kind(depth, hashable=feature.is_hashable) for name in names}
        annotations = {name: kind.annotation for name, kind in fields.items()}
        name = self.name("C")
        annotation = name
        defined_name = name
        if self.draw.random() < 0.25:
            annotation = f"{name}[{annotations['a']}]"
            defined_name = f"{name}[T]"
            annotations["a"] = "T"
        lines = [f"{field}: {kind}" for field, kind in annotations.items()]
        header = library.header.format(defined_name, feature.options)
        self.define(header, "\n".join([*lines, dedent(feature.body)]))
        constructors = [annotation] * 3 + [f"{name}  # no type arguments"] * (annotation != name)
        if library.subclass_header and self.draw.random() < 0.2:
            subclass = self.name("C")
            header = library.subclass_header.format(subclass, feature.options, annotation)
            self.define(header, "card: str = '4242'")
            if defined_name != name:
                self.traits.add("inherited type argument")  # which pydantic takes for `Any`
            if self.draw.random() < 0.5:
                annotation = subclass
            constructors = [subclass if annotation == subclass else f"{subclass}  # other class"]

        def draw_value():
            arguments = ", ".join(f"{field}={kind.value()}" for field, kind in fields.items())
            call = f"{self.one_of(constructors)}({arguments}"
            before, _, after = self.one_of(feature.values).partition("CALL")
            return f"{before}{call}, {after[1:]}" if after[:1] == "(" else f"{before}{call}){after}"

        return Kind(annotation, draw_value)

    def define(self, header, body):
        self.definitions.append(f"{header}\n{indent(dedent(body).strip(), '    ')}")


class Sample(NamedTuple):
    seed: int
    source: str
    traits: frozenset[str]
    module: ModuleType


def sample_of(seed, module=None, *, others=0):
    """Return the sample of a seed, defined in *module*, or else in a new one of `sys.modules`.

    With *others*, the module also has the list `OTHERS`, with that many more values of its type.
    """
    if module is None:
        module = sys.modules[f"sample_{seed}"] = ModuleType(f"sample_{seed}")
    draw = random.Random(seed)
    while True:
        writer = Writer(draw)
        kind = writer.record(draw.choice([0, 0, 1, 1, 2, 3]), False)
        if draw.random() < 0.15:
            writer = Writer(draw)
            kind = draw.choice([writer.collection, writer.mapping])(1, False)
        if draw.random() < 0.15:
            kind = writer.alias(1, False, of=kind)
        ending = f"Declared = {kind.annotation}\ndef make():\n    return {kind.value()}\n"
        if others:
            ending += f"OTHERS = [{', '.join(kind.value() for _ in range(others))}]\n"
        source = "\n".join([*writer.definitions, ending])
        if is_valid(source, module):
            return Sample(seed, source, frozenset(writer.traits), module)


def samples(seeds, *, others=0):
    """Yield the sample of each seed, and forget its module before the next one."""
    for seed in seeds:
        yield sample_of(seed, others=others)
        del sys.modules[f"sample_{seed}"]


def texts():
    """Yield a sample for each string."""
    for seed, expression in enumerate(SCALARS["str"]):
        source = f"Declared = str\ndef make():\n    return {expression}\n"
        module = ModuleType("text")
        assert is_valid(source, module)
        yield Sample(seed, source, frozenset(), module)


def is_valid(source, module):
    """Run the source. The libraries refuse some combinations, as pydantic does a struct."""
    code = compile(PRELUDE + source, module.__name__, "exec")
    try:
        with warnings.catch_warnings(action="error"):
            exec(code, vars(module))  # noqa: S102
            module.make()
            for definition in list(vars(module).values()):
                if getattr(definition, "__module__", "") == module.__name__:
                    getattr(definition, "__value__", None)  # an alias is evaluated on demand
                    getattr(definition, "__annotations__", None)  # and so is an annotation
    except TypeError, ValueError, RuntimeError, Warning:
        return False
    return True
