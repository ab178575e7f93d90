import asyncio

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from kettle import boil, brew, grind

from effactor.interpreters import explore


def test_the_water_boils():
    for _ in range(2):
        assert boil() == 100


def test_the_tea_is_brewed():
    verdict = explore(lambda sim: sim.run_all([brew() for _ in range(10)]), schedules=2)
    assert verdict.ok


@pytest.mark.explore(schedules=1)
async def test_two_mills_grind_at_once():
    mills = [asyncio.to_thread(grind, 50_000) for _ in range(2)]
    assert await asyncio.gather(*mills) == [50_000, 50_000]


@settings(max_examples=5)
@given(beans=st.integers(10_000, 11_000).map(grind))
def test_each_bean_is_ground(beans):
    assert grind(beans) == beans
