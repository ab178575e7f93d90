"""`DjangoSettings`: the settings with which a request was answered.

Requests are sent again after their test, when its `override_settings` has ended. With other
settings, a limit that the test has turned on would not be raced, and a lock would be missing.
"""

from __future__ import annotations

import sys
from collections.abc import Generator
from contextlib import contextmanager
from importlib import import_module
from typing import Any, Final

_MISSING: Final = object()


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
