"""What is true of every error that effactor raises."""

import inspect
import pickle
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, get_type_hints

import pytest

import effactor
from effactor import errors, flow
from effactor._internal.canonical import canonical
from effactor._internal.module_names import module_of
from effactor.errors import ActorNotFound, AskTimeout, Deadlock, NameTaken, Timeout

ERRORS: list[Any] = [
    cls
    for cls in (*(getattr(errors, name) for name in errors.__all__), *vars(flow).values())
    if isinstance(cls, type) and issubclass(cls, errors.EffactorError) and "__init__" in vars(cls)
]


@dataclass(frozen=True)
class Pay:
    image: bytes
    card: str = field(default="4000", repr=False)


class Unspeakable:
    def __repr__(self) -> str:
        raise RuntimeError


def made_with(cls: Any, value: Any) -> Any:
    """Make an error that holds *value* wherever it takes a value of the user's."""
    by_annotation: dict[object, object] = {
        object: value,
        BaseException: ValueError(value),
        tuple[errors.BranchesFailed.__parameters__[0], ...]: (value,) * 1_000,
        str: "/a",
        bytes: b"a",
        int: 1,
        float: 1.5,
        float | None: None,
        int | None: None,
        bool: True,
        tuple[str, ...]: ("/b", "/c"),
        tuple[type[Any], ...]: (int,),
        Mapping[str, tuple[str, ...]]: {f"/{n}": ("/b",) for n in range(1_000)},
    }
    _self, *parameters = inspect.signature(cls.__init__).parameters.values()
    positional = [
        parameter for parameter in parameters if parameter.kind is not parameter.KEYWORD_ONLY
    ]
    types = get_type_hints(cls.__init__)
    return cls(*(by_annotation[types[parameter.name]] for parameter in positional))


@pytest.mark.parametrize("cls", ERRORS)
@pytest.mark.parametrize(
    "value", [Pay(bytes(1_000_000)), Unspeakable(), [Pay(b"")] * 1_000_000], ids=type
)
def test_its_texts_are_short_and_hold_no_secret(cls: Any, value: object) -> None:
    error = made_with(cls, value)
    for text in (str(error), repr(error)):
        assert len(text) < 5_000
        assert "4000" not in text


@pytest.mark.parametrize("cls", ERRORS)
def test_a_pickled_one_has_its_facts_whole(cls: Any) -> None:
    error = made_with(cls, Pay(bytes(1_000)))
    again: Any = pickle.loads(pickle.dumps(error))
    assert type(again) is cls
    assert canonical(again.args) == canonical(error.args)
    assert canonical(again.__dict__) == canonical(error.__dict__)


@pytest.mark.parametrize("cls", ERRORS)
def test_its_repr_does_not_end_in_flags(cls: Any) -> None:
    assert not repr(made_with(cls, "it")).endswith(("True)", "False)", "None)"))


def test_a_repr_leaves_out_only_the_defaults_at_its_end() -> None:
    assert repr(errors.RunStuck("a", "why")) == "RunStuck('a', 'why')"
    assert repr(errors.RunStuck("a", "why", "", "x")) == "RunStuck('a', 'why', <str>, <str>)"
    assert repr(errors.Failed(None)) == "Failed(None)"
    assert repr(Deadlock(("/a waits",), full=True)) == "Deadlock(('/a waits',))"


def test_a_pickled_deadlock_keeps_its_advice() -> None:
    deadlock = Deadlock(("/a waits",), full=True)
    assert str(pickle.loads(pickle.dumps(deadlock))) == str(deadlock)


@pytest.mark.parametrize("name", errors.__all__)
def test_it_is_stored_under_its_public_name_wherever_it_is_defined(name: str) -> None:
    module = "effactor" if name in effactor.__all__ else "effactor.errors"
    assert module_of(getattr(errors, name)) == module


def test_a_deadlock_of_many_names_the_first_few() -> None:
    text = str(Deadlock(tuple(f"/{n} waits for /{n + 1} (Ping)" for n in range(1_000))))
    assert text.startswith("/0 waits for /1 (Ping), /1 waits")
    assert "and 990 more; circular wait: replace one ask" in text


@pytest.mark.parametrize(
    ("error", "kind"),
    [
        (AskTimeout("/a", "m", 1), TimeoutError),
        (Timeout(1, "p"), TimeoutError),
        (NameTaken("/a"), ValueError),
        (ActorNotFound("/a"), LookupError),
    ],
    ids=lambda value: type(value).__name__,
)
def test_an_error_is_what_python_calls_it_too(error: Any, kind: type[Exception]) -> None:
    caught: list[Any] = []
    try:
        raise ExceptionGroup("a task group", [error])
    except* kind as group:
        caught += group.exceptions
    assert caught == [error]
    if isinstance(error, OSError):
        assert error.errno is None
        assert error.strerror is None
        assert error.filename is None
