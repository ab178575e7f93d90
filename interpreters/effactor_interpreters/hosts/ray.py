"""Runs actors on a Ray cluster. Each host process is one threaded Ray actor.

Only private functions of `threading` and `atexit` join the threads and run the exit hooks.
`RayHosts._start` checks them.

Design:

- Threaded Ray actors reorder calls, so at most one `exchange` and one `poll` are in flight. Each
  carries the data that has accumulated since the previous one. A large buffer is split over many
  calls, because Ray holds the GIL while it copies a buffer.
- A quick reply returns with the `exchange` that brought its request, so such an ask costs one Ray
  call. All other data of the host returns with a `poll`. The two results can overtake each other,
  so the host numbers them.
- Ray neither restarts a host nor retries a call. After any Ray error a batch may be missing, so
  the host is killed, even if Ray says that it may come back.
- A host has its own event loop, in a thread that does what the main thread of a child process does:
  it closes the loop, joins the other threads, and runs the exit hooks. The loop of an async Ray
  actor could not be closed, because Ray needs it to reply.
- All that happens within the call `run`, and the home then kills the host. If Ray ended the
  process, the home could neither wait for the hooks nor kill one that hangs.
- The home owns its Ray actors, so Ray ends them when the home dies.
- Any Ray call starts a new cluster if none is connected, so we check `is_initialized` first.

The `is_initialized` checks before calls can go if Ray stops connecting automatically:
https://github.com/ray-project/ray/blob/ray-2.61.0/python/ray/_private/auto_init_hook.py

The limit of one `exchange` and one `poll` can go if threaded actors ever accept
`allow_out_of_order_execution=False`:
https://github.com/ray-project/ray/blob/ray-2.61.0/python/ray/actor.py
"""

import asyncio
import atexit
import sys
import threading
from collections import deque
from collections.abc import Awaitable, Coroutine
from concurrent import futures
from importlib import import_module
from itertools import count
from typing import Any, Final, NamedTuple, final, override

from effactor._internal.arguments import Duration, import_optional, in_seconds
from effactor._internal.private_names import PYTHON, Defined, PrivateNames
from effactor_interpreters.hosts.host_main import ignore_signals
from effactor_interpreters.hosts.packets import (
    PIECE_SIZE,
    ArrivingBuffer,
    pieces_of,
    view_of,
)
from effactor_interpreters.hosts.ray_secrets import hiding_values_of
from effactor_interpreters.runtime.state.hosts import (
    Buffer,
    HostPacket,
    Hosts,
    Placement,
    RunningHost,
)
from effactor_interpreters.runtime.state.system import System

# These uses of private names can be removed once Python has a public way to join its threads and
# run the exit hooks without exiting. See `wait_for_thread_shutdown` and `_PyAtExit_Call` in:
# https://github.com/python/cpython/blob/v3.14.8/Python/pylifecycle.c
_EXIT_FUNCTIONS: Final = PrivateNames(
    "RayHosts", PYTHON, Defined("threading", "_shutdown"), Defined("atexit", "_run_exitfuncs")
)

_CALLS_IN_FLIGHT: Final = 4  # `run`, `exchange`, `poll` and `ping`

_BYTES_OF_A_CALL: Final = 4 * PIECE_SIZE

_TURNS_FOR_A_REPLY: Final = 6
"""For how many turns of the host's event loop an `exchange` waits for a reply.

That is enough for a handler that does not wait. A timer would delay the home's next messages.
"""


class _BufferStart(NamedTuple):
    """Announces a large buffer that belongs to the next packet. The data follows in pieces."""

    size: int
    is_readonly: bool


type _Part = _BufferStart | bytes | None
"""One unit of data in the pipe. A packet is sent as its large buffers, followed by its pickle.

* `_BufferStart` announces a buffer.
* `bytes` are the next piece of that buffer. Once all buffers are complete, they are the pickle.
* None closes the pipe.
"""


type _NumberedParts = tuple[int, list[_Part]]
"""What the host returns from a call: a sequence number, and its outgoing data."""


