"""`Digester` converts a value to a canonical string, which is then hashed to a digest.

Equal values have the same string in all processes. The string ignores modules, the order of dicts
and sets, and fields that have their constant default or take no part in equality. So a class may
move to another module, and may gain a field with a default. A class or a field that is in
`renames=` keeps its first name.

Omitting defaults causes two errors when a default changes. A value with the new default would match
a stored value with the old default. And a value that explicitly keeps the old default would no
longer match. So a strict digest that omits fields has two more parts, which `is_same_digest`
compares: a digest that includes these fields, and a digest of their names.

The string names an `@actormethod` without its actor's class, as format 6 has stored it. So where a
digest is compared, a value with such messages gets one more part after a plus sign: the hash of a
string that names those classes. A digest without that part matches by the rest.

The strings of formats 6 and 7 must stay as they are, so they leave out some things that we store:
the arguments of a generic model, the class of a fixed zone, the private attributes of a model, the
name of a sentinel, and the value of a member from `_missing_`. For the same reason, a string has
only the class of a `frozendict` that is in an exception, or if it becomes a key, such as that of a
checkpoint or of a branch. And pydantic's serializer covers a field with a `frozendict`.

An *exact* string has the name of each sentinel, the value of each such member, and the entries of
each `frozendict`. It tells apart the checkpoints of a step, and is stored too.

A value of a registered type is represented by its encoding. We encode it twice, and if the results
differ, as with encryption, the string contains only its class.

A value may repeat its parts so often that its string would take gigabytes. So we count what we have
written, and once that is much, we measure the whole value: see `effactor._internal.sizes`.

Rejected: the attributes of a registered value. They may contain a nonce too. And a short secret
can be guessed from its hash, but not from its ciphertext.
"""

import inspect
import sys
from collections import Counter, defaultdict
from collections.abc import Callable
from datetime import datetime, time
from enum import Enum, Flag
from functools import cached_property, lru_cache, partial
from hashlib import blake2b
from operator import itemgetter
from types import BuiltinMethodType, GenericAlias, MethodType, ModuleType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor._internal.declared import NO_DEFAULT, declared_fields
from effactor._internal.exception_parts import take_apart
from effactor._internal.fields import fields, names_of
from effactor._internal.quoting import class_of
from effactor._internal.sizes import SHORTEST_REPEATED_TEXT
from effactor._internal.standard_types import FROZENDICT, SENTINEL
from effactor._internal.subclasses import BuiltinBase, as_builtin_value
from effactor.actors._methods import is_method_message
from effactor.actors._run_inbox import RunInbox
from effactor.topics._codecs import Conversion
from effactor.topics._renames import Renames
from effactor.topics._topic import Topic
from effactor_interpreters.storage.values import models
from effactor_interpreters.storage.values.class_names import declared_name, origin_of
from effactor_interpreters.storage.values.exception_classes import STORED_VALIDATION, original_of
from effactor_interpreters.storage.values.forms import SENTINEL_FORM, Form, form_of, simplify_clock
from effactor_interpreters.storage.values.layouts import (
    Layout,
    constant_defaults,
    layout_of,
    other_attributes,
)
from effactor_interpreters.storage.values.members import member_name
from effactor_interpreters.storage.values.omitted import Omitted
from effactor_interpreters.storage.values.vocabulary import MAX_DEPTH, Vocabulary

if TYPE_CHECKING:
    Describe = Callable[["Digester", Any], str]

# We measure a value when we have written this many characters. It is less than the repeated parts
# may take, so each value that repeats too much is measured.
_MAX_UNMEASURED: Final = 4 << 20


class _TooLarge(BaseException):
    """Ends the string of a value. A user's code must not be blamed for it, so it is no error."""


