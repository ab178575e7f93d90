"""A random mix of programs, tells, groups and blocking actors ends at a random moment, in each way.

Much of that work ends with a message to a virtual actor, which is in memory, idle or new.

The oracle: nothing happens twice. If the work fits into the timeout, each accepted item is handled.
Otherwise the log names the receiver of each item that is not. Each actor gets its `on_stopped`.
"""

import json
import re
import subprocess
import sys
from collections import Counter, defaultdict
from pathlib import Path
from random import Random
from typing import Final

import pytest
from effort import seeds
from live.ending_process import Item, Plan
from waiting import TIMEOUT

pytestmark = pytest.mark.process

_WITH_TIMEOUT: Final = ("shutdown", "serve", "serve and Ctrl-C", "shutdown in a signal handler")
_URGENT: Final = ("serve and a signal twice", "Ctrl-C twice")
_WAYS: Final = (
    *_WITH_TIMEOUT,
    *_URGENT,
    "async with",
    "the end of main",
    "sys.exit",
    "an exception",
    "Ctrl-C",
    "sys.exit in a signal handler",
    "fork",
    "forkserver",
    "spawn",
)

# An app needs `async` code to stop it, and takes no notice of the system's second signal.
_WITH_AGENTS: Final = ("shutdown", "serve", "serve and Ctrl-C", "async with")

_TOO_LONG: Final = 3600.0


def draw_plan(way: str, seed: int, *, fits: bool) -> Plan:
    random = Random(f"{way} {seed}")
    items: list[Item] = []
    kinds = ["tell", "blocking", "group", "program", *(["agent"] if way in _WITH_AGENTS else [])]
    for number in range(random.randint(10, 80)):
        kind = random.choice(kinds)
        receiver = f"{kind}-{number if kind == 'program' else random.randrange(3)}"
        seconds = random.uniform(0, 0.3 if kind == "program" else 0.04)
        if not fits and random.random() < 0.2:
            seconds = 0.5 if kind == "blocking" else _TOO_LONG  # nothing can cancel a thread
        ledgers = ["", f"shared-{random.randrange(3)}", f"own-{number}"]
        ledger = random.choice(ledgers) if fits or kind == "program" else ""
        items.append(Item(f"item-{number}", kind, receiver, seconds, ledger))
    if not fits:  # so a second signal always finds the shutdown under way
        items[0] = Item("item-0", "tell", "tell-0", _TOO_LONG)
    if way in _URGENT:  # the second signal waits for the end of the programs
        items = [item for item in items if item.kind != "program" or item.seconds < _TOO_LONG]
    timeout = 30 if fits or way in _URGENT else 1
    return Plan(way, items, random.randint(1, len(items)), random.uniform(0, 0.05), timeout)


def check_end(way: str, seed: int, *, fits: bool) -> None:
    plan = draw_plan(way, seed, fits=fits)
    script = Path(__file__).with_name("ending_process.py")
    command = [sys.executable, str(script), json.dumps(plan)]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    log = ended.stderr
    lines = ended.stdout.splitlines()
    assert [line for line, count in Counter(lines).items() if count > 1] == []
    names: defaultdict[str, set[str]] = defaultdict(set)
    for event, name in map(str.split, lines):
        names[event].add(name)
    assert names["accepted"], log
    assert names["handled"] <= names["offered"]
    assert names["stopped"] == names["started"], log
    accepted = [item for item in plan.items if item.name in names["accepted"]]
    lost = [item for item in accepted if item.name not in names["handled"]]
    if fits:
        assert lost == [], log
    assert [item for item in lost if not re.search(rf"\b{item.receiver}\b", log)] == [], log
    if way not in _URGENT:
        assert names["cleaned"] == {item.name for item in accepted if item.kind == "program"}, log


@pytest.mark.parametrize("way", ["serve", "Ctrl-C", "fork"])
def test_accepted_work_is_handled_once(way: str) -> None:
    check_end(way, 0, fits=True)


@pytest.mark.parametrize("way", ["shutdown", "Ctrl-C twice"])
def test_work_that_does_not_fit_is_named_in_the_log(way: str) -> None:
    check_end(way, 0, fits=False)


@pytest.mark.campaign
@pytest.mark.parametrize("seed", seeds(1))
@pytest.mark.parametrize("fits", [True, False])
@pytest.mark.parametrize("way", _WAYS)
def test_each_way_to_end(way: str, fits: bool, seed: int) -> None:
    check_end(way, seed, fits=fits and way not in _URGENT)
