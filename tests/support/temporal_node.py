"""Temporal's development server on the loopback interface, with its data in memory.

    python tests/support/temporal_node.py COMMAND...

runs a command with EFFACTOR_TEMPORAL=HOST:PORT, and ends the server after it.
"""

import asyncio
import os
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Generator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryFile
from time import monotonic, sleep
from typing import Final
from uuid import uuid4

# Where `make temporal` puts the program, if it is not on PATH.
_INSTALLED: Final = Path(__file__).parents[2] / ".venv" / "share" / "bin" / "temporal"
_SETTINGS: Final = (
    # One partition of each queue: a task does not wait for a poller that is at another.
    "matching.numTaskqueueReadPartitions=1",
    "matching.numTaskqueueWritePartitions=1",
    'history.timerProcessorMaxTimeShift="10ms"',  # or a timer takes at least a second
    'history.workflowIdReuseMinimalInterval="0s"',  # or so does each `Again`
    # Or each namespace gets a worker inside of the server, which no test needs.
    "worker.enableScheduler=false",
    "worker.enableNamespaceBatcher=false",
    # Each of these makes the server do more work for each task queue that a test has used.
    "metrics.breakdownByTaskQueue=false",
    "metrics.breakdownByPartition=false",
    "metrics.breakdownByBuildID=false",
    "matching.enableMigration=false",
    # The server still finds a new namespace at once.
    'system.namespaceCacheRefreshInterval="60s"',
    # Or a task can go to a worker that has just left, and wait for its timeout of 10 s.
    "frontend.enableCancelWorkerPollsOnShutdown=true",
    "frontend.WorkflowPauseEnabled=true",  # for `temporal workflow pause`
)


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class TemporalNode:
    """A server with the namespace "default".

    Attributes:
        address: HOST:PORT.
        namespaces: How many times `url_in_new_namespace` was called since the start.
    """

    def __init__(self, variables: Mapping[str, str] | None = None) -> None:
        """Start it, with *variables* added to its environment."""
        self._environment = {**os.environ, **(variables or {})}
        self.start()

    def start(self) -> None:
        """Start it without data and at a new address, and wait until it serves."""
        program = shutil.which("temporal") or shutil.which(_INSTALLED)
        if program is None:
            raise FileNotFoundError("Temporal's server is not installed: run `make temporal`")
        with ExitStack() as stack:
            free = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
            port, http, metrics = (str(held.getsockname()[1]) for held in free)
        self.address: str = f"127.0.0.1:{port}"
        self.namespaces = 0
        command = [program, "server", "start-dev", "--headless", "--ip", "127.0.0.1"]
        command += ["--port", port, "--http-port", http, "--metrics-port", metrics]
        command += [f"--dynamic-config-value={setting}" for setting in _SETTINGS]
        with TemporaryFile() as log:
            self.process = subprocess.Popen(
                command, env=self._environment, stdout=log, stderr=log, start_new_session=True
            )
            # The pipe closes when this process ends, even by kill -9.
            self._guard = subprocess.Popen(
                ["/bin/sh", "-c", f"read _; kill -9 {self.process.pid}"],
                stdin=subprocess.PIPE,
                start_new_session=True,
            )
            deadline = monotonic() + 120
            while True:
                output = os.pread(log.fileno(), 1 << 20, 0)
                # "Metrics:" is the last line that it prints at its start.
                if b"Metrics:" in output and _is_listening(int(port)):
                    return
                if self.process.poll() is not None or monotonic() > deadline:
                    self.stop()
                    raise RuntimeError(f"Temporal has not started:\n{output.decode()}")
                sleep(0.05)

    def new_url(self) -> str:
        """Return the URL of a task queue that nobody has used."""
        return f"temporal://{self.address}/default/test-{uuid4().hex[:12]}"

    def url_in_new_namespace(self) -> str:
        """Return the URL of a task queue in a namespace of its own, where no id is taken."""
        namespace = f"test-{uuid4().hex[:12]}"
        asyncio.run(self._register(namespace))
        self.namespaces += 1
        return f"temporal://{self.address}/{namespace}/shop"

    async def _register(self, namespace: str) -> None:
        from temporalio.api.workflowservice.v1 import RegisterNamespaceRequest
        from temporalio.client import Client

        request = RegisterNamespaceRequest(namespace=namespace)
        request.workflow_execution_retention_period.FromSeconds(86_400)
        client = await Client.connect(self.address)
        await client.workflow_service.register_namespace(request)

    def stop(self) -> None:
        """Kill it."""
        self.process.send_signal(signal.SIGKILL)
        self._guard.kill()
        self._guard.communicate()
        self.process.wait()


@contextmanager
def new_temporal(variables: Mapping[str, str] | None = None) -> Generator[TemporalNode]:
    """Use a new server."""
    node = TemporalNode(variables)
    try:
        yield node
    finally:
        if node.process.returncode is None:
            node.stop()


if __name__ == "__main__":
    with new_temporal() as server:
        environment = {**os.environ, "EFFACTOR_TEMPORAL": server.address}
        sys.exit(subprocess.call(sys.argv[1:], env=environment))