@final
class Digester:
    """Builds the canonical string of one value.

    It calls no `__eq__` or `__repr__`, and never raises.

    Attributes:
        uncovered: Describes each part whose content is missing from the string, such as "a lambda".
        has_inbox: Whether one of those parts is a `RunInbox`.
        defaulted: The fields omitted because they have their default value, such as "Order.note".
        varying: The names of the types and fields whose encoding differs between calls.
        unloaded: The stored names of the classes that the string needs, and that are not loaded.
        has_methods: Whether the value contains the message of an `@actormethod`.
        is_coarse: Whether values with this string may have different exact strings. All values with
            one string have the same answer.
        too_large: Why the string has only the class of the value, or "".
        size: The characters written, where a part counts once for each level that it is in.
        left_out: If the caller has passed a list, it gets the parts whose content is missing from
            the string. Equal values have their parts in the same order.
    """

    def __init__(
        self,
        vocabulary: Vocabulary,
        *,
        keeps_defaults: bool = False,
        names_owners: bool = False,
        rewrite: Callable[[str], str] | None = None,
        is_key: bool = False,
        is_exact: bool = False,
        left_out: list[object] | None = None,
    ) -> None:
        self.left_out: Final = left_out
        self._forget_findings()
        self.too_large: str = ""
        self.size: int = 0
        self._max_size: int = _MAX_UNMEASURED
        self._root: object = None
        self._keeps_defaults = keeps_defaults
        self._rewrite = rewrite
        self._is_key = is_key
        self._is_exact = is_exact
        self._frozendict_count = 0
        self._vocabulary = vocabulary
        self._shared_names = vocabulary.shared.names_by_id
        classes = vocabulary.classes
        self._name = classes.name_with_owner if names_owners else classes.short_name
        self._renames = classes.renames
        self._enclosing: set[int] = set()  # ids of the containers we are inside, to detect cycles

    def _forget_findings(self) -> None:
        self.has_methods: bool = False
        self.is_coarse: bool = False
        self.uncovered: list[str] = []
        self.has_inbox: bool = False
        self.defaulted: set[str] = set()
        self.varying: list[str] = []
        self.unloaded: list[str] = []

    def text(self, value: object) -> str:
        """Return the canonical string for *value*."""
        self._root = value
        try:
            return self._text(value)
        except _TooLarge:
            self._forget_findings()
            if self.left_out is not None:
                self.left_out.clear()
            return f"<{self._name(class_of(value))}>"

    def _text(self, value: Any) -> str:
        cls = type(value)  # pyright: ignore[reportUnknownVariableType]
        if cls is str and id(value) not in self._shared_names:
            text = ascii(value if self._rewrite is None else self._rewrite(value))
        elif cls is int:
            text = hex(value)
        elif cls is float:
            return repr(value + 0.0)  # adding 0.0 normalizes -0.0, which equals 0.0
        elif value is None or cls is bool:
            return repr(value)
        else:
            return self._compound(value)
        if len(text) >= SHORTEST_REPEATED_TEXT:
            self._count(text)
        return text

    def _compound(self, value: object) -> str:
        identity = id(value)
        if identity in self._shared_names:
            return f"<{self._shared_names[identity]}>"
        enclosing = self._enclosing
        if identity in enclosing or len(enclosing) > MAX_DEPTH:
            self.uncovered.append(f"a value that contains itself, or has over {MAX_DEPTH} levels,")
            if identity not in enclosing:
                self._leave_out(value)
            return "..."
        enclosing.add(identity)
        try:
            text = _describer_of(self._vocabulary, class_of(value))(self, value)
        except Exception:  # a user's property, `__getattr__` or `encode` function may raise
            text = self._opaque(value)
        finally:
            enclosing.remove(identity)
        self._count(text)
        return text

    def _count(self, text: str) -> None:
        self.size += len(text)
        if self.size > self._max_size:
            self._max_size = sys.maxsize
            self.too_large = self._vocabulary.why_too_large(self._root)
            if self.too_large:
                raise _TooLarge

    def _opaque(self, value: object) -> str:
        self.uncovered.append(f"a {type(value).__name__}")
        self._leave_out(value)
        self.has_inbox |= type(value) is RunInbox
        return f"<{self._name(type(value))}>"

    def _leave_out(self, part: object) -> None:
        if self.left_out is not None:
            self.left_out.append(part)

    def _rank(self, key: object) -> tuple[str, int]:
        """Order the keys of a dict or a set, so that equal ones fill `left_out` alike."""
        text = repr(key) if type(key) is str else Digester(self._vocabulary).text(key)
        return text, hash(key)

    def _sequence(self, items: Any) -> str:
        return f"{type(items).__name__}({','.join(map(self._text, items))})"

    def _mapping(self, entries: Any) -> str:
        items = entries.items()
        if self.left_out is not None:
            items = sorted(items, key=lambda entry: self._rank(entry[0]))
        pairs = [f"tuple({self._text(key)},{self._text(item)})" for key, item in items]
        return f"{type(entries).__name__}({','.join(sorted(pairs))})"

    def _frozendict(self, entries: Any) -> str:
        conversion = self._vocabulary.conversion_of(FROZENDICT)
        if conversion is not None:
            return self._registered(entries, conversion)
        self._frozendict_count += 1
        if self._is_exact or not self._is_key:
            return self._mapping(entries)
        self.is_coarse = True
        return self._opaque(entries)

    def _sentinel(self, name: str) -> str:
        self.is_coarse = True
        return f"sentinel({name!a})" if self._is_exact else "unset(None)"

    def _member_of_open_enum(self, member: Enum, class_name: str) -> str:
        """Return the string for a member of an enum whose `_missing_` may make further members."""
        self.is_coarse = True
        name = member_name(member)
        if self._is_exact and type(member).__members__.get(name) is not member:
            return f"{class_name}.{name}({self._text(member._value_)})"
        return f"{class_name}.{name}"

    def _clock(self, value: datetime | time) -> str:
        return f"{type(value).__name__}({self._text(simplify_clock(value, marks_pydantic=False))})"

    def _set(self, items: Any) -> str:
        members = items if self.left_out is None else sorted(items, key=self._rank)
        return f"{type(items).__name__}({','.join(sorted(map(self._text, members)))})"

    def _simplified(self, value: object, form: Form) -> str:
        return f"{form.tag}({self._text(form.simplify(value))})"

    def _registered(self, value: object, conversion: Conversion) -> str:
        cls = class_of(value)
        encoded = self._text(conversion.encode(value))
        if encoded != self._text(conversion.encode(value)):
            self.varying.append(cls.__name__)
            self._leave_out(value)
            return f"<{self._name(cls)}>"
        return f"{self._name(cls)}({encoded})"

    def _placeholder(self, value: Omitted) -> str:
        type_name = value.__omission__.type_name
        part = value.__unloaded__
        if part is not None and part.class_name == SENTINEL_FORM.tag:
            return self._sentinel(str(part.data).rpartition(":")[2])
        if part is not None and isinstance(part.data, str):
            return f"{type_name}.{part.data}"
        if part is not None:
            self.unloaded.append(part.class_name)
        return f"<{type_name}>"

    def _subclass_of_builtin(self, value: object, layout: Layout, base: BuiltinBase) -> str:
        parts = [base.plain(value), self._attributes(value, layout)]
        return f"{self._name(layout.cls)}({self._text(parts)})"

    def _without_fields(self, value: Any) -> str:
        cls = class_of(value)
        content = models.content_of(value)
        if content is not NO_DEFAULT:
            return f"{self._name(cls)}({self._text(content)})"
        plain = as_builtin_value(value)
        if plain is not None:
            return self._text(plain)
        if FROZENDICT is not None and issubclass(cls, FROZENDICT):
            # A subclass cannot be stored, so only its exact string has the entries.
            self.is_coarse = True
            return self._mapping(value) if self._is_exact else self._opaque(value)
        return self._code(value)

    def _attributes(self, value: object, layout: Layout) -> dict[str, object]:
        declared = {
            self._renames.first_name(layout.cls, name): getattr(value, name, NO_DEFAULT)
            for name in layout.fields
        }
        return declared | other_attributes(value, layout)

    def _with_fields(
        self, value: object, field_values: list[tuple[str, object]], described: _ClassWithFields
    ) -> str:
        cls = described.cls
        if self.left_out is not None:  # a model's extras and an error's attributes have any order
            field_values = sorted(field_values, key=itemgetter(0))
        if described.has_serializer:
            texts = {name: self._field(value, name, content) for name, content in field_values}
        else:
            texts = {name: self._text(content) for name, content in field_values}
        field_texts = _named_texts(self._renames, cls, texts)
        class_name = described.short_name
        if described.is_method:
            class_name = self._name(cls)
            self.has_methods = True
        if not self._keeps_defaults:
            for default in described.defaults_among(
                field_texts, is_key=self._is_key, is_exact=self._is_exact
            ):
                field_texts.remove(default)
                self.defaulted.add(f"{class_name}.{default.partition('=')[0]}")
        return f"{class_name}({','.join(sorted(field_texts))})"

    def _field(self, owner: object, name: str, content: object) -> str:
        """Return the string for a field, which pydantic's serializer may have to cover."""
        uncovered_before = len(self.uncovered)
        frozendicts_before = self._frozendict_count
        left_out_before = 0 if self.left_out is None else len(self.left_out)
        text = self._text(content)
        has_frozendict = self._frozendict_count > frozendicts_before and not self._is_exact
        if len(self.uncovered) > uncovered_before or has_frozendict:
            origin = origin_of(class_of(owner))
            serialized = models.serialized_field(owner, name, origin)
            if serialized is not None:
                if serialized != models.serialized_field(owner, name, origin):
                    self.varying.append(f"{type(owner).__name__}.{name}")
                    return text
                del self.uncovered[uncovered_before:]
                if self.left_out is not None:
                    del self.left_out[left_out_before:]
                return serialized
        return text

    def _exception(self, error: Any, layout: Layout, described: _ClassWithFields) -> str:
        uncovered_before = len(self.uncovered)
        field_values: list[tuple[str, object]] = fields(error) or []
        if issubclass(layout.cls, BaseExceptionGroup):
            field_values = [("args", (error.message, list(error.exceptions)))]
        elif models.is_validation_error(layout.cls):
            field_values = [("errors", error.errors(include_url=False))]
        elif STORED_VALIDATION in vars(error):
            self.unloaded.append(declared_name(layout.cls))
        argument_ids = set(map(id, error.args))
        for name, content in take_apart(error).attributes.items():
            if name not in layout.fields and id(content) not in argument_ids:
                field_values.append((name, content))
        is_key = self._is_key
        self._is_key = True  # format 7 has hashed an exception without its `frozendict`s
        try:
            text = self._with_fields(error, field_values, described)
        finally:
            self._is_key = is_key
        # Do not report an exception's unsupported parts. They are omitted when it is stored, so a
        # replay could not compare them anyway.
        del self.uncovered[uncovered_before:]
        return text

    def _code(self, value: Any) -> str:
        """Return the canonical string for a class, function or method, based on its name."""
        cls = class_of(value)
        if issubclass(cls, type):
            self.has_methods = self.has_methods or is_method_message(value)
            return self._name(value)
        if cls is GenericAlias:
            return f"{self._text(value.__origin__)}[{self._text(value.__args__)}]"
        if cls is partial:
            return f"partial({self._text([value.func, value.args, value.keywords])})"
        if cls is MethodType or cls is BuiltinMethodType:
            owner = value.__self__
            is_function = owner is None or issubclass(class_of(owner), ModuleType)
            prefix = "" if is_function else f"{self._text(owner)}."
            return f"{prefix}{value.__name__}()"
        # Treat wrapper objects, such as the result of `functools.cache`, as the function that they
        # wrap.
        is_wrapper = callable(value) and "__wrapped__" in getattr(value, "__dict__", ())
        if not (is_wrapper or inspect.isroutine(value)):
            return self._opaque(value)
        if value.__name__ == "<lambda>":
            self.uncovered.append("a lambda")
            self._leave_out(value)
        elif getattr(value, "__closure__", None) and "<locals>" in value.__qualname__:
            self.uncovered.append(f"the closure {value.__name__}")
            self._leave_out(value)
        return f"{value.__name__}()"


