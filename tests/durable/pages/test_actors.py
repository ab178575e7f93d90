"""What `effactor ui` shows of a service that has only actors, and who holds an actor's lease."""

import asyncio
import os
import socket
import sys
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from typing import Final

import pytest
from lease_rows import query
from lives import Book, Note, outsider, process, ticking
from ui_clients import HOSTILE, approval, text_of, viewing
from waiting import until

from effactor import ActorSystem, virtual
from effactor_interpreters.live import world

pytestmark = pytest.mark.process

VIEWS: Final = ("./", "actors", "limits", "replicas")
HANGING_SERVICE: Final = """
import asyncio, sys
from effactor import Actor, ActorSystem, virtual

class Cart(Actor[str], persistent="cart"):
    async def on_receive(self, item):
        if item == "hang":
            print("hangs", flush=True)
            await asyncio.sleep(600)

    def save_state(self):
        return "tea"

    def load_state(self, state):
        pass

async def main(where, *items):
    async with ActorSystem(store=where, service="carts"):
        await virtual(Cart, "bob").ask("tea")
        for item in items:
            await virtual(Cart, "ada").ask(item)

asyncio.run(main(*sys.argv[1:]))
"""


async def read(where: str, path: str) -> str:
    async with viewing(where) as web:
        page = await web.get(path)
    assert page.status_code == 200, text_of(page)
    return text_of(page)


@asynccontextmanager
async def hanging_service(where: str, *items: str) -> AsyncGenerator[str]:
    """Run a process whose handler hangs after *items*, and give its pid and host. Then kill it."""
    command = [sys.executable, "-c", HANGING_SERVICE, where, *items, "hang"]
    service = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE)
    try:
        assert service.stdout is not None
        assert await ticking(service.stdout.readline()) == b"hangs\n"
        yield f"pid {service.pid} on {socket.gethostname()}"
    finally:
        service.kill()
        await service.communicate()


async def change_leases(where: str, assignment: str) -> None:
    async with ActorSystem(store=where, service="carts") as system:
        await query(system, f"UPDATE effactor_actors SET {assignment} WHERE holder <> ''")  # noqa: S608


async def test_a_lease_names_the_pid_and_the_host_of_its_holder(where: str) -> None:
    async with hanging_service(where, "tea") as holder:
        assert f"by {holder} cart/bob 'tea' free" in await read(where, "actors")


async def test_a_lease_is_shown_in_the_first_handler_of_an_actor(where: str) -> None:
    async with hanging_service(where) as holder:
        pass
    await change_leases(where, "expires = expires + 3600")
    assert f"cart/ada No state yet held by {holder}" in await read(where, "actors")
    assert holder in await read(where, "actors?id=ad")
    assert holder not in await read(where, "actors?id=b")


async def test_an_actor_in_its_first_handler_is_listed_only_under_its_own_name(where: str) -> None:
    async with hanging_service(where):
        pass
    await change_leases(where, "name = 'wish/ada'")
    of_carts = await read(where, "actors?name=cart")
    assert "wish/ada" not in of_carts
    assert "cart wish" in of_carts  # the choice of names
    of_wishes = await read(where, "actors?name=wish")
    assert "wish/ada No state yet" in of_wishes
    assert "No actor has stored" not in of_wishes


async def test_the_lease_of_a_killed_process_is_shown_as_expired(where: str) -> None:
    async with hanging_service(where, "tea") as holder:
        pass
    await change_leases(where, "expires = expires - 20 * 3600")
    assert f"cart/ada 'tea' expired 20 h ago, held by {holder}" in await read(where, "actors")


async def test_any_host_name_can_be_stored_and_is_escaped(
    where: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(world, "gethostname", lambda: f"{HOSTILE}\udcff")
    async with ActorSystem(store=where) as system, viewing(where) as web:
        await system.tell(virtual(Book, "b"), Note("slow", seconds=600))
        await until(lambda: query(system, "SELECT 1 FROM effactor_actors WHERE holder <> ''"))
        page = await web.get("actors")
        await system.shutdown("now")
    assert f"pid {os.getpid()} on {HOSTILE}" in text_of(page)
    assert "<script" not in page.text


async def test_no_view_misses_a_worker_if_the_service_has_only_actors(where: str) -> None:
    async with ActorSystem(store=where):
        await virtual(Book, "b").ask(Note("tea"))
        for path in VIEWS:
            text = await read(where, path)
            assert "Timers do not fire" not in text
            assert "no replica" not in text
        assert "Its persistent actors are under Actors" in await read(where, "./")
        assert "book/b ['tea'] free" in await read(where, "actors")


async def test_a_worker_is_missed_once_it_has_left(where: str) -> None:
    async with process(approval, path=where):
        pass
    assert "Timers do not fire" in await read(where, "actors")


async def test_a_worker_is_missed_if_a_run_was_started_before_the_first_worker(where: str) -> None:
    async with outsider(approval, path=where) as durable:
        await durable.start(approval(), id="early")
    assert "Timers do not fire" in await read(where, "./")
