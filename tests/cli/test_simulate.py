"""`effactor simulate` and `effactor replay`."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest
from shell import Shell

from effactor_interpreters.simulation.choices.token import decode

pytestmark = pytest.mark.search

RACE = """
    import os, signal
    from effactor import Actor
    from effactor import program
    from effactor import free_sleep
    from effactor import free_ask


    class Last(Actor):
        def __init__(self):
            self.seen = []

        def on_receive(self, message):
            self.seen.append(message)


    def race(sim):
        last = sim.spawn(Last, "last")
        sim.run_all([free_ask(last, name).named(name) for name in "ab"])
        sim.always(lambda: sim.actor(last).seen[-1] == "b", name="b is last")


    def grown(sim):
        other = sim.spawn(Last, "other")
        sim.run(free_ask(other, "hello"))
        race(sim)


    def renumbered(sim):
        other = sim.spawn(Last, "other")
        sim.run(free_ask(other, "hello").named("a"))
        race(sim)


    def fine(sim):
        last = sim.spawn(Last, "last")
        sim.run_all([free_ask(last, name) for name in "ab"])
        sim.sometimes(sim.actor(last).seen == ["b", "a"], "b is first")


    def asserts(sim):
        assert 1 == 2, "of course"


    def interrupted(sim):
        raise KeyboardInterrupt


    def loses_a_process(sim, parent=os.getpid()):
        fine(sim)
        if os.getpid() != parent:
            signal.setitimer(signal.ITIMER_REAL, 1e-6)


    def timers(sim):
        last = sim.spawn(Last, "last")
        late = free_sleep(1.0).then(free_ask(last, "late"))
        sim.run_all([late, free_ask(last, "early")])
        assert sim.actor(last).seen == ["early", "late"]


    program_itself = free_sleep(3600)
