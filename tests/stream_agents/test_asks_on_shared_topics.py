"""If several agents read the topic of an ask, the asked agent replies, and no failure is lost."""

import asyncio
import subprocess
import sys
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, Final

import pytest
from stream_agents import deployments
from stream_agents.deployments import Deploy, Deployment, brokers
from waiting import eventually, until

from effactor.brokers import MemoryBroker
from effactor.errors import AskTimeout
from effactor.stream_agents import App, StreamT
from effactor.topics._codecs import TopicEnvelope


@pytest.fixture(params=brokers("kafka"))
def deploy(request: pytest.FixtureRequest) -> Deploy:
    return deployments.deploy(request)


@pytest.mark.parametrize("is_forwarded", [False, True])
def test_another_agent_neither_replies_nor_loses_the_event(
    deploy: Deploy, is_forwarded: bool
) -> None:
    async def scenario(deployment: Deployment) -> None:
        app = deployment.app()
        amounts = app.topic(f"{app.id}-amounts", value_type=int, partitions=1)
        checked = app.topic(f"{app.id}-checked", value_type=int, partitions=1)
        attempts: list[int] = []
        audited: list[int] = []

        @app.agent(checked if is_forwarded else amounts, name="audit")
        async def audit(stream: StreamT[int]) -> AsyncIterator[int]:
            async for amount in stream:
                attempts.append(amount)
                if len(attempts) == 1:
                    raise ConnectionError
                yield -1
                audited.append(amount)

        @app.agent(amounts, name="double")
        async def double(stream: StreamT[int]) -> AsyncIterator[int]:
            async for amount in stream.through(checked) if is_forwarded else stream:
                await until(lambda: audited)
                yield 2 * amount

        await app.start()
        assert await double.ask(21, timeout=90) == 42
        assert attempts == [21, 21]

    deploy(scenario)


