"""Coordination: values that programs share and wait for.

Programs that run at the same time use a queue::

    from effactor.coordination import Queue
    from effactor.interpreters import simulate

    orders = Queue[str](10)
    assert simulate(orders.put("tea").then(orders.get())).value == "tea"

* `Queue`: items from producers to consumers
* `Semaphore`: limits how many programs do something at the same time
* `Deferred`: a result that one program sets and others wait for
* `Limit`: limits concurrency or a rate by name, also among durable runs

The first three are handles, compared by identity. The interpreter keeps their contents, so they are
empty in every new system, simulation and dry run.
"""

# The modules of this package. The code that makes programs wait is in `fibers/coordination.py`.
#
# * `_queue`, `_semaphore`, `_deferred`: each handle, its operations, and who is served first
# * `_handle`: their base class
# * `_limit`: `Limit` and the checks of its arguments. It is enforced in `fibers/limits.py`, and
#   among durable runs in `durable/performing/permits.py`.

from effactor.coordination._deferred import Deferred
from effactor.coordination._limit import Limit
from effactor.coordination._queue import Queue
from effactor.coordination._semaphore import Semaphore

__all__ = ["Deferred", "Limit", "Queue", "Semaphore"]