"""


@pytest.fixture(autouse=True)
def race(shell: Shell) -> None:
    shell.write("race.py", RACE)


def token_in(text: str) -> str:
    match = re.search(r"effactor replay race:race (ef6:\S+)", text)
    assert match is not None, text
    return match[1]


def test_a_failure_is_told_with_the_command_that_replays_it(shell: Shell) -> None:
    result = shell.effactor("simulate", "race:race", "--schedules", "50")
    assert result.status == 1
    assert result.err == ""
    assert result.out.startswith("Violation: 'b is last' must always hold")
    assert "of 50 (strategy portfolio, seed 0)" in result.out
    again = shell.effactor("replay", "race:race", token_in(result.out))
    assert again.status == 1
    assert again.out.startswith("Violation: 'b is last' must always hold")


def test_a_replay_shows_the_same_run_each_time(shell: Shell) -> None:
    token = token_in(shell.effactor("simulate", "race:race").out)
    first = shell.effactor("replay", "race:race", token, "--trace")
    second = shell.effactor("replay", "race:race", token, "--trace")
    assert first == second
    assert re.search(r"steps, digest \w+\n$", first.out)


def test_a_changed_scenario_is_replayed_by_what_is_alike(shell: Shell) -> None:
    token = token_in(shell.effactor("simulate", "race:race").out)
    refused = shell.effactor("replay", "race:grown", token)
    assert refused.status == 2
    assert "replay with --guided" in refused.err
    guided = shell.effactor("replay", "race:grown", token, "--guided")
    assert guided.status == 1
    assert guided.out.startswith("Violation: 'b is last' must always hold")


def test_a_replay_of_changed_code_advises_the_option_of_the_command(shell: Shell) -> None:
    recording = decode(token_in(shell.effactor("simulate", "race:race").out), "race")
    token = replace(recording, program=recording.program ^ 1).encode()
    assert "replay with --guided, which" in shell.effactor("replay", "race:race", token).out


def test_a_guided_replay_says_what_it_could_not_place(shell: Shell) -> None:
    token = token_in(shell.effactor("simulate", "race:race").out)
    guided = shell.effactor("replay", "race:renumbered", token, "--guided")
    assert "1 of the token's deviations and faults could not be replayed" in guided.out


def test_trace_lists_everything_that_happened(shell: Shell) -> None:
    token = token_in(shell.effactor("simulate", "race:race").out)
    story = shell.effactor("replay", "race:race", token, "--trace").out
    assert story.index("/b#1: ask /last 'b'") < story.index("/a#1: ask /last 'a'")
    assert "/a#1: begin" in story
    # Without --trace, only the beginning that differs from the default order is shown.
    assert shell.effactor("replay", "race:race", token).out.count("begin") == 1


def test_the_note_of_a_deviation_has_one_arrow(shell: Shell) -> None:
    token = token_in(shell.effactor("simulate", "race:race").out)
    assert shell.effactor("replay", "race:race", token).out.count("<- ") == 1


def test_a_verdict_carries_its_numbers(shell: Shell) -> None:
    result = shell.effactor("simulate", "race:fine", "--schedules", "40", "--strategy", "random")
    assert result.status == 0
    assert result.err == ""
    assert result.out.startswith("race:fine: no failure in 40 runs\n")
    assert "random, seed 0" in result.out
    assert "times: b is first" in result.out
    assert "runs/s" in result.out


def test_the_conditions_of_explore_have_the_same_names(shell: Shell) -> None:
    shell.write(
        "network.py",
        """
        from effactor import free_tell
        from effactor.faults import Faults
        from race import Last

        LOSS = Faults(drop="/last")
        COPIES = Faults(None, duplicate=True)
        HARMLESS = Faults(2, pause=True, crash="/nobody")
        BUGGIFY = Faults(buggify=True)

        def arrives(sim):
            last = sim.spawn(Last, "last")
            sim.run(free_tell(last, "a"))
            sim.settle()
            assert sim.actor(last).seen == ["a"]
        """,
    )
    for options in (["--faults", "network:LOSS"], ["--faults", "network:COPIES"]):
        result = shell.effactor("simulate", "network:arrives", *options)
        assert result.status == 1, options
        assert "shrunk to 1 fault" in result.out
    for options, said in (
        (
            ["--delivery", "network"],
            "seed 0, order any, max_delay 1 s, delivery network, no faults",
        ),
        (["--faults", "network:HARMLESS"], "faults: crash never (only /nobody), pause "),
    ):
        result = shell.effactor("simulate", "network:arrives", *options)
        assert result.status == 0, options
        assert said in result.out
    document = json.loads(
        shell.effactor("simulate", "network:arrives", "--faults", "network:BUGGIFY", "--json").out
    )
    assert document["conditions"] == ["order any", "max_delay 1 s", "at most 1 fault"]
    assert document["faults"] == {"buggify": 0}


def test_an_exhausted_scenario_says_so(shell: Shell) -> None:
    result = shell.effactor("simulate", "race:program_itself")
    assert result.status == 0
    assert result.out.startswith("race:program_itself: no failure in 1 run\n")
    assert "all schedules tried" in result.out


def test_json_says_what_a_script_needs(shell: Shell) -> None:
    result = shell.effactor("simulate", "race:race", "--seed", "3", "--json")
    document = json.loads(result.out)
    assert result.status == 1
    assert document["ok"] is False
    assert document["seed"] == 3
    assert document["failure"]["type"] == "Violation"
    assert document["failure"]["deviations"]
    again = shell.effactor("replay", "race:race", document["failure"]["token"])
    assert again.status == 1
    passed = json.loads(shell.effactor("simulate", "race:fine", "--json").out)
    assert passed["ok"]
    assert passed["failure"] is None
    assert passed["hits"]["b is first"] > 0


def test_an_exception_in_a_scenario_says_where(shell: Shell) -> None:
    line = RACE.splitlines().index('        assert 1 == 2, "of course"')
    result = shell.effactor("simulate", "race:asserts")
    assert result.status == 1
    assert result.out.startswith("AssertionError: of course")
    assert f"  raised:  race.py:{line + 1}: assert" in result.out


LEAVING = """
    import asyncio, os, sys
    from effactor import Actor
    from effactor import free_ask


    class Leaving(Actor):
        def on_receive(self, message):
            sys.exit(0)


    class Waiting(Actor):
        async def on_receive(self, message):
            try:
                await asyncio.sleep(3600)
            finally:
                sys.exit(0)


    def at_once(sim):
        sys.exit(0)


    def without_a_status(sim):
        raise SystemExit


    async def in_a_coroutine(sim):
        sys.exit(0)


    def in_a_handler(sim):
        sim.run(free_ask(sim.spawn(Leaving), "go"))


    async def at_the_end(sim):
        sim.spawn(Waiting).tell_nowait("wait")
        await asyncio.sleep(1)


    def past_python(sim):
        os._exit(0)
