"""A worker of a pretended next release, for `test_releases_on_temporal.py`.

Events of one kind need its new format, and each record that it writes has one more field.
"""

import asyncio
import json
import os
import sys
from collections.abc import Sequence
from typing import Any, cast
from unittest.mock import patch

from temporalio import activity
from temporalio.exceptions import ApplicationError

from effactor import (
    ActorSystem,
    Do,
    fail,
    free_call,
    free_run_child,
    free_sleep,
    free_wait_for_signal,
    program,
)
from effactor.durable import Durable
from effactor.programs import Again, step_attempt
from effactor_interpreters.durable.records import formats
from effactor_interpreters.durable.records.events import to_json
from effactor_interpreters.durable.step_codec import StepCodec
from effactor_interpreters.durable.temporal import memo, payloads

LATER_FORMAT = formats.FORMAT + 1
ADDED = "added later"


async def where_am_i(seconds: float) -> list[int]:
    await asyncio.sleep(seconds)
    return [os.getpid(), step_attempt()]


@program
def script(actions: list[str]) -> Do[Any, Any]:
    """Do some actions; return the process and the attempt of each step."""
    steps: list[list[int]] = []
    for index, action in enumerate(actions):
        rest = actions[index + 1 :]
        match action.split():
            case ["sleep"]:
                yield from free_sleep(0.01)
            case ["step", seconds]:
                steps.append((yield from free_call(where_am_i, float(seconds))))
            case ["again"]:
                return Again(script(rest))
            case ["child", child]:
                return (yield from free_run_child(script(rest), id=child))
            case ["fail"]:
                yield from fail("refused")
            case ["raise"]:
                yield from free_call(broken)
            case _:
                yield from free_wait_for_signal(action)
    return steps


def broken() -> None:
    raise KeyError("bug")


def _with_added_fields(data: object) -> object:
    if not isinstance(data, list | tuple):
        return data
    items = cast("Sequence[object]", data)
    extended = [_with_added_fields(item) for item in items]
    return [*extended, ADDED] if hasattr(items, "_fields") else extended


def _add_fields() -> None:
    heartbeat = activity.heartbeat
    dumps = StepCodec.dumps
    first_memo = memo.first_memo
    init_failure = ApplicationError.__init__

    def later_json(data: object) -> str:
        if isinstance(data, dict):  # a label
            return to_json(cast("dict[str, object]", data) | {ADDED: 1})
        return to_json(_with_added_fields(data))

    def later_heartbeat(*details: object) -> None:
        heartbeat(*details, ADDED)

    def later_step(codec: StepCodec, operation: object) -> str:
        [(kind, fields)] = json.loads(dumps(codec, operation)).items()
        return to_json({kind: fields | {ADDED: 1}})

    def later_memo(*args: Any, **options: Any) -> dict[str, object]:
        return first_memo(*args, **options) | {ADDED: 1}

    def later_failure(error: ApplicationError, *args: Any, **options: Any) -> None:
        extended: list[Any] = [*args, ADDED]
        init_failure(error, *extended, **options)

    patch.object(payloads, "to_json", later_json).start()
    patch.object(activity, "heartbeat", later_heartbeat).start()
    patch.object(StepCodec, "dumps", later_step).start()
    patch.object(memo, "first_memo", later_memo).start()
    patch.object(ApplicationError, "__init__", later_failure).start()


async def main(where: str, kind: str) -> None:
    patch.multiple(formats, FORMAT=LATER_FORMAT, _FORMATS_OF_KINDS={kind: LATER_FORMAT}).start()
    _add_fields()
    async with ActorSystem("shop") as system, Durable(system, where, [script]):
        await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