@lru_cache(maxsize=1024)
def _describer_of(vocabulary: Vocabulary, cls: Any) -> Describe:
    """Return the function that builds the strings of the instances of *cls*."""
    if cls in _DESCRIBERS:
        return _DESCRIBERS[cls]
    form = form_of(cls)
    if form is not None:
        return lambda digester, value: digester._simplified(value, form)
    conversion = vocabulary.conversion_of(cls)
    if conversion is not None:
        return partial(Digester._registered, conversion=conversion)
    if cls is Topic:
        return lambda _digester, topic: f"topic({topic.name!a})"
    if issubclass(cls, Enum):
        name = vocabulary.classes.short_name(cls)
        if any("_missing_" in vars(base) for base in cls.__mro__ if base not in {Enum, Flag}):
            return partial(Digester._member_of_open_enum, class_name=name)
        return lambda _digester, member: f"{name}.{member_name(member)}"
    layout = layout_of(cls)
    is_exception = layout is not None and issubclass(cls, BaseException)
    if layout is not None and layout.base is not None and not is_exception:
        return partial(Digester._subclass_of_builtin, layout=layout, base=layout.base)
    if names_of(cls) is None:
        return Digester._without_fields
    described = _ClassWithFields(vocabulary, cls)
    if layout is not None and is_exception:
        return partial(Digester._exception, layout=layout, described=described)
    return lambda digester, value: digester._with_fields(value, fields(value) or [], described)


