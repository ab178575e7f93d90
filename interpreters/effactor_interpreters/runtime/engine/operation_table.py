"""The table of the nodes that mean the same in every interpreter, such as `gather` and `fork`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor.programs.effects.effect import Perform
from effactor_interpreters.runtime.engine.concurrency.coordination import COORDINATION
from effactor_interpreters.runtime.engine.concurrency.forks import FORKS
from effactor_interpreters.runtime.engine.concurrency.parallel import PARALLEL
from effactor_interpreters.runtime.engine.concurrency.stream_forks import STREAM_FORKS
from effactor_interpreters.runtime.engine.concurrency.timeouts import TIMEOUTS
from effactor_interpreters.runtime.engine.effects import perform_effect

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.engine.fibers.fiber import Fiber

ENGINE: dict[type[Any], Callable[[Any, Fiber], Any]] = {
    **PARALLEL,
    **TIMEOUTS,
    **FORKS,
    **COORDINATION,
    **STREAM_FORKS,
    Perform: perform_effect,
}
"""Their functions, by node."""