class _PipeEnd:
    """One end of a pipe that carries packets through Ray's remote calls.

    Data is transferred by calling `_take_parts` on one end, and passing the result to the other
    end's `_receive_parts`.
    """

    def __init__(self) -> None:
        self._incoming = asyncio.Queue[HostPacket | None]()
        self._outgoing = deque[_Part | memoryview]()
        self._needs_call = asyncio.Event()  # wakes the task that transfers the outgoing data
        self._arriving: ArrivingBuffer | None = None
        # The buffers that have fully arrived. We keep them until the pickled part of their packet
        # arrives.
        self._arrived: list[Buffer] = []

    def send(self, packet: HostPacket) -> None:
        for buffer in packet.buffers:
            view = view_of(buffer)
            self._outgoing.append(_BufferStart(view.nbytes, view.readonly))
            self._outgoing.extend(pieces_of(view))
        self._outgoing.append(packet.data)
        self._request_call()

    def _request_call(self) -> None:
        self._needs_call.set()

    async def receive(self) -> HostPacket | None:
        return await self._incoming.get()

    def _take_parts(self) -> list[_Part]:
        """Remove as much outgoing data as one call may carry."""
        parts: list[_Part] = []
        size = 0
        while self._outgoing and size < _BYTES_OF_A_CALL:
            part = self._outgoing.popleft()
            if isinstance(part, memoryview | bytes):
                part = bytes(part)
                size += len(part)
            parts.append(part)
        if self._outgoing:
            self._needs_call.set()
        else:
            self._needs_call.clear()
        return parts

    def _receive_parts(self, parts: list[_Part]) -> None:
        for part in parts:
            if part is None:
                self._incoming.put_nowait(None)
            elif isinstance(part, _BufferStart):
                self._arriving = ArrivingBuffer(part.size, is_readonly=part.is_readonly)
            elif self._arriving is None:
                self._incoming.put_nowait(HostPacket(part, self._arrived))
                self._arrived = []
            else:
                self._arriving.add(part)
                if not self._arriving.missing:
                    self._arrived.append(self._arriving.result())
                    self._arriving = None


@final
class _HostEnd(_PipeEnd):
    """The host's end of the pipe. Use it only on the host's event loop."""

    def __init__(self) -> None:
        super().__init__()
        self._numbers = count()
        self._is_exchanging = False

    @override
    def _request_call(self) -> None:
        if not self._is_exchanging:
            super()._request_call()

    async def exchange(self, parts: list[_Part]) -> _NumberedParts:
        """Receive *parts*, and return what the host sends right away, which may be nothing."""
        self._receive_parts(parts)
        self._is_exchanging = True
        for _ in range(_TURNS_FOR_A_REPLY):
            if self._outgoing:
                break
            await asyncio.sleep(0)
        self._is_exchanging = False
        return next(self._numbers), self._take_parts()

    async def poll(self) -> _NumberedParts:
        """Wait for outgoing data that no `exchange` takes along, and return it."""
        await self._needs_call.wait()
        return next(self._numbers), self._take_parts()


class EffactorHost:
    """The Ray actor that serves as a host. Ray's own tools show this class name to users.

    Ray calls each method in one of its threads. Once the pipe has closed, `exchange` and `poll`
    return None.
    """

    def __init__(self) -> None:
        # On SIGTERM, Ray would take no more calls, but wait for `run` forever. Only the main thread
        # may set a handler, and Ray does not promise to call us there.
        if sys.platform != "win32" and threading.current_thread() is threading.main_thread():
            ignore_signals()
        self._pipe = _HostEnd()
        self._loop = asyncio.new_event_loop()
        self._closed: futures.Future[Any] = futures.Future()

    def exchange(self, parts: list[_Part]) -> _NumberedParts | None:
        return self._on_loop(self._pipe.exchange(parts))

    def poll(self) -> _NumberedParts | None:
        return self._on_loop(self._pipe.poll())

    def ping(self) -> None:
        """Do nothing. The result shows that Ray has started the host."""

    def run(self) -> None:
        """Serve as a host until the pipe closes or a handler exits, and then end as Python does."""
        # Ray's threads are daemons. The threads that a handler starts would inherit that, and
        # would not be joined.
        thread = threading.Thread(target=self._main, name="effactor-host", daemon=False)
        thread.start()
        thread.join()

    def _on_loop(self, work: Coroutine[Any, Any, _NumberedParts]) -> _NumberedParts | None:
        try:
            call = asyncio.run_coroutine_threadsafe(work, self._loop)
        except RuntimeError:  # the loop is closed
            work.close()
            return None
        futures.wait([call, self._closed], return_when=futures.FIRST_COMPLETED)
        return None if self._closed.done() else call.result()

    def _main(self) -> None:
        # Imported here, because it needs the optional dependency cloudpickle.
        from effactor_interpreters.hosts.host import run_host

        try:
            with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
                try:
                    runner.run(run_host(self._pipe))
                finally:
                    # Close the pipe before the runner cancels the remaining tasks, so that no
                    # replies are sent after a handler has called `sys.exit`.
                    self._closed.set_result(None)
        finally:
            _join_threads_and_run_exit_hooks()


