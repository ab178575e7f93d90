"""The table of the nodes that mean the same in every interpreter, such as `gather` and `fork`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor.programs._effects import Perform
from effactor_interpreters.fibers.coordination import COORDINATION
from effactor_interpreters.fibers.effects import perform_effect
from effactor_interpreters.fibers.forks import FORKS
from effactor_interpreters.fibers.parallel import PARALLEL
from effactor_interpreters.fibers.timeouts import TIMEOUTS

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.fibers.fiber import Fiber

ENGINE: dict[type[Any], Callable[[Any, Fiber], Any]] = {
    **PARALLEL,
    **TIMEOUTS,
    **FORKS,
    **COORDINATION,
    Perform: perform_effect,
}
"""Their functions, by node."""
