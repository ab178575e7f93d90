"""Simulated worlds for Hypothesis.

`worlds()` draws simulated worlds, so that a test explores data and schedules together::

    @given(orders=st.lists(order), world=worlds())
    def test_books_balance(orders, world):
        assert world.run(books(orders)) == 0

It requires Hypothesis: `pip install 'effactor[testing]'`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor._arguments import imported
from effactor._lazy import public_names

imported("effactor.testing", "hypothesis", "Hypothesis", "testing")

if TYPE_CHECKING:
    from effactor_interpreters.testing.worlds import World, worlds

__all__ = ["World", "worlds"]

if not TYPE_CHECKING:
    _HOMES = dict.fromkeys(__all__, "effactor_interpreters.testing.worlds")
    __getattr__, __dir__ = public_names(__name__, _HOMES)