"""


@pytest.mark.parametrize(
    ("scenario", "said"),
    [
        ("at_once", "SystemExit: 0\n"),
        ("without_a_status", "SystemExit\n"),
        ("in_a_coroutine", "SystemExit: 0\n"),
        ("in_a_handler", "SystemExit: 0\n"),
        ("at_the_end", "SystemExit: 0\n"),
        ("past_python", "EscapedEffect: os._exit at leaving.py:"),
    ],
)
def test_a_scenario_that_ends_the_process_fails(shell: Shell, scenario: str, said: str) -> None:
    shell.write("leaving.py", LEAVING)
    result = shell.effactor("simulate", f"leaving:{scenario}", "--schedules", "9")
    assert result.status == 1
    assert result.err == ""
    assert result.out.startswith(said)
    again = shell.effactor("replay", *result.out.split()[-2:])
    assert again.status == 1
    assert again.err == ""


def test_time_decides_when_timers_may_fire(shell: Shell) -> None:
    assert shell.effactor("simulate", "race:timers").status == 1
    assert shell.effactor("simulate", "race:timers", "--max-delay", "0").status == 0


def test_latency_is_a_pair_of_seconds(shell: Shell) -> None:
    result = shell.effactor("simulate", "race:fine", "--schedules", "1", "--latency", "0.1", "2")
    assert "latency 0.1 to 2 s" in result.out
    assert shell.effactor("simulate", "race:fine", "--latency", "2", "1").status == 2


def test_progress_goes_to_a_terminal_and_only_there(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert shell.effactor("simulate", "race:fine", "--json").err == ""
    monkeypatch.setenv("FORCE_COLOR", "1")  # rich takes it for a terminal then
    result = shell.effactor("simulate", "race:fine", "--json")
    assert "race:fine: schedules" in result.err
    assert json.loads(result.out)["ok"]


def test_ctrl_c_ends_with_130(shell: Shell) -> None:
    result = shell.effactor("simulate", "race:interrupted", "--schedules", "9")
    assert result.status == 130
    assert result.out == ""
    assert result.err == "effactor: interrupted after 0 of 9 schedules\n"


def test_the_other_arguments_of_explore_are_options_too(shell: Shell) -> None:
    result = shell.effactor(
        "simulate", "race:fine", "--strategy", "deviations(2)", "--time-limit", "60"
    )
    assert result.status == 0
    assert result.err == ""
    assert "deviations(2), seed 0" in result.out
    result = shell.effactor("simulate", "race:fine", "--max-steps", "2")
    assert result.status == 1
    assert result.out.startswith("Livelock: the run did not end after 2 steps")


@pytest.mark.process
def test_processes_share_the_schedules(shell: Shell) -> None:
    options = "--strategy=random", "--schedules=20", "--processes=2"
    result = shell.effactor("simulate", "race:fine", *options)
    assert result.status == 0
    assert "no failure in 20 runs" in result.out
    assert "seed 0, 2 processes" in result.out


@pytest.mark.process
def test_a_lost_process_gets_one_line(shell: Shell) -> None:
    result = shell.effactor("simulate", "race:loses_a_process", "--strategy=pos", "--processes=2")
    assert result.status == 1
    assert result.out == ""
    assert result.err.startswith("effactor: a process of the search was killed by SIGALRM")
    assert result.err.count("\n") == 1


def test_a_failure_is_written_as_a_page(shell: Shell, tmp_path: Path) -> None:
    page = tmp_path / "failure.html"
    assert shell.effactor("simulate", "race:fine", "--html", str(page)).status == 0
    assert not page.exists()
    assert shell.effactor("simulate", "race:race", "--html", str(page)).status == 1
    assert "b is last" in page.read_text(encoding="utf-8")
    assert shell.effactor("simulate", "race:race", f"--html={page}", "--redact=b is").status == 1
    assert "[redacted] last" in page.read_text(encoding="utf-8")


def test_a_page_that_cannot_be_written_costs_nothing_else(shell: Shell) -> None:
    result = shell.effactor("simulate", "race:race", "--html", "/dev/full")
    assert result.status == 1
    assert "effactor replay race:race" in result.out
    assert result.err == "effactor: cannot write to /dev/full: No space left on device\n"


@pytest.mark.parametrize(
    ("options", "said"),
    [
        (["--strategy", "deviations(x)"], "strategy must be one of portfolio, "),
        (["--faults", "race:fine"], "faults must be Faults(...), as in Faults(crash=True), got <f"),
        (["--time-limit", "0"], "--time-limit"),
        (["--processes", "0"], "--processes"),
        (["--processes", "2", "--reset", "os:getpid"], "processes must be 1, got 2, because"),
        (["--redact", "("], "'(' is not a regular expression"),
        (["--html", "nowhere/at.html"], "there is no folder 'nowhere'"),
    ],
)
def test_wrong_options_get_one_line(shell: Shell, options: list[str], said: str) -> None:
    result = shell.effactor("simulate", "race:fine", *options)
    assert result.status == 2
    assert said in result.err
    assert result.err.count("\n") == 1