_DESCRIBERS: Final[dict[type[Any], Describe]] = {
    **dict.fromkeys([list, tuple], Digester._sequence),
    **dict.fromkeys([dict, Counter, defaultdict], Digester._mapping),
    **dict.fromkeys([set, frozenset], Digester._set),
    **dict.fromkeys([datetime, time], Digester._clock),
    **({} if FROZENDICT is None else {FROZENDICT: Digester._frozendict}),
    **({} if SENTINEL is None else {SENTINEL: lambda self, value: self._sentinel(value.__name__)}),
    Omitted: Digester._placeholder,
}


@final
class _ClassWithFields:
    """What the strings of all instances of a class have in common."""

    def __init__(self, vocabulary: Vocabulary, cls: Any) -> None:
        self.cls = cls
        self.short_name = vocabulary.classes.short_name(cls)
        self.is_method = is_method_message(cls)
        self.has_serializer = hasattr(cls, "__pydantic_serializer__")
        self._vocabulary = vocabulary
        self._original = original_of(cls)

    @cached_property
    def _default_texts(self) -> frozenset[str]:
        return _default_texts(self._vocabulary, self.cls)

    @cached_property
    def _default_texts_in_keys(self) -> frozenset[str]:
        return _default_texts(self._vocabulary, self.cls, is_key=True)

    @cached_property
    def _exact_default_texts(self) -> frozenset[str]:
        return _default_texts(self._vocabulary, self.cls, is_exact=True)

    def defaults_among(self, field_texts: set[str], *, is_key: bool, is_exact: bool) -> set[str]:
        """Return those `name=value` strings whose value is the field's default."""
        if self._original is None:
            if is_exact:
                return field_texts & self._exact_default_texts
            return field_texts & (self._default_texts_in_keys if is_key else self._default_texts)
        # A substitute does not know the defaults, but only which fields were stored as defaults.
        defaulted = self._original.defaulted
        return {text for text in field_texts if text.partition("=")[0] in defaulted}


