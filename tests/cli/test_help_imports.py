"""A command starts quickly, because it imports only what it needs, and only when it runs."""

import subprocess
import sys
from typing import get_args

import pytest

from effactor.cli import _migrations, _runs, _simulate
from effactor_interpreters.runtime.system.run_status import State
from effactor_interpreters.simulation.choices.conditions import MAX_DELAY, TASK_ORDERS
from effactor_interpreters.simulation.events.in_flight import DELIVERIES
from effactor_interpreters.simulation.scenario.run import MAX_STEPS
from effactor_interpreters.simulation.strategies import STRATEGIES
from effactor_interpreters.storage.postgres.schema import DEFAULT_SCHEMA
from effactor_interpreters.storage.sqlite.database import SqliteDatabase

HELP_OF_EACH_COMMAND = """
import contextlib, io, sys
import click
from effactor.cli._main import cli, main

SLOW = ("asyncio", "rich", "effactor_interpreters", "effactor.flow", "effactor.stream_agents")

def show_help(path, command):
    with contextlib.redirect_stdout(io.StringIO()):
        assert main([*path, "--help"]) == 0
    loaded = [name for name in SLOW if name in sys.modules]
    assert not loaded, f"the help of {path} has loaded {loaded}"
    print(*path)
    for name in getattr(command, "commands", ()):
        _, inner, _ = command.resolve_command(click.Context(command), [name])
        show_help([*path, name], inner)

show_help([], cli)
"""


@pytest.mark.process
def test_the_help_of_no_command_loads_an_interpreter() -> None:
    shown = subprocess.check_output([sys.executable, "-c", HELP_OF_EACH_COMMAND], encoding="utf-8")
    assert {"simulate", "runs check", "mailbox dead-letters drop"} <= set(shown.splitlines())


@pytest.mark.process
@pytest.mark.parametrize("group", ["actors", "outbox"])
def test_the_commands_for_actors_load_no_runtime(group, tmp_path):
    file = str(tmp_path / "shop.db")
    SqliteDatabase(file)  # creates the tables
    script = "import sys; from effactor.cli._main import main; main(); print(*sys.modules)"
    command = [sys.executable, "-c", script, group, "list", file]
    result, modules = subprocess.check_output(command, encoding="utf-8").splitlines()
    assert result in {"no actors", "no entries"}
    assert "effactor_interpreters.runtime" not in modules.split()


@pytest.mark.parametrize(
    ("command", "option", "of_interpreter"),
    [
        (_simulate.simulate, "order", TASK_ORDERS),
        (_simulate.simulate, "delivery", DELIVERIES),
        (_runs.list_runs, "state", get_args(State)),
    ],
)
def test_an_option_has_the_choices_of_its_interpreter(command, option, of_interpreter):
    [parameter] = [each for each in command.params if each.name == option]
    assert tuple(parameter.type.choices) == of_interpreter


def test_the_options_have_the_defaults_of_their_interpreters() -> None:
    assert _simulate._MAX_DELAY == MAX_DELAY
    assert _simulate._MAX_STEPS == MAX_STEPS
    assert _migrations._DEFAULT_SCHEMA == DEFAULT_SCHEMA


def test_the_help_names_each_strategy() -> None:
    assert tuple(STRATEGIES) == _simulate._STRATEGIES
