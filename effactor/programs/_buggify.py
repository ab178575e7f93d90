"""`buggify`: rare but valid behavior in simulations. It follows the BUGGIFY of FoundationDB."""

from collections.abc import Callable
from contextvars import ContextVar

from effactor._internal.quoting import quoted

buggify_decider: ContextVar[Callable[[str], bool] | None] = ContextVar("buggify", default=None)
"""The function that `buggify(site)` calls to get its result. Only the simulator sets it."""


def buggify(site: str) -> bool:
    """Return whether the simulator wants rare but valid behavior at this site.

    Call it in handlers and programs to test rare cases, such as an empty cache or a batch of one
    item. It returns False, except in simulations with `Faults(buggify=...)`.

    Args:
        site: A fixed name for the site, such as `"the cache is cold"`.

    Returns:
        True for the rare behavior.

    Raises:
        TypeError: If *site* is not a string, or empty.
    """
    if not isinstance(site, str) or not site:  # pyright: ignore[reportUnnecessaryIsInstance]
        raise TypeError(f"buggify: site must be a non-empty string, got {quoted(site)}")
    decide = buggify_decider.get()
    return decide is not None and decide(site)
