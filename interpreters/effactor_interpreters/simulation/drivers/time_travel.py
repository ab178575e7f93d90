"""Let a test see the date that freezegun or time-machine has set, or fail with the library's name.

* If either library is active around the simulation, each run begins at its date, and virtual time
  passes from there. The library cannot move that clock.
* Inside the simulation, freezegun replaces our patches as it would replace the real functions.
* time-machine cannot start there. It writes into the C functions of `time`, and would write into
  our replacements instead.

This uses private names of freezegun, which `install_freezegun` checks. We need this module as long
as the libraries patch the clocks in these ways:
https://github.com/spulec/freezegun/blob/1.5.5/freezegun/api.py
https://github.com/adamchainz/time-machine/blob/3.6.0/src/time_machine/__init__.py
"""

import datetime as dt
import time
from functools import partial
from types import ModuleType
from typing import Final, NoReturn

from effactor._internal.private_names import Defined, PrivateNames
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.guard import current_campaign, outside_simulation
from effactor_interpreters.simulation.world.actor_clocks import Clocks, current_clocks

_FREEZERS: Final = ("FrozenDateTimeFactory", "StepTickTimeFactory", "TickingDateTimeFactory")
_FREEZEGUN: Final = PrivateNames(
    "the simulator",
    "freezegun",
    Defined("freezegun.api", "_GLOBAL_MODULES_CACHE"),
    Defined("freezegun.api", "_real_time_object_ids"),
    Defined("freezegun.api", "freeze_factories"),
    Defined("freezegun.api:_freeze_time", "start"),
    *(Defined("freezegun.api", name) for name in _FREEZERS),
)

_REAL_FUNCTIONS: Final = tuple(vars(time).values())

_ADVICE: Final = (
    "it cannot move virtual time; start it once around explore or simulate, or in a fixture with "
    'scope="module", to set the date at which each run begins, and sleep to let time pass'
)


def install_time_machine(patches: Patches, time_machine: ModuleType) -> None:
    """Begin at time-machine's date if it is active, and refuse to travel inside a simulation."""
    # Our replacements are in place between the runs too, as when `reset` is called.
    patches.put(time_machine.travel, "start", partial(_raise, "time-machine"))
    if time_machine.escape_hatch.is_travelling():
        _begin_at_present_date()
        # Older releases call this class `Coordinates`.
        traveller = getattr(time_machine, "Traveller", None) or time_machine.Coordinates
        _refuse(patches, "time-machine", traveller, "move_to", "shift")
        _refuse(patches, "time-machine", time_machine.travel, "stop")


def install_freezegun(patches: Patches, api: ModuleType) -> None:
    """Begin at freezegun's date if it is active. Otherwise let it freeze `free_now` too."""
    _FREEZEGUN.check()
    if api.freeze_factories:
        _begin_at_present_date()
        _refuse(patches, "freezegun", api._freeze_time, "start", "stop")
        for name in _FREEZERS:
            _refuse(patches, "freezegun", getattr(api, name), "move_to", "tick")
        return
    # freezegun finds the clocks among the globals of modules by their ids, and caches the result.
    # If a run has imported it, it knows only our replacements, and otherwise only the real clocks.
    api._real_time_object_ids.update(map(id, _REAL_FUNCTIONS))
    known = {*api._real_time_object_ids, *map(id, vars(time).values())}
    patches.put(api, "_real_time_object_ids", known)
    patches.put(api, "_GLOBAL_MODULES_CACHE", {})
    virtual_now = Clocks.now

    def now(clocks: Clocks) -> dt.datetime:
        return dt.datetime.now(dt.UTC) if api.freeze_factories else virtual_now(clocks)

    patches.put(Clocks, "now", now)


def _begin_at_present_date() -> None:
    with outside_simulation():
        present = time.time_ns()
        is_ticking = time.time_ns() != present
    # Drop the fraction of a ticking clock, so that a replay begins at the same moment.
    current_campaign().begins_at = present - present % SECOND if is_ticking else present


def _refuse(patches: Patches, library: str, owner: type, *names: str) -> None:
    for name in names:
        patches.put_inside(current_clocks, owner, name, partial(_raise, library))


def _raise(library: str, *_args: object, **_kwargs: object) -> NoReturn:
    raise escape(library, _ADVICE)