def test_every_agent_replies_to_a_forwarded_ask_that_names_no_agent(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        app = deployment.app()
        amounts = app.topic(f"{app.id}-amounts", value_type=int, partitions=1)
        checked = app.topic(f"{app.id}-checked", value_type=int, partitions=1)
        results = app.topic(f"{app.id}-results", value_type=int, partitions=1)
        replies: set[int] = set()

        @app.agent(checked, name="negate")
        async def negate(stream: StreamT[int]) -> AsyncIterator[int]:
            async for amount in stream:
                yield -amount

        @app.agent(amounts, name="double")
        async def double(stream: StreamT[int]) -> AsyncIterator[int]:
            async for amount in stream.through(checked):
                yield 2 * amount

        @app.agent(results, name="collect")
        async def collect(stream: StreamT[int]) -> None:
            async for reply in stream:
                replies.add(reply)

        await app.start()
        request = TopicEnvelope(21, "id", reply_to=results.name)  # as Faust asks
        await app._connected().actor_system.publish(amounts.parts[0], request)
        await until(lambda: replies == {-21, 42})

    deploy(scenario)


def test_only_the_asked_agent_sends_a_reply_to_a_third_agent(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        app = deployment.app()
        amounts = app.topic(f"{app.id}-amounts", value_type=int, partitions=1)
        audited: list[int] = []
        replies: list[int] = []

        @app.agent(amounts, name="audit")
        async def audit(stream: StreamT[int]) -> AsyncIterator[int]:
            async for amount in stream:
                yield -1
                audited.append(amount)

        @app.agent(amounts, name="double")
        async def double(stream: StreamT[int]) -> AsyncIterator[int]:
            async for amount in stream:
                await until(lambda: audited)
                yield 2 * amount

        @app.agent(app.topic(f"{app.id}-results", value_type=int, partitions=1), name="collect")
        async def collect(stream: StreamT[int]) -> None:
            async for reply in stream:
                replies.append(reply)  # noqa: PERF401 - the stream does not end

        await app.start()
        await double.send(value=21, reply_to=collect)
        await until(lambda: replies)
        assert replies == [42]

    deploy(scenario)


@pytest.mark.parametrize("deploy", [brokers()[0], brokers("kafka")[-1]], indirect=True)
def test_a_failed_ask_is_a_dead_letter_whoever_has_sent_it(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        app = deployment.app(reply_topics=[f"{deployment.id}-back"])
        amounts = app.topic(f"{app.id}-amounts", value_type=int, partitions=1)

        @app.agent(amounts, name="refuse")
        async def refuse(stream: StreamT[int]) -> None:
            async for amount in stream:
                raise ValueError(amount)

        async def reasons() -> list[str]:
            dead_letters = await system.groups.broker.dead_letters(group=refuse.group)
            return [dead_letter.reason.partition("in an ask: ")[2] for dead_letter in dead_letters]

        await app.start()
        system = app._connected().system
        with pytest.raises(ValueError, match="1"):
            await refuse.ask(1)
        request = TopicEnvelope(2, "id", reply_to=f"{app.id}-back")
        await app._connected().actor_system.publish(amounts.parts[0], request)
        await eventually(reasons, ["ValueError(1)", "ValueError(2)"])
        assert [each.message for each in app._connected().actor_system.dead_letters] == [1, 2]

    deploy(scenario)


async def test_a_timeout_names_the_consumer_group_that_should_have_replied() -> None:
    app = App("shop")
    may_continue = asyncio.Event()

    @app.agent(name="slow")
    async def slow(stream: StreamT[int]) -> None:
        async for _ in stream:
            await may_continue.wait()

    async with app:
        with pytest.raises(AskTimeout, match="consumer group 'shop-slow'"):
            await slow.ask(1, timeout=0.01)
        may_continue.set()


@pytest.mark.parametrize("sender", ["worker", "client"])
async def test_an_error_that_an_ask_raises_is_not_logged_as_unseen(
    caplog: pytest.LogCaptureFixture, sender: str
) -> None:
    async def refuse(stream: StreamT[int]) -> None:
        async for _ in stream:
            raise KeyError

    broker = MemoryBroker()
    apps = {name: App("shop", broker=broker) for name in ("worker", "client")}
    agents = {name: app.agent(name="refuse")(refuse) for name, app in apps.items()}
    async with apps["worker"]:
        with pytest.raises(KeyError):
            await agents[sender].ask(1)
        await apps["client"].stop()
    assert "its sender may not see the error" not in caplog.text


async def test_an_error_is_logged_with_its_traceback_if_its_ask_has_timed_out(
    caplog: pytest.LogCaptureFixture,
) -> None:
    app = App("shop")
    may_fail = asyncio.Event()

    @app.agent(name="slow")
    async def slow(stream: StreamT[int]) -> None:
        async for _ in stream:
            await may_fail.wait()
            raise KeyError

    async with app:
        with pytest.raises(AskTimeout):
            await slow.ask(1, timeout=0.01)
        may_fail.set()
        await until(lambda: "its sender may not see the error" in caplog.text)
    assert "raise KeyError" in caplog.text


SCRIPT: Final = """
import multiprocessing
from unittest.mock import patch
from effactor.stream_agents import App

@App("shop").agent()
@patch.dict({})  # a decorator whose wrapper has the global variables of another module
async def add(stream): ...

print(add.name, flush=True)
if __name__ == "__main__":
    multiprocessing.get_context("spawn").Process().start()
"""


@pytest.mark.process
@pytest.mark.parametrize(
    ("file", "arguments", "name"),
    [
        ("sums.py", "-c __import__('sums')", "sums.add"),
        ("sums.py", "sums.py", "sums.add"),
        ("sums.py", "-m cProfile -o profile sums.py", "sums.add"),
        ("bank/sums.py", "-m bank.sums", "bank.sums.add"),
        ("bank/__main__.py", "-m bank", "bank.add"),
        ("bank/__main__.py", "-c __import__('bank.__main__')", "bank.add"),
        ("bücher.py", "bücher.py", "shop.add"),
    ],
)
def test_an_agent_of_a_script_has_one_name_however_it_is_started(
    tmp_path: Path, file: str, arguments: str, name: str
) -> None:
    script = tmp_path / file
    script.parent.mkdir(exist_ok=True)
    script.write_text(SCRIPT, "utf-8")
    command = [sys.executable, *arguments.split()]
    printed = subprocess.check_output(command, cwd=tmp_path, text=True, timeout=120)
    assert set(printed.split()) == {name}


@pytest.mark.parametrize("file", [None, "<stdin>"])
def test_an_agent_of_a_notebook_or_a_pipe_is_named_after_its_app(file: str | None) -> None:
    variables: dict[str, Any] = {"__name__": "__main__", "__file__": file}
    exec("async def add(stream): ...", variables)  # noqa: S102 - as a notebook does
    assert App("shop").agent()(variables["add"]).name == "shop.add"
