"""Read signatures and annotations, even if they use a name that does not exist at run time.

Python evaluates annotations when they are first read. That raises `NameError` for a name that is
imported only under `TYPE_CHECKING`, or defined further down. Here such a name is a `ForwardRef`.
"""

import inspect
from annotationlib import Format, get_annotations
from functools import lru_cache, partial
from types import FunctionType
from typing import Any, Final

signature: Final = partial(inspect.signature, annotation_format=Format.FORWARDREF)


def annotations_of(owner: Any) -> dict[str, Any]:
    """Return the annotations of a function, or a class's own, without those of its bases."""
    return get_annotations(owner, format=Format.FORWARDREF)


@lru_cache(maxsize=1024)
def _signature_of_function(function: Any, *, is_method: bool) -> inspect.Signature:
    found = signature(function)
    parameters = list(found.parameters.values())
    # Drop the `self` parameter of a bound method. If the first parameter is `*args`, keep it.
    if is_method and parameters and parameters[0].kind is not inspect.Parameter.VAR_POSITIONAL:
        return found.replace(parameters=parameters[1:])
    return found


def cached_signature(function: Any) -> inspect.Signature:
    """A cached `inspect.signature`, which is slow.

    For a bound method we cache the underlying function, so that the cache does not keep `self`
    alive.
    """
    if inspect.ismethod(function):
        return _signature_of_function(function.__func__, is_method=True)
    if type(function) in {FunctionType, type}:
        return _signature_of_function(function, is_method=False)
    return signature(function)
