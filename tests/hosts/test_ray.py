"""What only Ray has. Tests with the mark `ray` run in the session that the first test starts."""

import asyncio
import os
import re
import socket
import subprocess
import sys
import traceback
from importlib import import_module
from pathlib import Path
from typing import Any
from unittest.mock import Mock, patch

import pytest
from ray_cluster import INSIDE, add_node, isolated, new_cluster
from waiting import until

from effactor import Actor, ActorRef, ActorSystem, pool
from effactor.errors import AskLost, Unencodable
from effactor.hosts import RayHosts
from effactor_interpreters.runtime.state.hosts import HostPacket

ROOT = Path(__file__).parents[2]

pytestmark = pytest.mark.process


def ray() -> Any:
    return import_module("ray")


def handle_class() -> Any:
    return import_module("effactor_interpreters.hosts.ray")._RayActorHost


def process(pid: int) -> Any:
    return import_module("psutil").Process(pid)


def lives(pid: int) -> bool:
    return Path(f"/proc/{pid}").exists()


class Probe(Actor[object]):
    """Replies where it runs. With a folder, it first signs there and waits for the file `go`."""

    async def on_receive(self, message: object) -> tuple[int, str]:
        if message == "exit":
            sys.exit()
        if isinstance(message, Path):
            (message / str(os.getpid())).touch()
            await until((message / "go").exists)
        return os.getpid(), ray().get_runtime_context().get_node_id()


async def both_workers(workers: ActorRef[object], folder: Path) -> list[asyncio.Future[Any]]:
    """Make an ask run in each of two workers, until the file `go` exists."""
    await asyncio.to_thread(folder.mkdir)
    asks = [asyncio.ensure_future(workers.ask(folder)) for _ in range(2)]
    await until(lambda: len([*folder.iterdir()]) == 2)
    return [*asks]