def _join_threads_and_run_exit_hooks() -> None:
    vars(threading)["_shutdown"]()  # this also lets each executor finish its queue
    # Skip Ray's own exit hook, which would disconnect before `EffactorHost.run` could reply. This
    # can be removed if Ray stops registering that hook:
    # https://github.com/ray-project/ray/blob/ray-2.61.0/python/ray/_private/worker.py
    atexit.unregister(import_module("ray").shutdown)
    atexit._run_exitfuncs()


@final
class _RayActorHost(_PipeEnd):
    """The local handle for a host on Ray.

    Background tasks exchange data with the Ray actor, and the host is killed as soon as any of them
    ends.

    *ray* and *actor* are typed as `Any`, because Ray's annotations do not cover them.
    """

    def __init__(self, ray: Any, actor: Any) -> None:
        super().__init__()
        self._ray = ray
        self._actor = actor
        self._how_it_ended = "has ended"
        self._has_ended = asyncio.Event()
        self._early_results: dict[int, list[_Part]] = {}
        self._next_number = 0
        jobs = actor.run.remote(), self._exchange(), self._poll(), self._watch()
        self._jobs: list[asyncio.Future[None]] = [asyncio.ensure_future(job) for job in jobs]
        for job in self._jobs:
            job.add_done_callback(self._job_ended)

    async def _exchange(self) -> None:
        while await self._needs_call.wait() and self._ray.is_initialized():
            await self._receive_result(self._actor.exchange.remote(self._take_parts()))

    async def _poll(self) -> None:
        while self._ray.is_initialized():
            await self._receive_result(self._actor.poll.remote())

    async def _receive_result(self, call: Awaitable[_NumberedParts | None]) -> None:
        result = await call
        if result is not None:
            self._receive_in_order(result)
            return
        self._incoming.put_nowait(None)
        await self._has_ended.wait()  # the host still joins its threads and runs its exit hooks

    def _receive_in_order(self, result: _NumberedParts) -> None:
        number, parts = result
        self._early_results[number] = parts
        while self._next_number in self._early_results:
            self._receive_parts(self._early_results.pop(self._next_number))
            self._next_number += 1

    async def _watch(self) -> None:
        # Poll to find out whether the user has called `ray.shutdown()`. We have observed with Ray
        # 2.61 that calls in flight at that moment never finish. The polling can be removed once Ray
        # makes those calls fail. See `shutdown`, which discards the worker that made them:
        # https://github.com/ray-project/ray/blob/ray-2.61.0/python/ray/_private/worker.py
        while self._ray.is_initialized():  # noqa: ASYNC110 - Ray has no event for it
            await asyncio.sleep(1)

    def _job_ended(self, job: asyncio.Future[None]) -> None:
        error = None if job.cancelled() else job.exception()
        if self._has_ended.is_set():
            return
        if error is not None:
            self._how_it_ended = f"was lost on Ray: {error}"
        elif not self._ray.is_initialized():
            self._how_it_ended = "was lost, because ray.shutdown() was called"
        self.kill()

    def close(self) -> None:
        self._outgoing.append(None)
        self._request_call()
        self._incoming.put_nowait(None)

    def kill(self) -> None:
        if self._has_ended.is_set():
            return
        self._has_ended.set()
        self._incoming.put_nowait(None)
        if self._ray.is_initialized():
            self._ray.kill(self._actor)
        for job in self._jobs:
            job.cancel()

    async def wait(self) -> str:
        await self._has_ended.wait()
        return self._how_it_ended