def _default_texts(
    vocabulary: Vocabulary, cls: Any, *, is_key: bool = False, is_exact: bool = False
) -> frozenset[str]:
    """Return `name=default` strings for the fields of *cls* that have a constant default.

    Comparing these strings avoids calling the user's `__eq__`.
    """
    if declared_fields(cls) is None:
        return frozenset()
    defaults = constant_defaults(cls).items()
    new_digester = partial(Digester, vocabulary, is_key=is_key, is_exact=is_exact)
    texts = {name: new_digester().text(default) for name, default in defaults}
    return frozenset(_named_texts(vocabulary.classes.renames, cls, texts))


def _named_texts(renames: Renames, cls: Any, texts: dict[str, str]) -> set[str]:
    """Return a `name=text` string for each field, with the name that it had before any rename."""
    if not renames.fields:
        return {f"{name}={text}" for name, text in texts.items()}
    return {f"{renames.first_name(cls, name)}={text}" for name, text in texts.items()}


def hashed(text: str) -> str:
    """Hash *text* to 16 hexadecimal digits."""
    return blake2b(text.encode(errors="replace"), digest_size=8).hexdigest()


class StrictDigest(NamedTuple):
    """Three hashes that let us compare values even if field defaults have changed.

    They are stored joined by colons. If no field has its default value, only the first is stored.
    """

    without_defaults: str
    with_defaults: str
    defaulted_names: str

    @staticmethod
    def parse(text: str) -> StrictDigest:
        """Parse the stored, colon-separated form."""
        first, _, rest = text.partition(":")
        second, _, third = rest.partition(":")
        return StrictDigest(first, second or first, third)


def is_same_digest(stored: str, current: str) -> bool:
    """Return whether two results of `digest` or `strict_digest` describe the same value.

    The digests can differ for the same value if its class has changed, such as a field's default.
    """
    if stored == current:
        return True
    stored, _, old_owners = stored.partition("+")
    current, _, new_owners = current.partition("+")
    if stored == current:
        return not (old_owners and new_owners)
    old = StrictDigest.parse(stored)
    new = StrictDigest.parse(current)
    # If the hashes over all fields match, the values are equal. The digests differ only because a
    # field's default has changed.
    if old.with_defaults == new.with_defaults:
        return True
    has_other_fields = old.defaulted_names != new.defaulted_names
    return has_other_fields and old.without_defaults == new.without_defaults
