"""`SdkWorker`: one worker of Temporal's SDK, from its start until it fails or is shut down.

Only a private attribute of the SDK's worker frees its task queue after a failed start. Without that
attribute, the SDK refuses each later worker of the same client, and the health check keeps failing.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final, final

from temporalio.worker import Worker

from effactor._internal.quoting import error_text

type OnFatalError = Callable[[BaseException], Awaitable[None]]


@final
class SdkWorker:
    """Creates a worker of the SDK, and runs it.

    Attributes:
        failure: A future of the reason why the worker has stopped polling without being asked to.
        ended: A task that is done once the worker has shut down. That can be long after `failure`,
            because the SDK waits for the running activities.
    """

    def __init__(self, create: Callable[[OnFatalError], Worker]) -> None:
        self.failure: Final = asyncio.Future[str]()
        self._is_leaving = False
        self._worker = create(self._on_fatal_error)
        self.ended: Final = asyncio.create_task(self._run())

    async def shutdown(self) -> None:
        """Stop polling, and wait until the running activities have ended."""
        self._is_leaving = True
        # Wait for `ended`, because the SDK's method never returns if a plugin fails at the start.
        request = asyncio.create_task(self._worker.shutdown())
        await self.ended
        request.cancel()

    async def _run(self) -> None:
        try:
            await self._worker.run()
        except Exception as error:
            self._fail(reason_of(error))
        finally:
            if not self._is_leaving:
                self._fail("it was shut down through the SDK")
        # A client allows one worker for each task queue, and a worker whose start has failed keeps
        # that place. This can go once the SDK frees the place if `validate` raises. See `_run` in:
        # https://github.com/temporalio/sdk-python/blob/1.39.0/temporalio/worker/_worker.py
        with suppress(AttributeError):  # also raised if the worker has shut down fully
            self._worker._bridge_worker.initiate_shutdown()

    async def _on_fatal_error(self, error: BaseException) -> None:
        self._fail(reason_of(error))

    def _fail(self, reason: str) -> None:
        if not self.failure.done():
            self.failure.set_result(reason)


def reason_of(error: BaseException) -> str:
    """Describe an error of the SDK. What the server has said is in its cause."""
    if error.__cause__ is None:
        return error_text(error)
    return f"{error_text(error)}, caused by {error_text(error.__cause__)}"