@final
class RayHosts(Hosts):
    """Hosts on a Ray cluster: `ActorSystem(dispatchers={"gpu": RayHosts(2, num_gpus=1)})`.

    Each host is a Ray actor, which starts when it is needed and ends with its system. Each node
    needs effactor and the modules of your actors. Call `ray.init` first, or `spawn` fails. This
    needs the extra `ray`.

    Args:
        size: The largest number of hosts; at least 1.
        start_timeout: Seconds that Ray may take to start a host; more than 0. After that, `spawn`
            fails, and names the resources that were not found. If the host was to replace a lost
            one, its actors go to the hosts that are still running.
        grace_period: As for `ProcessHosts`.
        handler_timeout: As for `ProcessHosts`.
        **ray_options: Ray's options for each host, such as `num_gpus`, `resources` or
            `runtime_env`. The defaults are `num_cpus=1` and `scheduling_strategy="SPREAD"`.
            Errors do not show the values of `runtime_env`.

    Raises:
        ValueError: A number is out of range, Ray does not know an option, or the option would
            name, detach or restart a host, or repeat or limit its calls.
    """

    def __init__(
        self,
        size: int,
        *,
        start_timeout: Duration = 60,
        grace_period: Duration = 10,
        handler_timeout: Duration | None = None,
        **ray_options: object,
    ) -> None:
        super().__init__(size, grace_period=grace_period, handler_timeout=handler_timeout)
        self._timeout = in_seconds("RayHosts", "start_timeout", start_timeout, above=True)
        for name, value in ray_options.items():
            if name in {"name", "lifetime"} or name.startswith("max_"):
                raise ValueError(
                    f"RayHosts: leave out {name}={value!r}; a system owns and supervises its hosts"
                )
        self._ray = import_optional("RayHosts", "ray", "Ray", "ray")
        options = {"num_cpus": 1, "scheduling_strategy": "SPREAD", **ray_options}
        self._runtime_env = options.get("runtime_env")
        self._needs = {name: value for name, value in options.items() if name != "runtime_env"}
        with hiding_values_of(self._runtime_env):
            remote = self._ray.remote(**options, max_restarts=0, max_concurrency=_CALLS_IN_FLIGHT)
            self._class = remote(EffactorHost)

    @override
    def _placement(self, system: System) -> Placement:
        """Create the object that assigns a system's actors to these hosts."""
        # Imported here, so that this class can be imported without the optional dependency
        # cloudpickle.
        from effactor_interpreters.hosts.placed_actors import HostPlacement

        return HostPlacement(system, self)

    @override
    async def _start(self) -> RunningHost:
        """Start one Ray actor. The system calls this."""
        if not self._ray.is_initialized():
            raise RuntimeError("RayHosts needs a cluster: call ray.init() before the first spawn")
        # Check that Python has the private functions that the host needs. We check in this
        # process, so that the user sees the error. The result also holds for the host, because Ray
        # requires the same Python version on every node.
        _EXIT_FUNCTIONS.check()
        with hiding_values_of(self._runtime_env):
            actor = self._class.remote()
        host = _RayActorHost(self._ray, actor)
        try:
            await asyncio.wait_for(actor.ping.remote(), self._timeout)
        except BaseException as error:
            host.kill()
            if isinstance(error, TimeoutError) and self._ray.is_initialized():
                raise TimeoutError(  # Ray itself would wait for resources forever
                    f"RayHosts: no host has started in {self._timeout:g} s; it needs "
                    f"{self._needs}, and the cluster has {self._ray.available_resources()} free; "
                    "add nodes, ask for less or for fewer hosts, or raise start_timeout"
                ) from None
            if isinstance(error, self._ray.exceptions.RuntimeEnvSetupError):
                # Ray's text has the output of tools such as pip, which quote values in any form.
                raise self._ray.exceptions.RuntimeEnvSetupError(
                    "RayHosts: the reason may show values of runtime_env, so read it in Ray's "
                    "logs on the node: runtime_env_agent.log and runtime_env_setup-*.log"
                ) from None
            # This is a `RayActorError`: the Ray actor died, but not because its constructor failed.
            if getattr(error, "actor_init_failed", None) is False:
                # Ray may place the host on a node that has died, before it notices the death. Raise
                # `ConnectionError`, which makes our caller start another host. This is needed as
                # long as Ray fails such an actor instead of moving it:
                # https://docs.ray.io/en/latest/core/fault-tolerance/nodes.html
                raise ConnectionError(f"RayHosts: a host was lost at its start: {error}") from None
            raise
        return host
