"""Serves the chat from the databases in a folder, and kills the server when you press Enter.

`make demo-chat` runs this script. With `--check` in place of the folder, the script plays the user
itself, and its exit status is 1 if the answer or the payment is wrong.
"""

import json
import os
import signal
import socket
import sqlite3
import subprocess
import sys
from collections.abc import Generator, Iterable
from contextlib import closing, contextmanager, suppress
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple
from uuid import uuid4

import httpx


class Event(NamedTuple):
    """A server-sent event of a turn. Its number is 0 if it is no entry of the progress log."""

    number: int
    type: str
    data: Any = None
    key: str = ""
    is_first: bool = False
    agent: str = ""


class Server:
    """The service in a process of its own. Requests wait at our socket while it starts."""

    def __init__(self, folder: Path, port: int = 0, /, **variables: str) -> None:
        self.folder = folder
        self._variables = os.environ | variables
        self._listener = socket.create_server(("127.0.0.1", port))
        self._listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        self.client = httpx.Client(base_url=self.url, timeout=120, trust_env=False)
        self.process = self._start()

    def _start(self) -> subprocess.Popen[bytes]:
        options = [
            f"--app-dir={Path(__file__).resolve().parent}",
            f"--fd={self._listener.fileno()}",
            "--log-level=warning",
        ]
        return subprocess.Popen(  # noqa: S603
            [sys.executable, "-m", "uvicorn", "chat_service:app", *options],
            cwd=self.folder,
            env=self._variables,
            pass_fds=[self._listener.fileno()],
        )

    @contextmanager
    def killed(self) -> Generator[None]:
        """Kill the process with SIGKILL, and start a new one after the block."""
        self.process.kill()
        self.process.wait()
        yield
        self.process = self._start()

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        self.client.close()
        self._listener.close()

    def put(self, path: str, **body: object) -> int:
        return self.client.put(path, json=body).status_code

    def events(self, turn: str, after: int = 0) -> Generator[Event]:
        headers = {"Last-Event-ID": str(after)}
        with self.client.stream("GET", f"{turn}/events", headers=headers) as response:
            fields: dict[str, str] = {}
            for line in response.raise_for_status().iter_lines():
                if line:
                    name, _, value = line.partition(": ")
                    fields[name] = value
                elif "data" in fields:
                    yield Event(int(fields.pop("id", 0)), **json.loads(fields.pop("data")))

    def next_approval(self, turn: str, after: int = 0) -> Event:
        return next(event for event in self.events(turn, after) if event.type == "approval")

    def payments_to(self, recipient: str) -> list[int]:
        with closing(sqlite3.connect(self.folder / "bank.db")) as bank:
            rows = bank.execute("SELECT euros FROM payments WHERE recipient = ?", [recipient])
            return [euros for [euros] in rows]


def text_of(events: Iterable[Event]) -> str:
    """Put the tokens together, as the page does."""
    texts: dict[str, str] = {}
    for event in events:
        if event.type == "task_chunk":
            if event.is_first:
                texts[event.key] = ""
            texts[event.key] += event.data
    return "".join(texts.values())


def check(server: Server) -> bool:
    turn = f"/chats/{uuid4()}/turns/1"
    server.put(turn, question="Pay Ada 30 euros")
    approval = server.next_approval(turn)
    print("approving:", approval.data["tool"], approval.data["args"])
    server.put(f"{turn}/approvals/{approval.data['id']}", approved=True)
    events = list(islice(server.events(turn, approval.number), 8))
    with server.killed():
        print("kill -9 after:", text_of(events))
    events += server.events(turn, events[-1].number)
    print("after the restart:", text_of(events))
    print("payments to Ada:", server.payments_to("Ada"))
    saved: str = events[-1].data["answer"]
    return text_of(events) == saved and server.payments_to("Ada") == [30]


def serve(server: Server) -> None:
    print(f"Open {server.url}. Press Enter to kill the server, and Ctrl-C to end.", flush=True)
    for _ in sys.stdin:
        with server.killed():
            print("kill -9; a new server is starting", flush=True)
    sys.exit(server.process.wait())  # there is no terminal


def main(argument: str = ".") -> None:
    if argument == "--check":
        with TemporaryDirectory() as name, closing(Server(Path(name), CHAT_MODEL="")) as server:
            sys.exit(0 if check(server) else "the answer or the payment is wrong")
    folder = Path(argument)
    folder.mkdir(parents=True, exist_ok=True)
    port = int(os.environ.get("PORT", "8000"))
    try:
        server = Server(folder, port)
    except OSError as error:
        sys.exit(f"{error.strerror}; choose another port, as in PORT={port + 1}")
    with suppress(KeyboardInterrupt), closing(server):
        serve(server)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the server ends, too
    main(*sys.argv[1:])
