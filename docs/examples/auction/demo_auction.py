"""Runs the auction on three workers, kills one during the bidding, and counts the charges.

`make demo-auction` runs this script. Its exit status is 1 unless the winner is charged once.
"""

import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Generator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from uuid import uuid4

import httpx

from lots import Bid

FOLDER = Path(__file__).parent
BIDDERS = ("Ada", "Bob", "Eve")
WORKERS = 3
TIMEOUT = 120


class Provider(HTTPServer):
    """A fake payment provider. Like a real provider, it charges once for each idempotency key."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), ChargeRequest)
        self.requests = 0
        self.charges: dict[str, Bid] = {}


class ChargeRequest(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        assert isinstance(self.server, Provider)
        bid = Bid(**json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.server.requests += 1
        self.server.charges.setdefault(self.headers["Idempotency-Key"], bid)
        self.send_response_only(204)
        self.end_headers()


def check_time(began: float, goal: str) -> None:
    if time.monotonic() > began + TIMEOUT:
        raise TimeoutError(f"waited {TIMEOUT} s for {goal}")


@dataclass(frozen=True)
class Service:
    client: httpx.Client
    provider: Provider
    environment: dict[str, str]

    def workers(self) -> list[int]:
        """Wait until each worker has answered, and return their process ids."""
        found: set[int] = set()
        began = time.monotonic()
        while len(found) < WORKERS:
            check_time(began, "the workers")
            found.add(self.client.get("/worker").json())
        return sorted(found)

    def open_lot(self, lot: str, seconds: float) -> None:
        command = [sys.executable, "open_lot.py", lot, str(seconds)]
        subprocess.run(command, cwd=FOLDER, env=self.environment, check=True)  # noqa: S603

    def bid(self, lot: str, bid: Bid) -> str:
        """Repeat a bid until a worker answers, and return the answer."""
        path = f"/lots/{lot}/bids/{uuid4()}"
        began = time.monotonic()
        while True:
            check_time(began, "an answer to a bid")
            with suppress(httpx.TransportError):
                response = self.client.put(path, json=asdict(bid))
                if response.status_code != 503:
                    return "accepted" if response.is_success else response.json()["detail"]

    def winning_bid(self, lot: str) -> Bid:
        """Follow a lot, as the page does, until it is paid."""
        began = time.monotonic()
        with self.client.stream("GET", f"/lots/{lot}/events") as events:
            for line in events.iter_lines():
                check_time(began, "the payment")
                if line.startswith("data: {"):
                    state = json.loads(line.removeprefix("data: "))
                    if state["status"] == "paid":
                        return Bid(**state["bids"][0])
        raise ConnectionError("the events ended before the lot was paid")


@contextmanager
def running_service(store: str) -> Generator[Service]:
    """Run the provider, and uvicorn on our socket, where requests wait while the workers start."""
    with Provider() as provider, socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=provider.serve_forever, daemon=True).start()
        environment = os.environ | {
            "EFFACTOR_STORE": store,
            "PROVIDER": f"http://127.0.0.1:{provider.server_port}",
            "NO_PROXY": "127.0.0.1",
        }
        options = [
            f"--workers={WORKERS}",
            f"--fd={listener.fileno()}",
            "--log-level=warning",
            "--timeout-graceful-shutdown=1",  # an open page never ends its request
            # If a worker dies during a health check, uvicorn waits this long before it replaces the
            # worker or shuts down. The default of 5 s would kill workers that start slowly.
            "--timeout-worker-healthcheck=20",
        ]
        with (
            subprocess.Popen(  # noqa: S603
                [sys.executable, "-m", "uvicorn", "auction_service:app", *options],
                cwd=FOLDER,
                env=environment,
                pass_fds=[listener.fileno()],
            ) as uvicorn,
            httpx.Client(
                base_url=f"http://127.0.0.1:{listener.getsockname()[1]}",
                headers={"Connection": "close"},  # so that any worker can get the next request
                timeout=TIMEOUT,
                trust_env=False,
            ) as client,
        ):
            try:
                yield Service(client, provider, environment)
            finally:
                uvicorn.terminate()
                provider.shutdown()


def main(seconds: int) -> str | None:
    """Bid once a second, and return what is wrong at the end."""
    with running_service(os.environ["EFFACTOR_STORE"]) as service:
        workers = service.workers()
        service.open_lot("vase", seconds + 5)
        print(f"The workers {workers} sell a vase. Watch or bid at {service.client.base_url}")
        highest = 0
        for second in range(seconds):
            if second == seconds // 2:
                os.kill(workers[0], signal.SIGKILL)
                print(f"kill -9 {workers[0]}")
            bid = Bid(BIDDERS[second % len(BIDDERS)], 100 + 10 * second)
            answer = service.bid("vase", bid)
            print(f"{bid.bidder} bids €{bid.euros}: {answer}")
            if answer == "accepted":
                highest = bid.euros
            time.sleep(1)
        print("Going once, going twice...")
        winner = service.winning_bid("vase")

    charges = list(service.provider.charges.values())
    print(f"Sold to {winner.bidder} for €{winner.euros}.")
    print(f"Requests to the payment provider: {service.provider.requests}")
    if winner.euros < highest:
        return f"The accepted bid of €{highest} was lost."
    if charges != [winner]:
        return f"The charges are wrong: {charges}"
    print(f"{winner.bidder} was charged once.")
    return None


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1])))
