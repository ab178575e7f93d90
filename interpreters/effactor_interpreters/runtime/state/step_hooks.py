"""`StepHooks`: lets a web framework clean up after steps, and limit the threads that run them.

A framework releases its resources, such as database connections, at the end of each request. A step
runs outside of any request, so the framework needs another moment for that. The runtime knows no
framework: it gets the hooks from `World.step_hooks`.
"""

from contextlib import AbstractContextManager, nullcontext


class StepHooks:
    """The default hooks, for a process without a web framework.

    The integration for a web framework overrides them.
    """

    default_threads: int = 200
    """The default size of the `free_thread` pool.

    These threads mostly wait for the network, so the size does not depend on the number of cores.
    """

    def after_thread_call(self) -> None:
        """Clean up after a `free_thread` function. This is called in that function's thread."""

    def around_call_on_loop(self) -> AbstractContextManager[None]:
        """Return a context manager that encloses one durable `free_call` step."""
        return nullcontext()

    def how_to_set_threads(self, size: int) -> str:
        """Return advice for the user on how to give the `free_thread` pool *size* threads."""
        return f"write ActorSystem(dispatchers={{'free_thread': {size}}})"
