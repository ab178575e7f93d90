"""`TemporalConnection`: the client for one task queue. It translates Temporal's errors to ours."""

import asyncio
import re
from collections.abc import AsyncGenerator
from contextlib import suppress
from typing import Any, Final, final

from temporalio.api.common.v1 import WorkflowExecution
from temporalio.api.enums.v1 import TaskQueueType
from temporalio.api.errordetails.v1 import NamespaceNotFoundFailure
from temporalio.api.taskqueue.v1 import TaskQueue
from temporalio.api.workflowservice.v1 import (
    DescribeTaskQueueRequest,
    DescribeWorkflowExecutionRequest,
)
from temporalio.client import Client, WorkflowHandle
from temporalio.common import RawValue
from temporalio.runtime import Runtime, TelemetryConfig
from temporalio.service import RPCError, RPCStatusCode

from effactor._internal.arguments import check_type
from effactor._internal.context_managers import asynccontextmanager
from effactor._internal.quoting import quoted
from effactor_interpreters.durable.temporal.executions import DescribedExecution
from effactor_interpreters.storage.errors import StoreFailed

CONNECT_TIMEOUT: Final = 5.0  # seconds
REQUEST_TIMEOUT: Final = 30.0  # the default timeout for requests to Temporal, in seconds
_URL: Final = re.compile(r"temporal://([\w.:\[\]-]+)/([\w.-]+)/([\w.-]+)")


def is_not_found(error: RPCError) -> bool:
    """Return whether the workflow or activity of a request is missing, and not its namespace."""
    return error.status == RPCStatusCode.NOT_FOUND and not _lacks_namespace(error)


def _lacks_namespace(error: RPCError) -> bool:
    details = error.grpc_status.details
    return any(detail.Is(NamespaceNotFoundFailure.DESCRIPTOR) for detail in details)


@final
class TemporalConnection:
    """A Temporal client that connects on first use.

    Attributes:
        namespace: The name of the Temporal namespace.
        queue: The name of the task queue.
        path: The address, for error messages and logs.
    """

    def __init__(self, where: str | Client, queue: Any) -> None:
        self._client: Client | None = None
        if not isinstance(where, str):
            check_type("Durable", "queue", queue, str, "the name of a task queue for this client")
            self._client = where
            # Drop everything before an `@`. It may be a password, and we show the address in
            # errors.
            host = where.service_client.config.target_host.rpartition("@")[2]
            namespace = where.namespace
        else:
            match = _URL.fullmatch(where)
            if match is None or queue is not None:
                # The URL may have a password, so it is not shown.
                raise ValueError(
                    'Durable: where must be "temporal://host:7233/namespace/queue"; for TLS and '
                    "keys, pass a temporalio Client, and queue="
                )
            host, namespace, queue = match.groups()
        self._host = host
        self.namespace: Final[str] = namespace
        self.queue: Final[str] = queue
        self.path: Final = f"temporal://{host}/{namespace}/{queue}"

    @asynccontextmanager
    async def client(self, seconds: float | None = REQUEST_TIMEOUT) -> AsyncGenerator[Client]:
        """Yield the client, and convert timeouts and RPC errors in the block to `StoreFailed`."""
        try:
            if self._client is None:
                # The SDK's error is a long dump from Rust, so we raise our own message below.
                with suppress(RuntimeError, ValueError):
                    self._client = await asyncio.wait_for(self._connect(), CONNECT_TIMEOUT)
            if self._client is None:
                raise TimeoutError
            async with asyncio.timeout(seconds):
                yield self._client
        except TimeoutError:
            reason = "no Temporal server answers; check the address, or start one"
            raise StoreFailed(self.path, f"{reason}: temporal server start-dev") from None
        except RPCError as error:
            reason = f"Temporal reports: {error}"
            if _lacks_namespace(error):
                reason = (
                    f"the namespace {self.namespace} is not found; check its name, or create it: "
                    f"temporal operator namespace create --namespace {self.namespace}"
                )
            raise StoreFailed(self.path, reason) from None

    async def _connect(self) -> Client:
        try:
            return await Client.connect(self._host, namespace=self.namespace)
        except AssertionError as error:
            if "across forks" not in str(error):
                raise
        # This process was forked, so it lacks the threads of the SDK's default runtime. Create a
        # new runtime. This workaround can be removed once the SDK does that itself. See
        # `assert_same_process` in:
        # https://github.com/temporalio/sdk-python/blob/1.38.0/temporalio/bridge/src/runtime.rs
        runtime = Runtime(telemetry=TelemetryConfig())
        return await Client.connect(self._host, namespace=self.namespace, runtime=runtime)

    @asynccontextmanager
    async def workflow(
        self, run: str, execution: str | None = None, seconds: float | None = REQUEST_TIMEOUT
    ) -> AsyncGenerator[WorkflowHandle[Any, Any]]:
        """Yield the run's workflow handle.

        A request in the block raises `LookupError` if the run does not exist, or has ended and
        cannot accept the request.
        """
        async with self._client_for(run, seconds) as client:
            yield client.get_workflow_handle(run, run_id=execution, result_type=RawValue)

    @asynccontextmanager
    async def _client_for(self, run: str, seconds: float | None) -> AsyncGenerator[Client]:
        async with self.client(seconds) as client:
            try:
                yield client
            except RPCError as error:
                if not is_not_found(error):
                    raise
                missing = f"Temporal has no run with the id {quoted(run)}; start it first"
                raise LookupError(missing) from None

    async def describe(self, run: str, execution: str | None = None) -> DescribedExecution:
        """Describe one of the run's workflow executions, by default the latest."""
        request = DescribeWorkflowExecutionRequest(
            namespace=self.namespace,
            execution=WorkflowExecution(workflow_id=run, run_id=execution or ""),
        )
        async with self._client_for(run, REQUEST_TIMEOUT) as client:
            service = client.workflow_service
            description = await service.describe_workflow_execution(request, retry=True)
        return DescribedExecution(client, description)

    async def latest_polls(self) -> dict[str, int]:
        """Return the time of each worker's last poll for a step, in server-clock nanoseconds."""
        request = DescribeTaskQueueRequest(
            namespace=self.namespace,
            task_queue=TaskQueue(name=self.queue),
            task_queue_type=TaskQueueType.TASK_QUEUE_TYPE_ACTIVITY,
        )
        async with self.client() as client:
            queue = await client.workflow_service.describe_task_queue(request)
        return {each.identity: each.last_access_time.ToNanoseconds() for each in queue.pollers}
