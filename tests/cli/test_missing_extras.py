"""Without an extra, every command prints one line that says what to install."""

import sys
from importlib import import_module
from typing import NamedTuple

import click
import pytest
from shell import Shell

import effactor.__main__
from effactor.cli._main import _COMMANDS


class Need(NamedTuple):
    """The extra of a module, and a line of the user's that needs the module."""

    extra: str
    line: str


NEEDS = {
    "redis": Need("redis", 'RedisMailbox("redis://127.0.0.1:1", "key")'),
    "hiredis": Need("redis", 'RedisMailbox("redis://127.0.0.1:1", "key")'),
    "msgspec": Need("redis", 'RedisMailbox("redis://127.0.0.1:1", "key")'),
    "confluent_kafka": Need("kafka", 'KafkaBroker("kafka://127.0.0.1:1")'),
    "ruamel": Need("yaml", 'from_yaml("agent: a", Registry())'),
    "cronsim": Need("cron", 'App("a").crontab("* * * * *")(nothing)'),
    "hypothesis": Need("testing", "from effactor.testing import worlds"),
    "cloudpickle": Need("processes", "import effactor_interpreters.hosts.pickling"),
    "temporalio": Need("temporal", 'Durable(ActorSystem(), "temporal://127.0.0.1:1/a/b", [])'),
    "asyncpg": Need("postgres", 'ActorSystem(store="postgresql://127.0.0.1:1/a")'),
}
SIMULATED = {"temporalio", "asyncpg"}  # a simulation needs neither

NEEDY = """
import asyncio
from effactor import *
from effactor.brokers import KafkaBroker
from effactor.durable import Durable
from effactor.flow import Registry, from_yaml
from effactor.interpreters import Simulation
from effactor.redis import RedisMailbox
from effactor.stream_agents import App

async def nothing(): ...

def need():
    {line}

class Needy(Actor):
    def on_receive(self, message):
        need()

def plain():
    return pure(None).map(lambda _: need())

def asking():
    return free_spawn(Needy).bind(lambda ref: free_ask(ref, 1))

asks = asking()

async def grouped():
    async def part():
        need()
    async with asyncio.TaskGroup() as group:
        group.create_task(part())

app = App("needy")
"""

LOADING = [
    "run early:plain",
    "dry-run early:plain",
    "simulate early:plain",
    "replay early:plain token",
    "worker early",
    "runs check needy.db early",
    "flow validate flow.json --registry early",
    "flow draw flow.json --registry early",
    "flow schema --registry early",
]
RUNNING = [
    "run needy:plain",
    "run needy:asking",
    "run needy:grouped",
    "dry-run needy:plain",
    "dry-run needy:need",
]
SIMULATING = [
    "simulate needy:need",
    "simulate needy:asks --json",
    "replay needy:need {token} --guided",
]
TOPICS = [
    "topics lag",
    "topics groups",
    "topics remove-group a b",
    "topics dead-letters list",
    "topics dead-letters resend",
    "topics dead-letters drop --all",
]
KAFKA = [f"{command} --broker kafka://127.0.0.1:1" for command in TOPICS]
MAILBOX = [
    "mailbox dead-letters list a",
    "mailbox dead-letters resend a",
    "mailbox dead-letters drop a --all",
]
STORES = [
    "ui {}",
    "runs list {}",
    "runs show {} a",
    "runs result {} a",
    "runs progress {} a",
    "runs resume {} a",
    "runs fail {} a",
    "runs terminate {} a",
    "runs signal {} a b",
    "runs cancel {} a",
    "runs requests {}",
    "runs disown {}",
    "actors list {}",
    "actors show {} a b",
    "move needy.db {}",
    "outbox list {}",
    "outbox retry {} a",
    "outbox discard {} a",
]

