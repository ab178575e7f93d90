"""Bills 1,000 customers on two replicas, kills one, and audits the payments.

`make demo-postgres` runs this script. EFFACTOR_STORE is the URL of Postgres, where the demo creates
a database and drops it; without a URL it uses SQLite. CUSTOMERS is their number, and LEASE the
seconds until the takeover. The exit status is 1 unless each customer has paid once, according to
both the gateway and the service's tables.
"""

import asyncio
import os
import socket
import subprocess
import sys
import time
from collections.abc import AsyncGenerator, Generator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from uuid import uuid4

import httpx
import uvicorn
from fastapi import FastAPI, Request, Response
from sqlalchemy import make_url, select, text
from sqlalchemy.ext.asyncio import create_async_engine
from starlette.requests import ClientDisconnect

from fake_gateway import Card, FakeGateway
from models import Customer, connect, create_tables, sessions

CUSTOMERS = int(os.environ.get("CUSTOMERS", "1000"))
DAY = "2030-01-01"
SETTINGS = {
    "WEBHOOK_TIMEOUT": str(1 + CUSTOMERS / 100),  # with more customers, webhooks come later
    "RETRY_AFTER_DAYS": "0.00001",  # about a second
    "NO_PROXY": "127.0.0.1",
}
WEBHOOK_SENDERS = 32

Process = subprocess.Popen[bytes]


def new_card(number: int) -> Card:
    declines = 1 if number % 10 == 9 else 0
    webhooks = (1, 1, 1, 1, 2, 2, 0)[number % 7]
    return Card(declines, webhooks)


@asynccontextmanager
async def empty_database(folder: str) -> AsyncGenerator[str]:
    store = os.environ.get("EFFACTOR_STORE")
    if not store:
        yield f"sqlite+aiosqlite:///{folder}/billing.db"
        return
    url = make_url(store).set(drivername="postgresql+asyncpg")
    name = f"billing_demo_{uuid4().hex[:12]}"
    engine = create_async_engine(url, isolation_level="AUTOCOMMIT")
    try:
        async with engine.connect() as connection:
            await connection.execute(text(f"CREATE DATABASE {name}"))
            try:
                yield url.set(database=name).render_as_string(hide_password=False)
            finally:
                await connection.execute(text(f"DROP DATABASE {name} WITH (FORCE)"))
    finally:
        await engine.dispose()


def listen() -> socket.socket:
    listener = socket.create_server(("127.0.0.1", 0))
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return listener


def url_of(listener: socket.socket) -> str:
    return f"http://127.0.0.1:{listener.getsockname()[1]}"


@contextmanager
def replica(
    front: socket.socket, folder: str, database: str, gateway_url: str
) -> Generator[Process]:
    """Run the service. All replicas accept from one socket, as the workers of uvicorn do."""
    options = ["--factory", "--fd", str(front.fileno()), "--log-level", "warning"]
    options += ["--app-dir", str(Path(__file__).resolve().parent)]
    with subprocess.Popen(  # noqa: S603
        [sys.executable, "-m", "uvicorn", "billing_service:create_app", *options],
        cwd=folder,
        env=os.environ | SETTINGS | {"DATABASE_URL": database, "GATEWAY": gateway_url},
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

    async def respond(self, request: Request) -> Response:
        try:
            content = await request.body()
        except ClientDisconnect:  # its replica has been killed
            return Response(status_code=400)
        answer = self.gateway.respond(
            httpx.Request(request.method, str(request.url), content=content)
        )
        paid = len(self.gateway.payments)
        if self.victim is None and request.method == "PUT" and paid > CUSTOMERS // 3:
            self.victim = self.replicas[str(request.base_url).removesuffix("/")]
            self.victim.kill()
            print(f"$ kill -9 {self.victim.pid}   # {paid:,} customers have paid", flush=True)
        return Response(answer.content, answer.status_code)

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
    """Start the day, and count its invoices at the end."""
    next_report = 0.0
    while True:
        killer.check_the_others()
        with suppress(httpx.TransportError):  # a request may meet the kill
            # With the default timeout of 5 seconds, a busy machine shows no progress for minutes.
            started = await service.put(f"/days/{DAY}", timeout=60)
            state = started.raise_for_status().json()["state"]
            invoices = await service.get(f"/days/{DAY}", timeout=60)
            counts: dict[str, int] = invoices.raise_for_status().json()
            if state != "running" or time.monotonic() > next_report:
                print(f"day/{DAY}: {state}, {counts}", flush=True)
                next_report = time.monotonic() + 10
            if state != "running":
                return counts
        await asyncio.sleep(0.5)


async def months_paid(database: str) -> dict[str, int]:
    async with connect(database), sessions() as session:
        return {each.name: each.months_paid for each in await session.scalars(select(Customer))}


async def main() -> bool:
    gateway = FakeGateway({f"customer-{number}": new_card(number) for number in range(CUSTOMERS)})
    killer = Killer(gateway)
    app = FastAPI()
    app.add_api_route("/charges/{key:path}", killer.respond, methods=["GET", "PUT"])

    async with AsyncExitStack() as stack:
        folder = stack.enter_context(TemporaryDirectory())
        database = await stack.enter_async_context(empty_database(folder))
        customers = [Customer(name=name, renews_on=1, cents=900) for name in gateway.cards]
        await create_tables(database, *customers)
        engine = "Postgres" if database.startswith("postgres") else "SQLite"
        print(f"Two replicas on {engine} bill {CUSTOMERS:,} customers.", flush=True)
        front = stack.enter_context(listen())
        backs = [stack.enter_context(listen()) for _ in range(2)]
        await stack.enter_async_context(serving(app, backs))
        for url in map(url_of, backs):
            killer.replicas[url] = stack.enter_context(replica(front, folder, database, url))
        service = httpx.AsyncClient(base_url=url_of(front), trust_env=False)
        await stack.enter_async_context(service)
        for _ in range(WEBHOOK_SENDERS):
            sender = asyncio.create_task(gateway.send_webhooks(service))
            stack.callback(sender.cancel)
        counts = await bill(service, killer)
        months = await months_paid(database)

    repeated = gateway.requests.total() - len(gateway.requests)
    print(f"{len(gateway.requests):,} charges, and {repeated} repetitions with the same key")
    wrong = [name for name in gateway.cards if gateway.payments[name] != 1 or months[name] != 1]
    for name in wrong[:20]:
        print(f"{name} has paid {gateway.payments[name]} times, for {months[name]} months")
    return not wrong and killer.victim is not None and counts.get("paid") == CUSTOMERS


if __name__ == "__main__":
    if not asyncio.run(asyncio.wait_for(main(), 180 + CUSTOMERS / 2)):
        sys.exit("the demo failed")
    print("Each customer has paid once.")
