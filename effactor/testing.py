"""Simulated worlds for Hypothesis, and the check of the laws of `returns`.

`worlds()` draws simulated worlds, so that a test explores data and schedules together::

    @given(orders=st.lists(order), world=worlds())
    def test_books_balance(orders, world):
        assert world.run(books(orders)) == 0

It requires Hypothesis: `pip install 'effactor[testing]'`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor._internal.arguments import import_optional
from effactor._internal.lazy import public_names

import_optional("effactor.testing", "hypothesis", "Hypothesis", "testing")

if TYPE_CHECKING:
    from effactor_interpreters.testing.hypothesis_worlds import World, worlds
    from effactor_interpreters.testing.laws import check_laws

__all__ = ["World", "check_laws", "worlds"]

if not TYPE_CHECKING:
    _LAZY_NAMES = {
        "World": "effactor_interpreters.testing.hypothesis_worlds",
        "check_laws": "effactor_interpreters.testing.laws",
        "worlds": "effactor_interpreters.testing.hypothesis_worlds",
    }
    __getattr__, __dir__ = public_names(__name__, _LAZY_NAMES)
