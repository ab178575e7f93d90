"""Coordination: values that programs share and wait for.

Programs that run at the same time use a queue::

    from effactor.coordination import Queue
    from effactor.interpreters import simulate

    orders = Queue[str](10)
    assert simulate(orders.put("tea").then(orders.get())).value == "tea"

* `Queue`: items from producers to consumers
* `Semaphore`: limits how many programs do something at the same time
* `Deferred`: a result that one program sets and others wait for

They are handles, compared by identity. The interpreter keeps their contents, so they are empty in
every new system, simulation and dry run.

Belongs here: these values, their operations, and their rules in `*_rules`.
Does not belong here: how a program waits (see `effactor_interpreters.runtime.engine.concurrency`);
`race`, `gather` and the like (see `effactor.programs.concurrency`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor.public_names import public_names

if TYPE_CHECKING:
    from effactor.coordination.deferred import Deferred
    from effactor.coordination.queue import Queue
    from effactor.coordination.semaphore import Semaphore

__all__ = ["Deferred", "Queue", "Semaphore"]

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, dict.fromkeys(__all__, "effactor"))
