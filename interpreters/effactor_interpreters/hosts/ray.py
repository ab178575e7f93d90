"""Hosts on a Ray cluster: one async Ray actor for each host.

Design:

- Async Ray actors reorder calls, so one `push` and one `pull` are under way. Each carries all that
  has gathered since the last.
- Ray neither restarts a host nor repeats a call. After any error of Ray a batch may be missing, so
  the host is killed, also if Ray says that it may come back.
- The home owns its Ray actors, so Ray ends them when the home dies.
- Each call of Ray starts a new cluster if none is connected. So `is_initialized` guards each.
"""

from __future__ import annotations

import asyncio
import logging
import os
from threading import Thread, current_thread
from typing import Any, final

from typing_extensions import override

from effactor._arguments import Duration, imported, in_seconds
from effactor_interpreters.hosts.engine_interface import Hosts, Pipe


class _PipeEnd:
    """An end of the pipe. What is pulled from one end is pushed into the other."""

    def __init__(self) -> None:
        self._incoming = asyncio.Queue[bytes | None]()
        self._outgoing = asyncio.Queue[bytes]()

    def send(self, data: bytes) -> None:
        self._outgoing.put_nowait(data)

    async def receive(self) -> bytes | None:
        return await self._incoming.get()

    def kill(self) -> None:
        self._incoming.put_nowait(None)

    async def push(self, batches: list[bytes]) -> None:
        for batch in batches:
            self._incoming.put_nowait(batch)

    async def pull(self) -> list[bytes]:
        queue = self._outgoing
        return [await queue.get(), *(queue.get_nowait() for _ in range(queue.qsize()))]


class EffactorHost(_PipeEnd):
    """The Ray actor. Ray's own tools show this name."""

    async def run(self) -> None:
        """Be a host."""
        from effactor_interpreters.hosts.host import run_host  # it needs the extra

        Thread(target=_end_with, args=[current_thread()], daemon=True).start()
        await run_host(self)


def _end_with(loop_thread: Thread) -> None:
    loop_thread.join()  # `sys.exit` in a handler ends only this thread, and Ray does not notice
    os._exit(1)


class _HomeEnd(_PipeEnd):
    """Calls the Ray actor until one of its jobs ends. Ray's types do not describe a handle."""

    def __init__(self, ray: Any, host: Any) -> None:
        super().__init__()
        self._ray, self._host = ray, host
        jobs = host.run.remote(), self._push(), self._pull(), self._watch()
        self._jobs: list[asyncio.Future[None]] = [asyncio.ensure_future(job) for job in jobs]
        for job in self._jobs:
            job.add_done_callback(self._ended)

    async def _push(self) -> None:
        while (batches := await self.pull()) and self._ray.is_initialized():
            await self._host.push.remote(batches)

    async def _pull(self) -> None:
        while self._ray.is_initialized():
            await self.push(await self._host.pull.remote())

    async def _watch(self) -> None:
        # After `ray.shutdown`, the calls that are under way never end.
        while self._ray.is_initialized():  # noqa: ASYNC110 - Ray has no event for it
            await asyncio.sleep(1)

    def _ended(self, job: asyncio.Future[None]) -> None:
        why = None if job.cancelled() else job.exception() or "ray.shutdown() was called"
        if why and self._jobs:
            logging.getLogger("effactor.actor").warning("a host on Ray is lost: %s", why)
        self.kill()

    @override
    def kill(self) -> None:
        super().kill()
        if self._jobs and self._ray.is_initialized():
            self._ray.kill(self._host)
        while self._jobs:
            self._jobs.pop().cancel()


@final
class RayHosts(Hosts):
    """Hosts on a Ray cluster: `ActorSystem(dispatchers={"gpu": RayHosts(2, num_gpus=1)})`.

    Each host is a Ray actor, which starts when it is needed and ends with its system. Each node
    needs effactor and the modules of your actors. Call `ray.init` first, or `spawn` fails. This
    needs the extra `ray`.

    Args:
        size: The largest number of hosts; at least 1.
        start_timeout: Seconds that Ray may take to start a host; more than 0. After that, `spawn`
            fails, and names the resources that were not found.
        **ray_options: Ray's options for each host, such as `num_gpus`, `resources` or
            `runtime_env`. The defaults are `num_cpus=1` and `scheduling_strategy="SPREAD"`.

    Raises:
        ValueError: Ray does not know an option, or the option would name, detach or restart a
            host, or repeat or limit its calls.
    """

    def __init__(self, size: int, *, start_timeout: Duration = 60, **ray_options: object) -> None:
        super().__init__(size)
        self._timeout = in_seconds("RayHosts", "start_timeout", start_timeout, above=True)
        for name, value in ray_options.items():
            if name in {"name", "lifetime"} or name.startswith("max_"):
                raise ValueError(
                    f"RayHosts: leave out {name}={value!r}; a system owns and supervises its hosts"
                )
        self._ray = imported("RayHosts", "ray", "Ray", "ray")
        self._options = {"num_cpus": 1, "scheduling_strategy": "SPREAD", **ray_options}
        self._class = self._ray.remote(**self._options, max_restarts=0)(EffactorHost)

    @override
    async def start(self) -> Pipe:
        """Start one Ray actor. The system calls this."""
        if not self._ray.is_initialized():
            raise RuntimeError("RayHosts needs a cluster: call ray.init() before the first spawn")
        host = self._class.remote()
        pipe = _HomeEnd(self._ray, host)
        try:
            await asyncio.wait_for(host.push.remote([]), self._timeout)
        except BaseException as error:
            pipe.kill()
            if isinstance(error, TimeoutError) and self._ray.is_initialized():
                raise TimeoutError(  # Ray would wait for ever
                    f"RayHosts: no host has started in {self._timeout:g} s; it needs "
                    f"{self._options}, and the cluster has {self._ray.available_resources()} free; "
                    "add nodes, ask for less or for fewer hosts, or raise start_timeout"
                ) from None
            if getattr(error, "actor_init_failed", None) is False:  # a `RayActorError`
                # Ray also chooses a node whose end it has yet to notice. The home tries again.
                raise ConnectionError(f"RayHosts: a host was lost at its start: {error}") from None
            raise
        return pipe
