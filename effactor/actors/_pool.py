"""`pool`: several workers with one shared mailbox."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Generic, final, override

from effactor._internal.arguments import count
from effactor._internal.quoting import quoted
from effactor._internal.typevars import M
from effactor.actors._actor import Actor
from effactor.actors._checks import check_spawn
from effactor.actors._supervision import (
    OneForOneStrategy,
    StopMode,
    StopPolicy,
    SupervisorStrategy,
    require_strategy,
)


class PoolFront(Actor[Any]):
    """The parent actor of a pool's workers. It owns the pool's path, but handles no messages.

    Attributes:
        strategy: How the workers are supervised.
    """

    def __init__(self, strategy: SupervisorStrategy | None) -> None:
        self.strategy: SupervisorStrategy = OneForOneStrategy() if strategy is None else strategy

    @override
    def stop_policy(self) -> StopPolicy:
        """Return `NEVER`. The runtime applies the workers' stop policy to the pool instead."""
        return StopMode.NEVER

    @override
    def on_receive(self, message: Any) -> Any:
        """Never called, because the runtime delivers each message directly to a worker."""
        raise NotImplementedError

    @override
    def supervisor_strategy(self) -> SupervisorStrategy:
        return self.strategy


@final
@dataclass(frozen=True, slots=True)
class Pool(Generic[M]):  # noqa: UP046
    """The description of a pool: `pool` creates it, `spawn` starts it.

    Attributes:
        worker: The class or factory of the workers.
        size: The number of workers.
        strategy: The supervision strategy for the workers. None restarts failed workers without a
            limit.
    """

    worker: Callable[[], Actor[M]]
    size: int
    strategy: SupervisorStrategy | None = None

    def __call__(self) -> Actor[M]:
        """Create the actor at the pool's path. The runtime creates the workers."""
        return PoolFront(self.strategy)

    @override
    def __repr__(self) -> str:
        # The generated repr would show the arguments of a `partial`.
        return f"Pool(worker={quoted(self.worker)}, size={self.size}, strategy={self.strategy!r})"


def pool[M](
    worker: Callable[[], Actor[M]], size: int, *, strategy: SupervisorStrategy | None = None
) -> Pool[M]:
    """Create several workers with one mailbox: `await system.spawn(pool(Worker, 3), "pool")`.

    An idle worker takes the next message. While all workers are busy, messages wait in the pool's
    mailbox. If a worker's handler raises, the sender gets the exception, this worker restarts, and
    the other workers continue. The workers are the pool's children, `/pool/1` and so on. A worker
    that stops is not replaced. When the last worker has stopped, the pool stops.

    The priorities and the stop policy of the workers' class apply to the whole pool:
    `StopMode.ONE_TIME` stops the pool after its first message, and `AfterIdle` when all workers
    were idle for this time. The options of `spawn` (mailbox, middleware, dispatcher) apply to the
    whole pool, too. A worker handles one message at a time, so a class with `reentrant` or
    `concurrency` cannot be a worker. If the pool's own supervisor restarts the pool, all workers
    are replaced.

    Args:
        worker: The workers' class, or a function without arguments that returns a worker.
        size: The number of workers.
        strategy: The supervision strategy for the workers. None restarts failed workers without a
            limit.

    Returns:
        A value for `spawn`; it can be used several times.

    Raises:
        ValueError: If *size* is below 1.
    """
    check_spawn("pool", worker, None, "worker")
    count("pool", "size", size)
    if strategy is not None:
        require_strategy("pool: strategy", strategy)
    return Pool(worker, size, strategy)
