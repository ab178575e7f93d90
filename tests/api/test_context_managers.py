"""Any exception passes through the library's `with` blocks as it is."""

import re
from collections.abc import AsyncGenerator, Generator
from contextlib import suppress
from pathlib import Path
from traceback import extract_tb
from typing import Final

import pytest
from ordinary_classes import FrozenError

from effactor._internal.context_managers import asynccontextmanager, contextmanager

ROOT: Final = Path(__file__).parents[2]


@contextmanager
def block(ends: list[str]) -> Generator[str]:
    try:
        with suppress(KeyError):
            yield "inside"
    except ValueError as error:
        raise RuntimeError("replaced") from error
    finally:
        ends.append("ended")


@asynccontextmanager
async def async_block(ends: list[str]) -> AsyncGenerator[str]:
    with block(ends) as value:
        yield value


async def raise_in_blocks(error: BaseException, ends: list[str]) -> BaseException | None:
    try:
        async with async_block(ends):
            with block(ends):
                raise error
    except BaseException as raised:
        return raised
    return None


async def test_an_exception_passes_with_its_own_traceback() -> None:
    for error in (FrozenError("no"), StopIteration(), StopAsyncIteration(), GeneratorExit()):
        ends: list[str] = []
        assert await raise_in_blocks(error, ends) is error
        assert [frame.name for frame in extract_tb(error.__traceback__)] == ["raise_in_blocks"]
        assert ends == ["ended", "ended"]


async def test_a_block_may_catch_or_replace_an_exception() -> None:
    async with async_block([]) as value:
        raise KeyError(value)
    with pytest.raises(RuntimeError, match="replaced"):
        async with async_block([]):
            raise ValueError(value)


def test_a_decorator_enters_a_new_block_for_each_call() -> None:
    ends: list[str] = []
    count = block(ends)(ends.__len__)
    assert [count(), count()] == [0, 1]


@pytest.mark.thorough
def test_only_what_pytest_always_loads_uses_the_decorators_of_contextlib() -> None:
    """Those modules must not import `effactor`. Others import `_internal.context_managers`."""
    pattern = re.compile(r"from contextlib import .*contextmanager|@contextlib\.\w*contextmanager")
    files = [*(ROOT / "effactor").rglob("*.py"), *(ROOT / "interpreters").rglob("*.py")]
    users = {file.name for file in files if pattern.search(file.read_text("utf-8"))}
    assert users == {"current_test.py", "hooks.py", "session_summary.py", "terminal.py"}
