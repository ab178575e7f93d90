"""The work that many asks at the same time do not cause; `benchmarks/load.py` has their times."""

import asyncio
import gc
import weakref
from typing import Any
from unittest.mock import patch

import pytest

from effactor import Actor, ActorSystem, MemoryMailbox, handler, pool
from effactor.actors._mailbox_order_and_overflow import FifoInbox
from effactor.errors import MailboxFull
from effactor_interpreters.runtime.state.envelope import MessageEnvelope

MANY = 200


class Note:
    """A message whose life can be followed."""


class Echo(Actor[int | Note | asyncio.Event]):
    @handler
    async def echo(self, message: int) -> int:
        await asyncio.sleep(0)  # so that the other asks wait in the mailbox
        return message

    @handler
    async def note(self, _: Note) -> None:
        await asyncio.sleep(0)

    @handler
    async def wait(self, event: asyncio.Event) -> None:
        await event.wait()


def counted(kind: type[Any], method: str) -> Any:
    """Count the calls of a method within a `with` block."""
    return patch.object(kind, method, autospec=True, side_effect=getattr(kind, method))


@pytest.mark.parametrize(
    ("actor", "mailbox"),
    [(Echo, None), (Echo, MemoryMailbox(MANY)), (pool(Echo, 4), None)],
    ids=["plain", "bounded", "pool"],
)
def test_asks_that_wait_get_no_envelope_that_nobody_reads(actor: Any, mailbox: Any) -> None:
    async def main() -> None:
        async with ActorSystem() as system:
            ref = await system.spawn(actor, mailbox=mailbox)
            with counted(MessageEnvelope, "__init__") as envelopes:
                assert await asyncio.gather(*map(ref.ask, range(MANY))) == list(range(MANY))
            assert envelopes.call_count == 0

    asyncio.run(main(), debug=False)


def test_a_full_mailbox_is_not_searched_for_each_ask_that_waits_for_room() -> None:
    async def main() -> None:
        async with ActorSystem() as system:
            ref = await system.spawn(Echo, mailbox=MemoryMailbox(10))
            with counted(FifoInbox, "sweep") as sweeps:
                assert await asyncio.gather(*map(ref.ask, range(MANY))) == list(range(MANY))
            assert sweeps.call_count == 1

    asyncio.run(main())


def test_a_cancelled_ask_without_an_envelope_makes_room_before_its_task_runs_again() -> None:
    async def main() -> None:
        async with ActorSystem() as system:
            ref = await system.spawn(Echo, mailbox=MemoryMailbox(1, overflow="reject"))
            end = asyncio.Event()
            await ref.tell(end)
            await asyncio.sleep(0)
            waiting = asyncio.create_task(ref.ask(1))
            await asyncio.sleep(0)
            try:
                with pytest.raises(MailboxFull):
                    ref.tell_nowait(2)
                waiting.cancel()
                ref.tell_nowait(3)
            finally:
                end.set()

    asyncio.run(main(), debug=False)


@pytest.mark.parametrize("mailbox", [None, MemoryMailbox(MANY)], ids=["plain", "bounded"])
def test_the_timer_of_an_ask_that_was_replied_to_does_not_keep_its_message(mailbox: Any) -> None:
    async def main() -> None:
        async with ActorSystem() as system:
            ref = await system.spawn(Echo, mailbox=mailbox)
            note = Note()
            kept = weakref.ref(note)
            await ref.ask(note, timeout=3600)
            del note
            await ref.ask(1)
            gc.collect()
            assert kept() is None

    asyncio.run(main())
