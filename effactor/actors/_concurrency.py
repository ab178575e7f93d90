"""How many handlers of one actor may run at the same time: `reentrant` and `concurrency`."""

from __future__ import annotations

import math
from typing import Any

from effactor._arguments import count
from effactor._quoting import quoted


def overlap(where: str, reentrant: Any, concurrency: Any) -> float | None:
    """Check the options `reentrant` and `concurrency`.

    Args:
        reentrant: Whether any number may overlap; None if nothing was said.
        concurrency: How many may; None if nothing was said.

    Returns:
        How many: `math.inf` for any number, None if nothing was said.
    """
    if reentrant is not None and not isinstance(reentrant, bool):
        raise TypeError(f"{where}: reentrant must be True or False, got {quoted(reentrant)}")
    if concurrency is None:
        if reentrant is None:
            return None
        return math.inf if reentrant else 1
    most = count(where, "concurrency", concurrency)
    if reentrant:
        raise ValueError(
            f"{where}: reentrant=True sets no limit, which contradicts "
            f"concurrency={quoted(concurrency)}; leave one of them out"
        )
    if reentrant is False and most != 1:
        raise ValueError(
            f"{where}: reentrant=False allows one handler at a time, which contradicts "
            f"concurrency={quoted(concurrency)}; leave one of them out"
        )
    return most
