"""A wait whose condition never holds fails its test."""

import pytest
from waiting import block_until, eventually, until
from worlds import World, in_one_world


@in_one_world
async def test_until_raises_after_its_time(world: World) -> None:
    async def is_true() -> bool:
        return False

    with pytest.raises(TimeoutError, match="waited for 1 s"):
        await until(is_true, seconds=1)


@pytest.mark.thorough
@in_one_world
async def test_eventually_shows_what_it_has_found(world: World) -> None:
    with pytest.raises(AssertionError, match="found 1, expected 2"):
        await eventually(lambda: 1, 2)


def test_block_until_raises_after_its_time() -> None:
    with pytest.raises(TimeoutError, match="until it rains"):
        block_until(lambda: False, "it rains", seconds=0)
