"""The campaign runs each benchmark, and the command tells of one that is broken."""

from pathlib import Path

import pytest
from tiny_benchmarks import COMMANDS, COMMANDS_ON_KAFKA

from benchmarks import __main__ as runner
from benchmarks.catalogue import MODULES
from benchmarks.measuring import FULL, Comparison, exit_status, overhead, speedup

ROOT = Path(__file__).parents[2]
ALL_COMMANDS = [*COMMANDS, *COMMANDS_ON_KAFKA]


def modules_with(text: str) -> set[str]:
    """Name the modules of benchmarks/ that have a text, as `python -m` would."""
    files = [
        file for file in (ROOT / "benchmarks").rglob("*.py") if text in file.read_text("utf-8")
    ]
    names = [".".join(file.relative_to(ROOT).with_suffix("").parts) for file in files]
    return {name.removesuffix(".__main__").removesuffix(".__init__") for name in names}


def test_each_module_with_rows_is_a_topic() -> None:
    assert modules_with("async def rows(") == {f"benchmarks.{name}" for name in MODULES.values()}


def test_the_campaign_runs_each_topic() -> None:
    commands = {f"benchmarks --tiny --only {topic}" for topic in MODULES}
    assert commands - set(ALL_COMMANDS) == set()


def test_the_campaign_runs_each_command() -> None:
    started = {command.split()[0] for command in ALL_COMMANDS}
    assert modules_with("ArgumentParser(") | modules_with("__main__ import main") == started


@pytest.mark.process
def test_a_topic_that_fails_is_named_and_the_next_one_still_runs(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setitem(MODULES, "broken", "broken")
    assert runner.main(["--tiny", "--only", "broken", "programs"]) == 1
    lines = capsys.readouterr().out.splitlines()
    assert lines[0] == "broken FAILED"
    assert any(line.startswith("  programs took ") for line in lines)
    assert lines[-1] == "failed: broken"


@pytest.mark.parametrize(("seconds", "status"), [(1.0, 0), (4.0, 0), (5.9, 0), (6.1, 1)])
def test_a_known_loss_passes_the_check_until_it_outgrows_its_margin(
    seconds: float, status: int
) -> None:
    measured = Comparison({"ours": [seconds], "theirs": [1.0]}, {})
    as_time = overhead("topic", "row", measured, "ours", "theirs", baseline=4)
    as_speed = speedup("topic", "row", measured, "ours", "theirs", baseline=1 / 4)
    assert exit_status([as_time], FULL) == status
    assert exit_status([as_speed], FULL) == status
