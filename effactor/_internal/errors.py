"""`EffactorError`, the base class of all errors that effactor raises.

Each package defines its own errors, and `effactor.errors` re-exports them all. Tracebacks and
pickles identify a class by its `__module__`, so we set that attribute to the error's public module.
The drawback is that `inspect.getsource` cannot find these classes, although it finds their methods.
"""

from collections.abc import Callable, Collection
from importlib import import_module
from itertools import islice
from typing import Final, override

from effactor._internal.quoting import outlined, quoted

_MAX_LISTED: Final = 10


# `effactor.errors` must be loaded whenever an error class exists. Otherwise cloudpickle would
# pickle the class by value, and no `except` clause would match the copy. This import is not
# circular, because `effactor.errors` loads its classes lazily.
# This requirement ends if `_lookup_module_and_qualname` starts to import missing modules:
# https://github.com/cloudpipe/cloudpickle/blob/v3.1.3/cloudpickle/cloudpickle.py
_DEFINING_MODULES: Final[dict[str, str]] = vars(import_module("effactor.errors"))["_LAZY_NAMES"]


def exported_by[C: type[BaseException]](module: str) -> Callable[[C], C]:
    """Return a class decorator that sets an error's `__module__` to the public *module*."""

    def rename(cls: C) -> C:
        cls.__module__ = module
        return cls

    return rename


@exported_by("effactor.errors")
class EffactorError(Exception):
    """Base class of the errors that effactor raises.

    The text of an error shows no text from arguments, messages, replies or states, only their
    classes and numbers. The attributes have the complete values, also after pickling.
    """

    # The attributes that hold a user's values, which the repr shows without their text.
    _user_values: tuple[str, ...] = ()

    @override
    def __init_subclass__(cls, **options: object) -> None:
        super().__init_subclass__(**options)
        if _DEFINING_MODULES.get(cls.__qualname__) == cls.__module__:
            cls.__module__ = "effactor.errors"

    @override
    def __repr__(self) -> str:
        arguments = list(self.args)
        # Omit trailing arguments that have their default values.
        for default in reversed(getattr(type(self).__init__, "__defaults__", None) or ()):
            if not arguments or arguments[-1] is not default:
                break
            arguments.pop()
        user_values = {id(getattr(self, name, None)) for name in self._user_values}
        texts = [outlined(each) if id(each) in user_values else quoted(each) for each in arguments]
        return f"{type(self).__name__}({', '.join(texts)})"


def join_truncated[T](
    values: Collection[T], separator: str, write: Callable[[T], str] = str
) -> str:
    """Format and join the first ten *values*, and summarize the rest as "and N more"."""
    words = [write(value) for value in islice(values, _MAX_LISTED)]
    if len(values) > _MAX_LISTED:
        words.append(f"and {len(values) - _MAX_LISTED} more")
    return separator.join(words)
