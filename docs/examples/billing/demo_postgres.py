"""Bills 5,000 customers on two replicas, kills one, and audits the payments.

`make demo-postgres` runs this script. EFFACTOR_STORE is the URL of Postgres, where the demo creates
a schema and drops it; without a URL it uses SQLite. CUSTOMERS is their number, and LEASE the
seconds until the takeover. The exit status is 1 unless each customer has paid once.
"""

import asyncio
import os
import socket
import subprocess
import sys
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager, suppress
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory
from uuid import uuid4

import httpx
import uvicorn
from fastapi import FastAPI, Request, Response

from fake_gateway import Customer, FakeGateway

CUSTOMERS = int(os.environ.get("CUSTOMERS", "5000"))
DAY = "2030-01-01"
SETTINGS = {
    "WEBHOOK_TIMEOUT": str(1 + CUSTOMERS / 100),  # with more customers, webhooks come later
    "RETRY_AFTER_DAYS": "0.00001",  # about a second
    "NO_PROXY": "127.0.0.1",
}
WEBHOOK_SENDERS = 32

Process = subprocess.Popen[bytes]


def new_customer(number: int) -> Customer:
    declines = 1 if number % 10 == 9 else 0
    webhooks = (1, 1, 1, 1, 2, 2, 0)[number % 7]
    return Customer(f"customer-{number}", renews_on=1, declines=declines, webhooks=webhooks)


@asynccontextmanager
async def empty_database() -> AsyncGenerator[str]:
    url = os.environ.get("EFFACTOR_STORE")
    if not url:
        with TemporaryDirectory() as folder:
            yield f"{folder}/billing.db"
        return
    schema = f"billing_demo_{uuid4().hex[:12]}"
    asyncpg = import_module("asyncpg")  # it has no types, and SQLite does not need it
    connection = await asyncpg.connect(url)
    try:
        await connection.execute(f"CREATE SCHEMA {schema}")
        try:
            yield f"{url}{'&' if '?' in url else '?'}schema={schema}"
        finally:
            await connection.execute(f"DROP SCHEMA {schema} CASCADE")
    finally:
        await connection.close()


def listen() -> socket.socket:
    listener = socket.create_server(("127.0.0.1", 0))
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return listener


def url_of(listener: socket.socket) -> str:
    return f"http://127.0.0.1:{listener.getsockname()[1]}"


@contextmanager
def replica(front: socket.socket, database: str, gateway_url: str) -> Generator[Process]:
    """Run the service. All replicas accept from one socket, as the workers of uvicorn do."""
    options = ["--factory", "--fd", str(front.fileno()), "--log-level", "warning"]
    with subprocess.Popen(  # noqa: S603
        [sys.executable, "-m", "uvicorn", "billing_service:create_app", *options],
        cwd=Path(__file__).parent,
        env=os.environ | SETTINGS | {"DATABASE": database, "GATEWAY": gateway_url},
        pass_fds=[front.fileno()],
    ) as process:
        try:
            yield process
        finally:
            process.kill()


class Killer:
    """Kills a replica at the worst moment: its charge is booked, and it has no answer yet."""

    def __init__(self, gateway: FakeGateway) -> None:
        self.gateway = gateway
        self.replicas: dict[str, Process] = {}  # by the URL under which each knows the gateway
        self.victim: Process | None = None

    async def intercept(
        self, request: Request, respond: Callable[[Request], Awaitable[Response]]
    ) -> Response:
        response = await respond(request)
        paid = len(self.gateway.payments)
        if self.victim is None and request.method == "PUT" and paid > CUSTOMERS // 3:
            self.victim = self.replicas[str(request.base_url).removesuffix("/")]
            self.victim.kill()
            print(f"$ kill -9 {self.victim.pid}   # {paid:,} customers have paid", flush=True)
        return response

    def check_the_others(self) -> None:
        for process in self.replicas.values():
            if process is not self.victim and process.poll() is not None:
                raise RuntimeError(f"a replica has ended with the status {process.returncode}")


@asynccontextmanager
async def serving(app: FastAPI, listeners: list[socket.socket]) -> AsyncGenerator[None]:
    server = uvicorn.Server(uvicorn.Config(app, log_level="warning", lifespan="off"))
    server.config.load()
    server.lifespan = server.config.lifespan_class(server.config)
    await server.startup(listeners)  # `serve` would keep Ctrl-C from ending the demo
    try:
        yield
    finally:
        await server.shutdown()


async def bill(service: httpx.AsyncClient, killer: Killer) -> dict[str, int]:
    """Start the day, and return its progress at the end."""
    next_report = 0.0
    while True:
        killer.check_the_others()
        with suppress(httpx.TransportError):  # the request may meet the kill
            response = await service.put(f"/days/{DAY}")
            status = response.raise_for_status().json()
            if status["state"] != "running" or time.monotonic() > next_report:
                print(f"{status['id']}: {status['state']}, {status['progress']}", flush=True)
                next_report = time.monotonic() + 10
            if status["state"] != "running":
                counts: dict[str, int] = status["progress"]
                return counts
        await asyncio.sleep(0.5)


async def main() -> bool:
    gateway = FakeGateway(map(new_customer, range(CUSTOMERS)))
    killer = Killer(gateway)
    app = gateway.create_app()
    app.middleware("http")(killer.intercept)

    async with AsyncExitStack() as stack:
        database = await stack.enter_async_context(empty_database())
        engine = "Postgres" if database.startswith("postgres") else "SQLite"
        print(f"Two replicas on {engine} bill {CUSTOMERS:,} customers.", flush=True)
        front = stack.enter_context(listen())
        backs = [stack.enter_context(listen()) for _ in range(2)]
        await stack.enter_async_context(serving(app, backs))
        for url in map(url_of, backs):
            killer.replicas[url] = stack.enter_context(replica(front, database, url))
        service = httpx.AsyncClient(base_url=url_of(front), trust_env=False)
        await stack.enter_async_context(service)
        for _ in range(WEBHOOK_SENDERS):
            sender = asyncio.create_task(gateway.send_webhooks(service))
            stack.callback(sender.cancel)
        counts = await bill(service, killer)

    repeated = gateway.requests.total() - len(gateway.requests)
    print(f"{len(gateway.requests):,} charges, and {repeated} repetitions with the same key")
    wrong = [name for name in gateway.customers if gateway.payments[name] != 1]
    for name in wrong[:20]:
        print(f"{name} has paid {gateway.payments[name]} times")
    return not wrong and killer.victim is not None and counts.get("paid") == CUSTOMERS


if __name__ == "__main__":
    if not asyncio.run(asyncio.wait_for(main(), 180 + CUSTOMERS / 5)):
        sys.exit("the demo failed")
    print("Each customer has paid once.")
