"""When a step sends heartbeats."""

import time
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from typing import Any
from unittest.mock import Mock, patch

import pytest
from lives import DAY, Engine, as_main, slow, ticking
from temporal_node import TemporalNode
from temporalio import activity
from waiting import block_until, until

from effactor import free_call
from effactor.errors import RunCancelled
from effactor_interpreters.durable.temporal import heartbeats, workflow
from effactor_interpreters.durable.temporal.system_loop import SystemLoop
from effactor_interpreters.durable.temporal.workflow_state import Heartbeat

WAITING = Heartbeat("waiting")
BLOCKED = Heartbeat("waiting", blocked_for=1.0)

type Sent = list[tuple[float, Heartbeat]]


def sent_during(state_at: Callable[[float], Heartbeat], confirmed_at: float = -1) -> Sent:
    """Follow a step for a virtual minute, as its activity does."""
    sent: Sent = []
    now = 0.0

    def record(*details: Any) -> None:
        sent.append((round(now, 2), Heartbeat(*details)))

    sdk = Mock(heartbeat=record)
    sdk.info().heartbeat_timeout = workflow.HEARTBEAT_TIMEOUT
    with patch.multiple(heartbeats, activity=sdk, time=Mock(monotonic=lambda: now)):
        schedule = heartbeats.Heartbeats()
        while now < 60:
            now += schedule.pause
            state = state_at(now)
            if state.blocked_for:
                now += schedule.ping_timeout
            schedule.send_if_due(state, confirmed_at if now > confirmed_at else -1)
    return sent


def first_time(sent: Sent, heartbeat: Heartbeat, after: float) -> float:
    return next(at for at, each in sent if each == heartbeat and at >= after)


def test_a_step_beats_twice_a_second_for_three_seconds_and_then_once_in_four() -> None:
    times = [at for at, _ in sent_during(lambda _: WAITING)]
    assert times[:7] == [0.1, 0.6, 1.1, 1.6, 2.1, 2.6, 3.1]
    assert all(3.999 < later - at < 4.3 for at, later in pairwise(times[6:]))


@pytest.mark.parametrize("start", [1.0, 3.2, 7.2, 8.0, 10.9])
def test_the_start_and_the_end_of_each_long_block_are_reported_at_once(start: float) -> None:
    sent = sent_during(lambda at: BLOCKED if at > start and (at - start) % 20 < 9 else WAITING)
    for began in start, start + 20:
        assert first_time(sent, BLOCKED, began) <= began + 0.55
        assert first_time(sent, WAITING, began + 0.55) <= began + 9.5


def test_a_loop_that_blocks_each_second_at_most_doubles_the_heartbeats() -> None:
    sent = sent_during(lambda at: BLOCKED if at % 1 < 0.5 else WAITING)
    assert len([at for at, _ in sent if 20 <= at < 60]) <= 20


def test_a_block_is_reported_again_after_a_checkpoint_has_reported_a_responsive_loop() -> None:
    sent = sent_during(lambda at: BLOCKED if at > 8 else WAITING, confirmed_at=9)
    assert first_time(sent, BLOCKED, 9) <= 9.55


@pytest.mark.parametrize("news", [Heartbeat("waiting"), Heartbeat("first turn", has_progress=True)])
def test_a_long_step_reports_its_phase_and_its_first_checkpoint_at_once(news: Heartbeat) -> None:
    sent = sent_during(lambda at: news if at > 8 else Heartbeat("first turn"))
    assert first_time(sent, news, 8) <= 8.5


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> Sent:
    """The heartbeats that the steps give to the SDK."""
    sent: Sent = []
    send = activity.heartbeat

    def record(*details: Any) -> None:
        if details:
            sent.append((time.monotonic(), Heartbeat(*details)))
        send(*details)

    monkeypatch.setattr(activity, "heartbeat", record)
    return sent


async def test_a_long_step_beats_seldom_and_still_reports_a_block_and_is_cancelled(
    temporal_server: TemporalNode, sent: Sent, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(heartbeats, "_SHORT_STEP", 0)
    engine = Engine(temporal_server.new_url(), {"store": tmp_path / "shop.db"})
    main = as_main(free_call(slow, "a", DAY))

    def calm_times() -> list[float]:
        return [at for at, each in sent[1:] if each == WAITING]

    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        await until(lambda: len(calm_times()) >= 2)
        first, second = calm_times()[:2]
        assert second - first > 3.99

        ping = SystemLoop.blocked_for
        with patch.object(SystemLoop, ping.__name__, autospec=True, side_effect=ping) as pings:
            block_until(lambda: sent[-1][1].blocked_for or pings.call_count > 1)
        assert sent[-1][1].blocked_for  # the first ping without an answer is reported

        await durable.cancel(engine.id)
        with pytest.raises(RunCancelled):
            await ticking(durable.result(engine.id))