# Each command reports the extra in the same way. So one module meets all commands, and each other
# module meets one command of each kind.
CASES = [
    *(("ruamel", "yaml", command) for command in LOADING + RUNNING + SIMULATING),
    *(
        (module, need.extra, command)
        for module, need in NEEDS.items()
        if module != "ruamel"
        for command in (LOADING[0], RUNNING[1], SIMULATING[0])
        if command not in SIMULATING or module not in SIMULATED
    ),
    *(
        (module, "redis", command)
        for module in ("redis", "hiredis", "msgspec")
        for command in MAILBOX
    ),
    *(("confluent_kafka", "kafka", command) for command in KAFKA),
    *(("msgspec", "kafka", command) for command in KAFKA),
    ("msgspec", "json", "worker needy"),
    ("ruamel", "yaml", "flow validate flow.yaml"),
    ("ruamel", "yaml", "flow draw flow.yaml"),
    (
        "asyncpg",
        "postgres",
        "runs prune needy.db --older-than 1 --store postgresql://127.0.0.1:1/a",
    ),
    *(("asyncpg", "postgres", command.format("postgresql://127.0.0.1:1/a")) for command in STORES),
]


def commands() -> list[str]:
    """List all commands and subcommands."""
    paths: list[str] = []
    for name, subcommand in _COMMANDS.items():
        module = import_module(f"effactor.cli.{subcommand.module}")
        paths += paths_below(name, getattr(module, name.replace("-", "_")))
    return paths


def paths_below(path: str, command: click.Command) -> list[str]:
    if not isinstance(command, click.Group):
        return [path]
    paths: list[str] = []
    for name, subcommand in command.commands.items():
        paths += paths_below(f"{path} {name}", subcommand)
    return paths


def hide(monkeypatch: pytest.MonkeyPatch, package: str) -> None:
    submodules = [name for name in sys.modules if name.startswith(f"{package}.")]
    for name in (package, *submodules):
        monkeypatch.setitem(sys.modules, name, None)
    # These check for their extra only while they are imported.
    for name in ("effactor.testing", "effactor_interpreters.hosts.pickling"):
        monkeypatch.delitem(sys.modules, name, raising=False)


@pytest.mark.process
@pytest.mark.parametrize(("module", "extra", "command"), CASES)
def test_a_missing_extra_gives_one_line(
    shell: Shell, monkeypatch: pytest.MonkeyPatch, module: str, extra: str, command: str
) -> None:
    from effactor import pure
    from effactor.interpreters import simulate

    # Imported without the module, these would stay broken for later tests.
    import_module("redis.asyncio")
    import_module("effactor_interpreters.redis.mailbox")
    import_module("effactor_interpreters.brokers.kafka.broker")
    shell.write("needy.py", NEEDY.format(line=NEEDS[module].line))
    shell.write("early.py", "from needy import *\nneed()")
    shell.write("steps.py", "def same(value: int) -> int: return value")
    shell.write("flow.json", FLOW)
    shell.write("flow.yaml", FLOW)
    if command.startswith("runs"):
        shell.write(
            "make.py",
            """
            from effactor.durable import Durable
            async def file(system):
                async with Durable(system, "needy.db", []): ...
            """,
        )
        assert shell.effactor("run", "make:file").status == 0
    token = simulate(pure(None)).token
    hide(monkeypatch, module)
    said = shell.effactor(*command.format(token=token).split())
    assert said.status == 2, said
    assert said.out == "", said
    assert said.err.count("\n") == 1, said
    assert f"install effactor with its extra `{extra}`" in said.err


FLOW = '{"flow": [{"pure": "same"}]}'


@pytest.mark.parametrize("module", ["click", "rich"])
def test_every_command_needs_the_extra_cli(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], module: str
) -> None:
    all_commands = commands()
    hide(monkeypatch, module)
    for command in all_commands:
        monkeypatch.setattr(sys, "argv", ["effactor", *command.split()])
        assert effactor.__main__.main() == 2
        said = capsys.readouterr().err
        assert said == (
            "effactor: the command line needs click and rich: "
            "install effactor with its extra `cli`\n"
        )


def test_the_table_has_every_command_that_can_need_an_extra() -> None:
    tested = [command_line for _, _, command_line in CASES]
    without = [name for name in commands() if not any(line.startswith(name) for line in tested)]
    assert without == ["migrations"]  # it loads no code of the user, and connects to nothing
