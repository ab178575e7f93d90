"""Two deployments are two servers, also if their Sentinels use the same service name."""

import subprocess
from dataclasses import dataclass

import pytest
import redis.asyncio
from redis_servers import free_port
from waiting import block_until

from effactor import ActorRef, ActorSystem, Message
from effactor.redis import RedisMailbox

pytestmark = pytest.mark.process


@dataclass(frozen=True)
class Paid(Message[None]):
    order: int


@pytest.fixture
def start_sentinel(tmp_path):
    """Start a Sentinel that calls a server "mymaster", and return its port."""
    processes = []

    def start(server):
        port = free_port()
        settings = tmp_path / f"{port}.conf"
        monitor = f"sentinel monitor mymaster 127.0.0.1 {server.port} 1"
        settings.write_text(f"port {port}\nbind 127.0.0.1\n{monitor}\n", encoding="utf-8")
        log = tmp_path / f"{port}.log"
        command = ["redis-server", settings, "--sentinel"]
        with log.open("wb") as output:
            processes.append(subprocess.Popen(command, cwd=tmp_path, stdout=output))
        block_until(lambda: b"+monitor" in log.read_bytes())
        return port

    yield start
    for process in processes:
        process.kill()
        process.wait()


@pytest.fixture
async def mailbox():
    """Make a mailbox with a key, behind the Sentinels at some ports."""
    managers = []

    def make(key, *ports):
        managers.append(redis.asyncio.Sentinel([("127.0.0.1", port) for port in ports]))
        return RedisMailbox(managers[-1].master_for("mymaster"), key)

    yield make
    for manager in managers:
        for sentinel in manager.sentinels:
            await sentinel.aclose()


async def test_each_message_is_stored_in_the_deployment_of_its_mailbox(
    start_redis, start_sentinel, mailbox
):
    shop = start_redis()
    billing = start_redis()
    async with ActorSystem() as system:
        orders = mailbox("orders", start_sentinel(shop)).ref(system)
        invoices = mailbox("invoices", start_sentinel(billing)).ref(system)
        await orders.tell(Paid(1))
        await invoices.tell(Paid(1))
        # Stored addresses have only the service name.
        await system.run_free(ActorRef.at("redis://mymaster/orders").free_tell(Paid(2)))
        with pytest.raises(ValueError, match="'refunds' may be at the Sentinel localhost:"):
            await system.run_free(ActorRef.at("redis://mymaster/refunds").free_tell(Paid(3)))
    assert [server.do("XLEN", "orders") for server in (shop, billing)] == [b":2", b":0"]
    assert [server.do("XLEN", "invoices") for server in (shop, billing)] == [b":0", b":1"]


async def test_two_deployments_cannot_share_an_address(start_redis, start_sentinel, mailbox):
    async with ActorSystem() as system:
        mailbox("orders", start_sentinel(start_redis())).ref(system)
        with pytest.raises(ValueError, match="would have the same address"):
            mailbox("orders", start_sentinel(start_redis())).ref(system)


async def test_lists_that_share_a_sentinel_are_one_deployment(start_redis, start_sentinel, mailbox):
    shop = start_redis()
    first = start_sentinel(shop)
    second = start_sentinel(shop)
    async with ActorSystem() as system:
        await mailbox("orders", first).ref(system).tell(Paid(1))
        await mailbox("orders", second, first).ref(system).tell(Paid(2))
        await system.run_free(ActorRef.at("redis://mymaster/refunds").free_tell(Paid(3)))
    assert [shop.do("XLEN", key) for key in ("orders", "refunds")] == [b":2", b":1"]