@pytest.mark.parametrize(
    "arguments",
    [
        pytest.param(["tests/hosts/test_ray.py"], id="one node"),
        pytest.param(
            ["tests/hosts", "docs/examples/primes", "-m", "ray"],
            id="two nodes",
            marks=pytest.mark.campaign,
        ),
    ],
)
def test_the_tests_on_ray_pass(arguments: list[str]) -> None:
    command = isolated(sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-v", *arguments)
    environment = {name: it for name, it in os.environ.items() if not name.startswith("PYTEST_")}
    # It prints into this test's output, so the report is there also after a timeout.
    ended = subprocess.run(command, cwd=ROOT, env=environment, check=False)
    if ended.returncode:
        again = f"python tests/support/ray_cluster.py pytest {' '.join(arguments)}"
        pytest.fail(f"the report of the tests on Ray is below; to repeat: {again}", pytrace=False)


def test_the_cluster_refuses_to_start_outside_its_namespace(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setitem(sys.modules, "ray", None)  # not even if this test fails
    monkeypatch.delenv(INSIDE, raising=False)
    with pytest.raises(OSError, match="Ray listens on every interface"), new_cluster(1, cpus=1):
        pass


def test_where_no_namespace_can_be_made_the_error_says_why(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (tmp_path / "unshare").write_text("#!/bin/sh\necho not permitted >&2; exit 1")
    (tmp_path / "unshare").chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(OSError, match=r"(?s)none can be made.*--map-root-user: not permitted"):
        isolated("true")


def test_without_its_extra_one_line_says_what_to_install(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "ray", None)
    with pytest.raises(ModuleNotFoundError, match="install effactor with its extra `ray`"):
        RayHosts(1)


async def test_results_that_overtake_each_other_are_received_in_the_order_of_the_host() -> None:
    polled = asyncio.Queue[object]()
    exchanged = asyncio.Queue[object]()
    actor = Mock()
    actor.run.remote.return_value = asyncio.Future[None]()
    actor.poll.remote = polled.get
    actor.exchange.remote.return_value = exchanged.get()
    host = handle_class()(Mock(), actor)
    host.send(HostPacket(b"request", []))
    polled.put_nowait((1, [b"second"]))
    polled.put_nowait((2, [b"third"]))
    await until(polled.empty)
    exchanged.put_nowait((0, [b"first"]))
    received = [(await host.receive()).data for _ in range(3)]
    host.kill()
    assert received == [b"first", b"second", b"third"]


class Repeater(Actor[int]):
    def on_receive(self, message: int) -> bytes:
        return b"x" * message


@pytest.mark.ray
async def test_a_quick_reply_costs_one_call_of_ray_and_a_large_one_arrives_whole() -> None:
    handle = handle_class()
    async with ActorSystem(dispatchers={"ray": RayHosts(1)}) as system:
        repeater = await system.spawn(Repeater, dispatcher="ray")
        receive = handle._receive_in_order
        with patch.object(handle, receive.__name__, autospec=True, side_effect=receive) as results:
            for size in range(20):
                assert await repeater.ask(size) == b"x" * size
        assert results.call_count == 20
        assert len(await repeater.ask(20_000_000)) == 20_000_000


@pytest.mark.ray
@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("start_timeout", 0),
        ("num_cups", 1),
        ("lifetime", "detached"),
        ("name", "host"),
        ("max_restarts", 1),
        ("max_task_retries", 1),
        ("max_concurrency", 1),
    ],
)
def test_a_bad_option_is_named_at_once(name: str, value: Any) -> None:
    with pytest.raises(ValueError, match=name):
        RayHosts(1, **{name: value})


@pytest.mark.campaign
@pytest.mark.ray
async def test_resources_that_the_cluster_lacks_are_named_and_not_waited_for() -> None:
    hosts = RayHosts(1, num_gpus=1, start_timeout=0.5)
    async with ActorSystem(dispatchers={"gpu": hosts}) as system:
        with pytest.raises(Exception, match=r"0.5 s.*'num_gpus': 1.*'memory'.*start_timeout"):
            await system.spawn(Probe, dispatcher="gpu")
    actors = import_module("ray._private.state").actors
    await until(lambda: {actor["State"] for actor in actors().values()} == {"DEAD"})


@pytest.mark.campaign
@pytest.mark.ray
async def test_a_host_that_ray_cannot_place_fails_the_spawn_with_rays_reason() -> None:
    strategies = import_module("ray.util.scheduling_strategies")
    nowhere = strategies.NodeAffinitySchedulingStrategy("ab" * 28, soft=False)
    async with ActorSystem(dispatchers={"ray": RayHosts(1, scheduling_strategy=nowhere)}) as system:
        with pytest.raises(Exception, match="not schedulable"):
            await system.spawn(Probe, dispatcher="ray")


@pytest.mark.ray
async def test_a_host_that_ray_calls_unavailable_is_killed_and_never_used_again(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with ActorSystem(dispatchers={"ray": RayHosts(1)}) as system:
        probe = await system.spawn(Probe, dispatcher="ray")
        pid, _ = await probe.ask("where")
        running = probe.ask_nowait(tmp_path)
        await until((tmp_path / str(pid)).exists)
        ports = {it.laddr.port for it in process(pid).net_connections() if it.status == "LISTEN"}
        for connection in process(os.getpid()).net_connections():
            if connection.raddr and connection.raddr.port in ports:
                with socket.socket(fileno=os.dup(connection.fd)) as cut:
                    cut.shutdown(socket.SHUT_RDWR)  # the host lives, and Ray would connect again
        with pytest.raises(AskLost):
            await running
        assert "temporarily unavailable" in caplog.text
        assert (await probe.ask("where"))[0] != pid
        await until(lambda: not lives(pid))


@pytest.mark.campaign
@pytest.mark.ray
async def test_a_host_that_is_lost_before_it_has_started_is_replaced() -> None:
    actors = import_module("ray._private.state").actors
    before = set(actors())
    all_cpus = ray().util.placement_group([{"CPU": 2}] * 2)
    assert all_cpus.wait(60)
    async with ActorSystem(dispatchers={"ray": RayHosts(1)}) as system:
        spawned = asyncio.ensure_future(system.spawn(Probe, dispatcher="ray"))
        await until(lambda: set(actors()) - before)
        (waiting,) = map(ray().ActorID.from_hex, set(actors()) - before)
        import_module("ray._private.worker").global_worker.core_worker.kill_actor(waiting, True)
        ray().util.remove_placement_group(all_cpus)
        assert await (await spawned).ask("where")


@pytest.mark.campaign
@pytest.mark.ray
async def test_a_handler_that_exits_ends_its_host() -> None:
    async with ActorSystem(dispatchers={"ray": RayHosts(1)}) as system:
        probe = await system.spawn(Probe, dispatcher="ray")
        with pytest.raises(AskLost):
            await probe.ask("exit", timeout=60)


@pytest.mark.campaign
@pytest.mark.ray
@pytest.mark.parametrize("concurrency", [1, 3])
async def test_a_lost_host_loses_as_many_asks_as_the_concurrency_of_its_actor(
    tmp_path: Path, concurrency: int
) -> None:
    async with ActorSystem(dispatchers={"ray": RayHosts(1)}) as system:
        probe = await system.spawn(Probe, dispatcher="ray", concurrency=concurrency)
        pid, _ = await probe.ask("where")
        asks = [asyncio.ensure_future(probe.ask_nowait(tmp_path)) for _ in range(5)]
        await until((tmp_path / str(pid)).exists)
        process(pid).kill()
        await asyncio.wait(asks, return_when=asyncio.FIRST_COMPLETED)
        (tmp_path / "go").touch()
        replies = await asyncio.gather(*asks, return_exceptions=True)
    assert list(map(type, replies)) == [AskLost] * concurrency + [tuple] * (5 - concurrency)


KEY = "made-up-key-1234"


@pytest.mark.ray
@pytest.mark.parametrize(
    ("options", "words"),
    [
        (
            {"num_gpus": 1, "start_timeout": 0.5, "runtime_env": {"env_vars": {"A": KEY}}},
            "num_gpus",
        ),
        ({"runtime_env": {"env_vars": {"A": KEY.encode()}}}, "env_vars"),
        ({"runtime_env": {"working_dir": f"/{KEY}"}}, "<hidden>"),
        ({"runtime_env": {"working_dir": f"file:///{KEY}.zip"}}, "runtime_env_agent.log"),
    ],
    ids=["no room", "wrong type", "no URI", "set-up fails"],
)
async def test_no_error_and_no_log_line_has_a_value_of_the_runtime_env(
    options: dict[str, Any],
    words: str,
    caplog: pytest.LogCaptureFixture,
    capfd: pytest.CaptureFixture[str],
) -> None:
    async def spawn() -> None:
        async with ActorSystem(dispatchers={"ray": RayHosts(1, **options)}) as system:
            await system.spawn(Probe, dispatcher="ray")

    with pytest.raises(Exception, match=words) as caught:
        await spawn()
    shown = [*traceback.format_exception(caught.value), caplog.text, *capfd.readouterr()]
    assert KEY not in "".join(shown)


class Putter(Actor[object]):
    def on_receive(self, message: object) -> object:
        return {"weights": ray().put(b"x")} if message == "put" else message


@pytest.mark.ray
async def test_an_object_ref_is_refused_in_a_message_and_in_a_reply() -> None:
    async with ActorSystem(dispatchers={"ray": RayHosts(1)}) as system:
        putter = await system.spawn(Putter, dispatcher="ray")
        for message in [ray().put(b"x")], "put":
            with pytest.raises(
                Unencodable, match="await this ObjectRef of Ray, and send its value"
            ):
                await putter.ask(message)
        assert await putter.ask(await ray().put(b"x")) == b"x"


@pytest.mark.campaign
@pytest.mark.ray
async def test_a_pool_answers_after_the_loss_of_a_node_that_cannot_be_replaced(
    ray_cluster: Any, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    (node,) = ray_cluster.worker_nodes
    hosts = RayHosts(2, num_cpus=2)  # each host fills a node
    async with ActorSystem(dispatchers={"ray": hosts}) as system:
        workers = await system.spawn(pool(Probe, 2), dispatcher="ray")
        hosts._timeout = 1  # only now, because the first start may be slow
        await asyncio.to_thread(ray_cluster.remove_node, node)
        try:
            await until(lambda: "shares a running host" in caplog.text)
            busy = workers.ask_nowait(tmp_path)
            # One worker is busy, so the other one answers these.
            replies = await asyncio.gather(*(workers.ask("where") for _ in range(10)))
            (tmp_path / "go").touch()
            replies.append(await busy)
            assert len(set(replies)) == 1
        finally:
            add_node(ray_cluster, num_cpus=2)


@pytest.mark.campaign
@pytest.mark.ray
async def test_a_pool_becomes_whole_again_after_a_node_is_killed(
    ray_cluster: Any, tmp_path: Path
) -> None:
    (node,) = ray_cluster.worker_nodes
    await until(lambda: ray().available_resources().get("CPU") == 4)  # so each node gets a host
    async with ActorSystem(dispatchers={"ray": RayHosts(2)}) as system:
        workers = await system.spawn(pool(Probe, 2), dispatcher="ray")
        running = await both_workers(workers, tmp_path / "before")
        waiting = [workers.ask_nowait("where") for _ in range(10)]
        raylet = process(node.all_processes["raylet"][0].process.pid)
        for each in raylet, *raylet.children(recursive=True):
            each.kill()
        ray_cluster.remove_node(node, allow_graceful=False)
        try:
            (lost,), (other,) = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
            assert isinstance(lost.exception(), AskLost)
            (tmp_path / "before" / "go").touch()
            await asyncio.gather(other, *waiting)

            running = await both_workers(workers, tmp_path / "after")
            (tmp_path / "after" / "go").touch()
            assert {at for _, at in await asyncio.gather(*running)} == {other.result()[1]}
        finally:
            add_node(ray_cluster, num_cpus=2)


HOME = """
import asyncio, os, sys, ray
from effactor import Actor, ActorSystem
from effactor.hosts import RayHosts

out, sys.stdout = sys.stdout, sys.stderr  # Ray prints, too

class Pid(Actor[str]):
    async def on_receive(self, message):
        await asyncio.sleep(1000 if message == "wait" else 0)
        return os.getpid()

async def main():
    async with ActorSystem(dispatchers={"ray": RayHosts(1)}) as system:
        try:
            await system.spawn(Pid, dispatcher="ray")
        except Exception as error:
            print(ray.is_initialized(), error, file=out)
        ray.init(address="auto", log_to_driver=False)
        ref = await system.spawn(Pid, dispatcher="ray")
        pid, waiting = await ref.ask("pid"), ref.ask_nowait("wait")
        print(pid, file=out, flush=True)
        await asyncio.to_thread(sys.stdin.readline)
        ray.shutdown()
        error, = await asyncio.gather(waiting, return_exceptions=True)
    print(ray.is_initialized(), type(error).__name__, file=out, flush=True)

asyncio.run(main())
"""


@pytest.mark.campaign
@pytest.mark.ray
@pytest.mark.parametrize("end", ["kill -9", "ray.shutdown"])
async def test_hosts_need_ray_init_and_end_with_the_home_or_its_connection(end: str) -> None:
    pipe = subprocess.PIPE
    with subprocess.Popen([sys.executable, "-c", HOME], stdin=pipe, stdout=pipe, text=True) as home:  # noqa: ASYNC220 - nothing else runs
        assert home.stdout is not None
        try:
            assert re.match(r"False .*call ray\.init\(\)", home.stdout.readline())
            pid = int(home.stdout.readline())
            assert lives(pid)
            if end == "ray.shutdown":
                assert home.communicate("\n", timeout=60)[0] == "False AskLost\n"
        finally:
            home.kill()
    await until(lambda: not lives(pid))
