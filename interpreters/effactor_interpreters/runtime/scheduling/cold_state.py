"""`ColdState`: what few actors need, such as children, a stash, restarts.

It is made when it is first needed, so that the cells of most actors stay small.
"""

# To pyright, `field(default_factory=dict)` is of an unknown type.
# pyright: reportUnknownVariableType=false

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable
    from concurrent.futures import Future

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.actors.configured import Configuration
    from effactor_interpreters.runtime.dispatch.driver import Driver
    from effactor_interpreters.runtime.lifecycle.death_watch import Watches
    from effactor_interpreters.runtime.lifecycle.restart_limits import Restarts
    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope
    from effactor_interpreters.runtime.messages.replies import Wait
    from effactor_interpreters.runtime.world import Timer


@dataclass(eq=False, repr=False, slots=True)
class ColdState:
    """The rarely needed part of a cell."""

    children: dict[str, Cell] = field(default_factory=dict)  # living ones, in order of start
    joiners: list[Any] = field(default_factory=list)  # replies to settle when it has stopped
    factory: Callable[[], Any] | None = None  # makes instances, if not the actor's class
    starting: bool = False  # whether `on_started` has yet to run
    spawned: int = 0  # how many children without a name there have been
    ended: str = ""  # why it stops, from the request until its mailbox is closed
    ephemeral: bool = False  # whether it is an ephemeral child, which is never restarted
    cancelled: int = 0  # how often the handler was cancelled in its first step
    guarded: bool = False  # whether it asked about cancellations in its first step
    killed: str | None = None  # why the running handler was cancelled for good
    # Whether the last hooks of an instance run, such as `on_stopped`: only the deadline of a
    # shutdown interrupts these.
    in_last_hooks: bool = False
    stashed: list[Any] = field(default_factory=list)  # mailbox items, in the order they came
    envelope: MessageEnvelope | None = None  # the one whose message is being handled
    thread: Future[Any] | None = None  # the work in a thread that its handler waits for
    grace_timer: Timer | None = None  # ends a cancelled handler that goes on all the same
    configuration: Configuration | None = None  # what the actor has beyond the default
    recovery_made: Recovery | None = None  # None before the first failure
    watches: Watches | None = None  # whom it watches, and who watches it
    # In a simulation, the event since which it takes messages again, because a shutdown has ended
    # its work; else 0.
    refuses_before: int = 0
    withdrawn: int = 0  # how many asks may wait in vain: their senders have left

    @property
    def end_matters(self) -> bool:
        """Whether the end of an idle actor takes more than leaving the system."""
        return bool(
            self.children
            or self.joiners
            or self.stashed
            or self.starting
            or self.ended
            or self.watches is not None
            or self.configuration is not None
            or self.recovery_made is not None
        )

    def hand_over(self, driver: Driver) -> None:
        """Tell the driver what happened in the handler's first step, when it had none."""
        driver.must_cancel = driver.must_cancel or self.cancelled > 0
        driver.cancellations = self.cancelled
        driver.guarded = self.guarded
        self.turn_is_over()

    def turn_is_over(self) -> None:
        """Forget what happened in the first step of a handler that has ended."""
        self.cancelled = 0
        self.guarded = False
        if self.grace_timer is not None:
            self.end_grace()

    def end_grace(self) -> None:
        """Learn that a cancelled handler has ended."""
        if self.grace_timer is not None:
            self.grace_timer.cancel()
            self.grace_timer = None

    @property
    def recovery(self) -> Recovery:
        """What supervision needs to know of the actor; made when first asked for."""
        if self.recovery_made is None:
            self.recovery_made = Recovery()
        return self.recovery_made


def instance_of(cell: Cell) -> int:
    """Return how many instances an actor has had before the present one."""
    cold_state = cell.cold_state_made
    recovery = None if cold_state is None else cold_state.recovery_made
    return 0 if recovery is None else recovery.instance


@dataclass(eq=False, repr=False, slots=True)
class Recovery:
    """The part of a cell that is about failures."""

    instance: int = 0  # how many instances the actor has had before the present one
    over: bool = False  # whether the present instance has run `on_stopped`, or must not
    backoff: Wait | None = None  # what the actor waits with before its restart
    failed_starts: int = 0  # how many restarts in a row have failed
    leaving: bool = False  # whether a graceful stop is under way: then no restart is delayed
    own: Restarts | None = None  # the restarts that count for this actor alone
    of_children: Restarts | None = None  # those of its children that count together
