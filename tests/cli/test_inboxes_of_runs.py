"""What `effactor runs show` and `effactor outbox` say of inboxes."""

import asyncio
import json
import re
from typing import Any

import inbox_runs
import pytest
from shell import Shell

from effactor import Actor, ActorRef, ActorSystem, virtual

pytestmark = pytest.mark.thorough


class Pool(Actor[Any], persistent="listed-pool"):
    def save_state(self) -> int:
        return 0

    def load_state(self, state: int) -> None: ...

    async def on_receive(self, waiter: ActorRef[Any]) -> None:
        await waiter.tell(inbox_runs.Device("b"))


def show(shell: Shell, run: str, *options: str) -> str:
    said = shell.effactor("runs", "show", "lab.db", run, *options)
    assert said.status == 0
    return said.out


def test_show_names_the_waits_and_messages_of_inboxes(shell: Shell) -> None:
    asyncio.run(inbox_runs.fill("lab.db"))
    text = re.sub(r"[\d-]{10} [\d:]{8}", "TIME", show(shell, "job-7"))
    assert "TIME  message for an inbox, unread -> 'note'\n" in text
    assert (
        "TIME  message in the inbox of Device -> Device(name='<b>a</b>', password=<hidden>)\n"
        in text
    )
    assert "\nwaits for a message in the inbox of Device\n" in text
    assert "\npending since TIME: message for an inbox -> 'later'\n" in text
    assert "signal" not in text
    assert "tell the inbox of the run 'job-7' Device(" in show(shell, "grant-1")
    assert "as the inbox of the run 'job-7'" in show(shell, "grant-1", "--format", "mermaid")
    data = show(shell, "job-7", "--json")
    assert "\\tinbox" not in data
    assert [each["kind"] for each in json.loads(data)["inbox"]] == ["message"]


def test_the_outbox_names_the_run_of_an_inbox(shell: Shell) -> None:
    async def main() -> None:
        await inbox_runs.fill("lab.db")
        async with ActorSystem(store="lab.db") as system:
            await system.ask(virtual(Pool, "lab"), inbox_runs.REFS["job-7"])

    asyncio.run(main())
    listed = shell.effactor("outbox", "list", "lab.db").out
    assert "/lab -> the inbox of the run 'job-7'\n" in listed
