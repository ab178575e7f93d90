"""`effactor worker`."""

import pytest
from durable.marked_secrets import MARK, excerpt_with_mark
from shell import Shell

WORK = """
    import asyncio, signal
    from effactor import stream_agents as faust

    app = faust.App("sums")


    @app.agent()
    async def double(stream):
        async for value in stream:
            await asyncio.sleep(0.01)
            print("handled", value)
            yield value * 2


    @app.task
    async def ends():
        print(await double.ask(1))
        await double.cast(2)
        await asyncio.sleep(0)
        signal.raise_signal(signal.SIGTERM)
        await asyncio.sleep(3600)
"""


@pytest.mark.search
@pytest.mark.parametrize("target", ["sums", "sums:app"])
def test_a_worker_ends_after_the_event_that_it_handles(shell: Shell, target: str) -> None:
    shell.write("sums.py", WORK)
    result = shell.effactor("worker", target, "-l", "error")
    assert result.status == 0
    assert result.out == "handled 1\n2\nhandled 2\n"
    assert result.err == ""


@pytest.mark.search
def test_a_second_signal_ends_what_does_not_end(shell: Shell) -> None:
    shell.write("sums.py", WORK.replace("sleep(0.01)", "sleep(0.01 if value < 2 else 3600)"))
    with (shell.folder / "sums.py").open("a") as file:
        file.write("""
@app.task
async def ends_at_once():
    loop = asyncio.get_running_loop()
    loop.call_later(1, signal.raise_signal, signal.SIGINT)
""")
    result = shell.effactor("worker", "sums", "-l", "error")
    assert result.status == 130
    assert result.out == "handled 1\n2\n"
    assert result.err.strip() == "effactor: interrupted"


@pytest.mark.parametrize("target", ["none", "none:number"])
def test_what_is_no_app_is_refused(shell: Shell, target: str) -> None:
    shell.write("none.py", "number = 1")
    result = shell.effactor("worker", target)
    assert result.status == 2
    assert "must have exactly one App; name the App, such as none:app" in result.err


def test_a_broker_that_cannot_connect_gives_one_line(shell: Shell) -> None:
    code = """
    from effactor.brokers import MemoryBroker
    from effactor.stream_agents import App

    async def start():
        raise ConnectionError("no answer")

    broker = MemoryBroker()
    broker._backend.start = start
    app = App("shop", broker=broker)
    """
    shell.write("alone.py", code)
    result = shell.effactor("worker", "alone")
    assert result.status == 1
    assert result.err.strip() == "effactor: no answer"


BROKEN = """
    from effactor import stream_agents as faust
    from effactor.brokers import MemoryBroker

    broker = MemoryBroker()
    join = broker._backend.join

    def join_and_break(subscription, *more, **options):
        member = join(subscription, *more, **options)
        if subscription.topics.name == "broken":
            member.take = lambda ahead: 1 / 0
        return member

    broker._backend.join = join_and_break
    app = faust.App("shop", broker=broker)

    @app.agent(app.topic("TOPIC"), name="saves", max_attempts=2)
    async def saves(stream):
        BODY
"""


@pytest.mark.search
@pytest.mark.parametrize(
    ("topic", "body", "why"),
    [
        ("fine", "return", "saves has ended: its function has returned"),
        ("broken", "async for _ in stream: pass", "saves has ended: its function failed"),
        ("broken", "async for _ in stream.group_by(str): pass", "group_by of shop-saves has ended"),
    ],
)
def test_a_worker_ends_with_an_agent_that_ends_for_good(
    shell: Shell, topic: str, body: str, why: str
) -> None:
    shell.write("stalls.py", BROKEN.replace("TOPIC", topic).replace("BODY", body))
    result = shell.effactor("worker", "stalls", "-l", "error")
    assert result.status == 1
    assert why in result.err.splitlines()[-1]


FAILING = """
    import asyncio, os, signal, threading
    from effactor import stream_agents as faust

    SECRET = os.environ["SECRET"]
    app = faust.App("shop")
    totals = app.Table("totals", default=int)
    numbers = app.topic("numbers", value_type=int)

    @app.agent(name="fails", max_attempts=2)
    async def fails(stream):
        async for text in stream:
            if text.startswith("table"):
                totals[text] += 1  # not the key of the event
            raise ConnectionError("the database is down")

    @app.agent(name="replies")
    async def replies(stream):
        async for text in stream:
            yield [text, threading.Lock()]

    @app.agent(numbers, name="counts")
    async def counts(stream):
        async for _ in stream:
            pass

    @app.agent(name="hangs")
    async def hangs(stream):
        async for text in stream:
            END

    @app.task
    async def sends_no_value():
        await fails.cast([SECRET, threading.Lock()], key=SECRET)

    @app.task
    async def sends():
        await fails.cast(SECRET, key=SECRET)
        await asyncio.gather(
            fails.ask(SECRET, key=SECRET),
            fails.ask(f"table {SECRET}", key=SECRET),
            replies.ask(SECRET),
            numbers.send(value=SECRET),
            return_exceptions=True,
        )
        await hangs.cast(SECRET, key=SECRET)
"""


@pytest.mark.search
@pytest.mark.parametrize(
    "end",
    [
        "signal.raise_signal(signal.SIGTERM)",
        (
            "asyncio.get_running_loop().call_later(0.05, signal.raise_signal, signal.SIGINT); "
            "signal.raise_signal(signal.SIGTERM); await asyncio.Event().wait()"
        ),
    ],
    ids=["signal", "second signal"],
)
def test_no_failure_of_a_worker_shows_text(
    shell: Shell, end: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("SECRET", MARK)
    shell.write("failing.py", FAILING.replace("END", end))
    result = shell.effactor("worker", "failing", "-l", "debug")
    output = result.out + result.err + caplog.text
    assert "the database is down" in output
    assert excerpt_with_mark(output) is None
