"""Tasks that return their exception, because we pass it on to code that may handle it.

Monitoring libraries install a task factory, and report each exception that leaves a task as
unhandled. They cannot know that a `retry` or an `except` of the workflow will get it. Without a
task factory nobody else sees that exception, so we save the wrapper then.

Rejected: an `async def` as the wrapper. The simulator and the task factory name a task after its
coroutine, and a cancellation before the task's start would leave the inner coroutine unawaited.
"""

from asyncio import AbstractEventLoop, Future
from collections.abc import Coroutine, Generator
from dataclasses import dataclass
from typing import Any, final, override


@final
@dataclass(frozen=True, slots=True)
class ReturnedError:
    """The result of a task whose coroutine has raised."""

    future: Future[None]  # holds the exception, so that asyncio logs it if nobody retrieves it


def returning_errors(
    loop: AbstractEventLoop, work: Coroutine[Any, Any, Any]
) -> Coroutine[Any, Any, Any]:
    """Prepare *work* for `loop.create_task`. Read the task's exception with `error_of_task`."""
    return work if loop.get_task_factory() is None else _ErrorReturner(loop, work)


def error_of_task(task: Future[Any]) -> BaseException | None:
    """Return the exception that a finished task has raised or returned. None if it is cancelled."""
    if task.cancelled():
        return None
    error = task.exception()
    if error is None and type(result := task.result()) is ReturnedError:
        return result.future.exception()
    return error


@final
class _ErrorReturner(Coroutine[Any, Any, Any], Generator[Any, Any, Any]):
    """Behaves like the coroutine *work*, but returns a `ReturnedError` instead of raising."""

    def __init__(self, loop: AbstractEventLoop, work: Coroutine[Any, Any, Any]) -> None:
        self._loop = loop
        self._work = work

    def __getattr__(self, name: str) -> object:
        """Show the name, the code and the frames of the coroutine."""
        return getattr(self._work, name)

    @override
    def __await__(self) -> Generator[Any, Any, Any]:
        return self

    @override
    def send(self, value: object, /) -> object:
        try:
            return self._work.send(value)
        except Exception as error:
            raise self._end_after(error) from None

    @override
    def throw(self, *thrown: Any) -> object:
        try:
            return self._work.throw(*thrown)
        except Exception as error:
            raise self._end_after(error) from None

    @override
    def close(self) -> None:
        self._work.close()

    def _end_after(self, error: Exception) -> StopIteration:
        if isinstance(error, StopIteration):  # the coroutine has returned
            return StopIteration(error.value)
        future: Future[None] = self._loop.create_future()
        future.set_exception(error)
        return StopIteration(ReturnedError(future))
