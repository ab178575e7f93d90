"""The oracle of the progress log: random writers, and readers that disconnect and resume.

Each reader sees the numbers without a gap or a repeat, and all see the same entries. The entries of
each key's last attempt are exactly what that attempt wrote. Those of the body are there once, after
the entries of the step before them.

It runs in the simulator, and on real workers. The caller kills and pauses the workers meanwhile.
"""

import asyncio
import time
from contextlib import suppress
from dataclasses import dataclass, replace
from random import Random
from typing import Any, Final
from uuid import uuid4

from effactor import (
    Actor,
    Do,
    Message,
    Program,
    free_ask,
    free_call,
    free_thread,
    gather,
    handler,
    program,
    virtual,
)
from effactor.durable import Durable, ProgressEntry
from effactor.programs import Again, checkpoint, free_progress, step_attempt, step_progress

WRITERS: Final = ("call", "thread", "retried", "checkpoints", "actor")
_STAGES_PER_CALL: Final = 2


@dataclass(frozen=True)
class Text(Message[dict[str, str]]):
    """What a writer is to write. Its reply maps the name of each text to the attempt's id."""

    name: str
    writer: str
    tokens: int
    pause: float

    def parts(self) -> list[Text]:
        count = 2 if self.writer == "checkpoints" else 0
        return [replace(self, name=f"{self.name}.{n}", writer="call") for n in range(count)]


async def write(text: Text) -> dict[str, str]:
    attempt = uuid4().hex
    attempts = {text.name: attempt}
    for token in range(text.tokens):
        await asyncio.sleep(text.pause)
        step_progress([text.name, attempt, token])
        if text.writer == "retried" and step_attempt() == 1:
            raise ConnectionError
        for part in text.parts()[token : token + 1]:
            attempts |= await checkpoint("part", write, part)
    return attempts


def write_in_thread(text: Text) -> dict[str, str]:
    attempt = uuid4().hex
    for token in range(text.tokens):
        time.sleep(text.pause)
        step_progress([text.name, attempt, token])
    return {text.name: attempt}


class Scribe(Actor[Text], persistent="scribe"):
    @handler
    async def write(self, text: Text) -> dict[str, str]:
        return await write(text)

    def save_state(self) -> None:
        return None

    def load_state(self, state: None) -> None:
        pass


def step_of(text: Text) -> Program[dict[str, str], Any]:
    if text.writer == "thread":
        return free_thread(write_in_thread, text)
    if text.writer == "actor":
        return free_ask(virtual(Scribe, text.name), text, timeout=600)
    return free_call(write, text).refine(ConnectionError).retry(1)


@program
def write_stages(stages: list[list[Text]], attempts: dict[str, str]) -> Do[Any, Any]:
    for stage in stages[:_STAGES_PER_CALL]:
        for found in (yield from gather([step_of(text) for text in stage])):
            attempts = attempts | found
        yield from free_progress(stage[0].name)
    rest = stages[_STAGES_PER_CALL:]
    return Again(write_stages(rest, attempts)) if rest else attempts


async def _read(client: Durable, run: str, patience: float | None) -> list[ProgressEntry]:
    """Read a log to its end, and disconnect every so many seconds and entries."""
    entries: list[ProgressEntry] = []
    while True:
        with suppress(TimeoutError):
            async with asyncio.timeout(patience):
                async for entry in client.read_progress(run, after=len(entries)):
                    entries.append(entry)
                    if patience and entry.number % 7 == 0:
                        break
                else:
                    return entries


async def write_and_check(client: Durable, run: str, random: Random, stage_count: int) -> None:
    """Start a run with random writers, follow it, and compare the log with its result."""

    def draw(name: str) -> Text:
        pause = random.choice([0, 0.01, 0.03, 0.08])
        return Text(name, random.choice(WRITERS), random.randint(2, 6), pause)

    stages = [
        [draw(f"{run} {stage}.{n}") for n in range(random.randint(1, 3))]
        for stage in range(stage_count)
    ]
    await client.start(write_stages(stages, {}), id=run)
    entries, resumed = await asyncio.gather(_read(client, run, None), _read(client, run, 0.7))
    attempts = await client.result(run)
    assert [entry.number for entry in entries] == list(range(1, len(entries) + 1))
    assert resumed == entries
    assert await _read(client, run, None) == entries
    assert (await client.status(run)).progress == entries[-1].value

    by_key: dict[str, list[Any]] = {}
    for entry in entries:
        if entry.is_first:
            by_key[entry.key] = []
        if entry.key:
            by_key[entry.key].append(entry.value)
            continue
        stage = stages.pop(0)
        assert entry.value == stage[0].name
        texts = [each for text in stage for each in (text, *text.parts())]
        written = [[[t.name, attempts[t.name], token] for token in range(t.tokens)] for t in texts]
        assert sorted(by_key.values()) == sorted(written)
        by_key.clear()
    assert not stages
    assert not by_key
