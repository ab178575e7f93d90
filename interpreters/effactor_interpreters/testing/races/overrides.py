"""`Overrides`: the mocks and the settings of Django with which a request was answered.

Requests are sent again after their test, when its `mock.patch` and `override_settings` have ended.
Without them, a limit that the test has turned on would not be raced, and a lock would be missing.
What a test changes and undoes in another way is not restored; a fixture outlives the races.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Generator
from contextlib import ExitStack, contextmanager
from importlib import import_module
from typing import Any, Final, NamedTuple
from unittest import mock

from effactor_interpreters.simulation.internals.patches import Patches

_MISSING: Final = object()


class Mocked(NamedTuple):
    """What a `mock.patch` has put in place."""

    target: object
    attribute: str
    value: object

    def is_same(self, other: Mocked) -> bool:
        """Compare without `==`, which a mock may define."""
        is_same_place = self.target is other.target and self.attribute == other.attribute
        return is_same_place and self.value is other.value


@contextmanager
def watching_mocks() -> Generator[Callable[[], list[Mocked]]]:
    """Yield a function that lists the mocks which have begun in the block, and not yet ended."""
    patcher_class: Any = vars(mock)["_patch"]
    real_enter = patcher_class.__enter__
    begun: dict[Any, Mocked] = {}

    def enter(patcher: Any) -> object:
        result = real_enter(patcher)
        target = patcher.target
        # `getattr` would unwrap a `staticmethod`, but a proxy has its attributes in no `__dict__`.
        value = getattr(target, "__dict__", {}).get(patcher.attribute, _MISSING)
        if value is _MISSING:
            value = getattr(target, patcher.attribute)
        begun[patcher] = Mocked(target, patcher.attribute, value)
        return result

    def list_active() -> list[Mocked]:
        # A patcher deletes its `target` when it ends.
        return [mocked for patcher, mocked in list(begun.items()) if hasattr(patcher, "target")]

    patches = Patches()
    patches.put(patcher_class, "__enter__", enter)
    try:
        yield list_active
    finally:
        patches.undo()


class DjangoSettings:
    """Those that hold now. Without Django, there are none."""

    def __init__(self) -> None:
        self._conf: Any = sys.modules.get("django.conf")
        self._holder: Any = None
        if self._conf is not None and self._conf.settings.configured:
            # Each override puts a new holder in front of this one, and leaves it unchanged.
            self._holder = self._conf.settings._wrapped  # noqa: SLF001 - nothing public lists them

    def _overridden(self) -> set[str]:
        """List only these: reading a deprecated setting gives a warning."""
        names: set[str] = set()
        holder = self._holder
        while hasattr(holder, "default_settings"):  # the module of settings is last, and has none
            names.update(filter(str.isupper, holder.__dict__))
            holder = holder.default_settings
        return names

    def _value(self, name: str) -> object:
        return getattr(self._holder, name, _MISSING)

    def differences(self, other: DjangoSettings) -> list[str]:
        """List the names of the settings that have another value in *other*."""
        names = self._overridden() | other._overridden()
        return sorted(name for name in names if self._value(name) != other._value(name))

    @contextmanager
    def applied(self) -> Generator[None]:
        """Let them hold again during the block, with the signals that clear Django's caches."""
        values = {name: self._value(name) for name in self.differences(DjangoSettings())}
        if self._holder is None or not values:
            yield
            return
        missing = [name for name, value in values.items() if value is _MISSING]
        # The signal for a missing setting has the value None, as at the end of an override.
        with import_module("django.test").override_settings(**values | dict.fromkeys(missing)):
            for name in missing:
                delattr(self._conf.settings, name)
            yield


class Overrides(NamedTuple):
    """Those of one moment of a test."""

    mocks: list[Mocked]
    settings: DjangoSettings

    def differences(self, other: Overrides) -> list[str]:
        """List the names of the mocked attributes and the settings that differ in *other*."""
        names = self.settings.differences(other.settings)
        for ours, theirs in ((self.mocks, other.mocks), (other.mocks, self.mocks)):
            names += [each.attribute for each in ours if not any(map(each.is_same, theirs))]
        return sorted(set(names))

    @contextmanager
    def applied(self) -> Generator[None]:
        """Let them hold again during the block."""
        with self.settings.applied(), ExitStack() as mocks:
            for target, attribute, value in self.mocks:
                mocks.enter_context(mock.patch.object(target, attribute, value, create=True))
            yield
