"""Plant mistakes that reach the limits of the oracle, and write the outcome of each to a file.

    python tests/mistakes/mistakes_at_the_limits.py FACTOR FILE

The clocks run FACTOR times as fast as usual, as they seem to do on a machine that much slower.
"""

import ast
import json
import sys
import time
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Final
from unittest.mock import patch

import mistake_oracle
from mistake_kinds import Kind, mutants_of
from mistake_oracle import NoOutcome, Oracle, prepare_process
from mistaken_applications import Application

KETTLE: Final = Application("kettle", bugs=[])
FEW_STEPS: Final = 300_000
"""A limit that is soon reached, and that the original is far from."""

_NEVER: Final = "no output says this"
_ENDLESS: Final = "__import__('itertools').count()"

# fmt: off
KINDS: Final = [
    Kind("fails", ast.Return, "return degrees", "return degrees.z", _NEVER),
    Kind("changes nothing", ast.Constant, "0.01$", "1 / 100", _NEVER),
    Kind("spins in the application", ast.AugAssign, r"degrees \+= 10", "pass", _NEVER),
    Kind("spins in a test", ast.For, r"(?s)for _ in range\(2\):.*", f"for _ in {_ENDLESS}: pass",
         _NEVER),
    Kind("searches too long", ast.Call, r"(explore\(.*)=2\)", r"\1=10**9)", _NEVER),
    Kind("spins live", ast.Assign, "is_poured = .*", f"for _ in {_ENDLESS}: pass", _NEVER),
    Kind("polls forever live", ast.AugAssign, "cups -= 1", "pass", _NEVER),
    Kind("waits forever live", ast.Attribute, r"is_poured\.set", "is_poured.clear", _NEVER),
    Kind("starts a thread live", ast.Call, r"asyncio\.sleep", "asyncio.to_thread(print); abs",
         _NEVER),
]
BLOCKS: Final = Kind("blocks", ast.Assign, "degrees = 20", "__import__('signal').pause()", _NEVER)
# fmt: on


def speed_up_clocks(factor: int) -> None:
    def faster(clock: Callable[[], float]) -> Callable[[], float]:
        began = clock()
        return lambda: began + factor * (clock() - began)

    for name in ("time", "monotonic", "perf_counter", "process_time"):
        setattr(time, name, faster(getattr(time, name)))
    # These waits read the clock in C.
    handover = import_module("effactor_interpreters.simulation.sandbox.threads.handover")
    for name in ("THREAD_TIMEOUT", "CHECK_INTERVAL"):
        setattr(handover, name, getattr(handover, name) / factor)


def outcome_of(kind: Kind, oracle: Oracle) -> str:
    [mutant] = mutants_of(KETTLE, [kind])
    try:
        return oracle.result_of(mutant).outcome
    except NoOutcome as error:
        return str(error).partition(" after this output")[0]


def main() -> None:
    _, factor, file = sys.argv
    prepare_process()
    speed_up_clocks(int(factor))
    oracle = Oracle(KETTLE)
    with patch.object(mistake_oracle, "MAX_STEPS", FEW_STEPS):
        outcomes = {kind.name: outcome_of(kind, oracle) for kind in KINDS}
    with patch.object(mistake_oracle, "GUARD_SECONDS", 1):
        outcomes[BLOCKS.name] = outcome_of(BLOCKS, oracle)
    Path(file).write_text(json.dumps(outcomes), encoding="utf-8")


if __name__ == "__main__":
    main()
