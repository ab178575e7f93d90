"""A live test that hangs fails soon, says where it waits, and holds up no other test."""

import hanging
import pytest

HANGS = """
import asyncio
from effactor import Actor
from effactor import ActorSystem
from worlds import WORLDS

class Silent(Actor):
    async def on_receive(self, message):
        await asyncio.Event().wait()  # the handler's place

class Beats(Actor):
    async def on_receive(self, message):
        self.context.every(1.0, "beat")

async def ask(system, kind=Silent):
    ref = await system.spawn(kind)
    await ref.ask("?")  # the asker's place
    await asyncio.Event().wait()

def test_in_a_world():
    WORLDS[0].run(ask)

def test_with_a_timer_that_repeats():
    WORLDS[0].run(lambda system: ask(system, Beats))

def test_in_a_loop_of_its_own():
    async def main():
        async with ActorSystem("bank") as system:
            await asyncio.wait_for(ask(system), 3600)
    asyncio.run(main())

def test_that_does_not_hang(): ...
"""


@pytest.mark.thorough
def test_a_live_test_that_hangs_fails_with_the_places_where_it_waits(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(hanging, "SILENCE_TIMEOUT", 0.1)
    monkeypatch.setattr(hanging, "CPU_TIMEOUT", 0.5)
    pytester.makepyfile(HANGS)
    result = pytester.runpytest("-p", "no:asyncio")
    result.assert_outcomes(failed=3, passed=1)
    result.stdout.fnmatch_lines(
        ["E *nothing has happened for 0.1 s: the test hangs*", "E * # the asker's place"]
    )
    assert result.stdout.str().count("# the handler's place") >= 2
    result.stdout.fnmatch_lines(["E *the event loop has worked for 0.5 s: the test hangs*"])
