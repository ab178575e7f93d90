"""Simulated worlds for Hypothesis.

`worlds()` draws simulated worlds, so that a test explores data and schedules together::

    @given(orders=st.lists(order), world=worlds())
    def test_books_balance(orders, world):
        assert world.run(books(orders)) == 0

It requires Hypothesis: `pip install effactor[testing]`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor._lazy import public_names

try:
    import hypothesis as _hypothesis
except ImportError as _error:
    raise ImportError(
        "effactor.testing requires Hypothesis, which is not installed: "
        "pip install effactor[testing]",
        name=_error.name,
    ) from _error

if TYPE_CHECKING:
    from effactor_interpreters.testing.worlds import World, worlds

__all__ = ["World", "worlds"]

if not TYPE_CHECKING:
    _HOMES = dict.fromkeys(__all__, "effactor_interpreters.testing.worlds")
    __getattr__, __dir__ = public_names(__name__, _HOMES)

del _hypothesis
