"""What queues, deferreds and semaphores contain, and the fibers that wait in line at them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.coordination._handle import Handle
    from effactor.coordination._wait_queue import WaitQueue
    from effactor_interpreters.fibers.fiber import Fiber


class Contents:
    """What is in the queues, deferreds and semaphores of one system, or of one dry run.

    The owner of a fiber has one as `coordination`. It removes a handle that has no
    references any more.
    """

    __slots__ = ("_known",)

    def __init__(self) -> None:
        self._known: WeakKeyDictionary[Handle, Any] | None = None

    @property
    def _rules(self) -> WeakKeyDictionary[Handle, Any]:
        # Made when it is needed: many a simulated system lives for a few steps only.
        if self._known is None:
            self._known = WeakKeyDictionary()
        return self._known

    def __len__(self) -> int:
        """Count the handles that are known."""
        return len(self._rules)

    def of(self, handle: Handle) -> Any:
        """Return the rules and contents of a handle; they are empty when it is met first."""
        rules = self._rules.get(handle)
        if rules is None:
            rules = self._rules[handle] = handle.empty_contents()
        return rules

    def forget_waiters_of(self, owner: object) -> None:
        """Take the fibers of an owner that crashed out of all waiting lines.

        What they hold, such as permits, stays held: a crash runs no finaliser.
        """
        for rules in list(self._rules.values()):
            for line in rules.lines():
                for waiter in [waiter for waiter in line if waiter.fiber.owner is owner]:
                    line.leave(waiter)
            settle(rules)


def settle(rules: Any) -> None:
    """Serve everybody whom the last change lets go on."""
    for waiter, given in rules.settle():
        waiter.serve(given)


class Waiting:
    """A fiber that waits in line."""

    __slots__ = ("_describe", "_line", "fiber", "operation", "rules", "serve")

    def __init__(
        self,
        fiber: Fiber,
        operation: Any,
        rules: Any,
        describe: Callable[[], str],
        serve: Callable[[Any], None],
    ) -> None:
        self.fiber: Fiber = fiber
        self.operation: Any = operation
        self.rules: Any = rules  # the contents and rules of what it waits at
        self._describe = describe
        self.serve: Callable[[Any], None] = serve  # lets the fiber go on with what it was given

    def begin(self, line: WaitQueue[Any, Any], wanted: Any = None) -> Any:
        """Join a line with what it asks for, and suspend the fiber."""
        self._line = line
        line.append(self, wanted)
        return self.fiber.wait(self)

    def withdraw(self) -> bool:
        """Leave the line; those behind may be served now."""
        self._line.leave(self)
        settle(self.rules)
        return True

    def describe(self) -> str:
        """Say what is waited for."""
        return self._describe()
