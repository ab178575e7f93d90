"""Keeps the values of Ray's `runtime_env`, which often are API keys, out of errors."""

import re
from collections.abc import Generator, Iterator, Mapping
from typing import cast

from effactor._internal.context_managers import contextmanager


@contextmanager
def hiding_values_of(runtime_env: object) -> Generator[None]:
    """Replace an error of the block that quotes a value of *runtime_env*, as Ray's checks do."""
    try:
        yield
    except Exception as error:
        text = str(error)
        # A value may be a part of another one, so the longer one goes first.
        for value in sorted(filter(None, _texts_in(runtime_env)), key=len, reverse=True):
            text = re.sub(rf"(?<!\w){re.escape(value)}(?!\w)", "<hidden>", text)
        if text == str(error):
            raise
        kind = TypeError if isinstance(error, TypeError) else ValueError
        raise kind(f"RayHosts: {text}") from None


def _texts_in(value: object) -> Iterator[str]:
    """Yield the ways in which an error may quote each value in a nest of mappings and lists."""
    if isinstance(value, Mapping):
        value = list(cast("Mapping[object, object]", value).values())
    if isinstance(value, list | tuple):
        for item in cast("list[object]", value):
            yield from _texts_in(item)
    elif value is not None:
        yield repr(value)
        yield str(value)
