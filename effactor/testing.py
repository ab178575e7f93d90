"""Test workflows and services with crashes, races, cancellations and generated data.

`worlds()` draws simulated worlds, so that a test explores data and schedules together::

    @given(orders=st.lists(order), world=worlds())
    def test_books_balance(orders, world):
        assert world.run(books(orders)) == 0

`worlds`, `World` and `check_laws` need the extra `testing`, which installs Hypothesis. The other
names need neither Hypothesis nor pytest.
"""

from typing import TYPE_CHECKING

from effactor._internal.lazy import Extra, public_names

if TYPE_CHECKING:
    from effactor_interpreters.simulation.stepping.cancel_anywhere import cancel_anywhere
    from effactor_interpreters.testing.crash_sweep.sweep import crash_sweep
    from effactor_interpreters.testing.hypothesis_worlds import World, worlds
    from effactor_interpreters.testing.laws import check_laws
    from effactor_interpreters.testing.races.comparing.exploring import explore_races

__all__ = ["World", "cancel_anywhere", "check_laws", "crash_sweep", "explore_races", "worlds"]

# Maps each name to its module, which is imported on first use to keep this import fast.
_LAZY_NAMES = {
    "World": "effactor_interpreters.testing.hypothesis_worlds",
    "cancel_anywhere": "effactor_interpreters.simulation.stepping.cancel_anywhere",
    "check_laws": "effactor_interpreters.testing.laws",
    "crash_sweep": "effactor_interpreters.testing.crash_sweep.sweep",
    "explore_races": "effactor_interpreters.testing.races.comparing.exploring",
    "worlds": "effactor_interpreters.testing.hypothesis_worlds",
}
_HYPOTHESIS = Extra(package="hypothesis", library="Hypothesis", name="testing")
_NEEDS = dict.fromkeys(("World", "check_laws", "worlds"), _HYPOTHESIS)

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _LAZY_NAMES, needs=_NEEDS)
