"""Whether tokens replay the same runs elsewhere: `python -m benchmarks.actorbugs.replaying`.

Runs of the benchmark's programs are recorded here, and replayed from their tokens in other
processes with other hash seeds. All must have the digests that they had here.
"""

from __future__ import annotations

import argparse
import json
import math
import os
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass

from benchmarks.actorbugs.arguments import count
from benchmarks.actorbugs.catalogue import BUGS
from effactor.interpreters import explore, replay, simulate


@dataclass(frozen=True, slots=True)
class Recorded:
    """A run that was recorded.

    Attributes:
        program: Name of the program.
        token: What replays it.
        digest: Its digest.
        failed: Whether it failed.
    """

    program: str
    token: str
    digest: str
    failed: bool


def record(runs: int) -> list[Recorded]:
    """Record runs of the programs in turn: each first as a seed draws it, then its failure.

    Args:
        runs: How many, at least 1.

    Returns:
        The runs.
    """
    recorded: list[Recorded] = []
    for number in range(runs):
        bug = BUGS[number // 2 % len(BUGS)]
        failure = None
        if number % 2:
            failure = explore(
                bug.scenario, 1000, number, max_delay=bug.max_delay, delivery=bug.delivery
            ).failure
        if failure is None:
            run = simulate(bug.scenario, number, max_delay=math.inf, delivery=bug.delivery)
        else:
            run = replay(bug.scenario, failure.token)
        recorded.append(Recorded(bug.name, run.token, run.digest, not run.ok))
    return recorded


def replayed(recorded: Sequence[Recorded], hash_seed: str) -> list[str]:
    """Replay runs in another process.

    Args:
        recorded: The runs.
        hash_seed: Its `PYTHONHASHSEED`.

    Returns:
        Their digests there.

    Raises:
        RuntimeError: If the process fails.
    """
    path = os.pathsep.join(sys.path)
    done = subprocess.run(
        [sys.executable, "-m", __spec__.name, "--tokens"],
        env=os.environ | {"PYTHONHASHSEED": hash_seed, "PYTHONPATH": path},
        input=json.dumps([(run.program, run.token) for run in recorded]),
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        msg = f"the process with PYTHONHASHSEED={hash_seed} failed:\n{done.stderr}"
        raise RuntimeError(msg)
    return done.stdout.split()


def main(arguments: list[str] | None = None) -> int:
    """Record runs, replay them elsewhere, and print how many are the same.

    Args:
        arguments: Of the command line; None for those of the process.

    Returns:
        The exit status: 1 if a digest differs.
    """
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.actorbugs.replaying", description=__doc__
    )
    parser.add_argument("--runs", type=count, default=100, help="how many to record")
    parser.add_argument(
        "--hash-seeds", default="0,1,4242", help="one process for each, with commas between"
    )
    parser.add_argument(
        "--tokens", action="store_true", help="replay what is read, and print the digests"
    )
    options = parser.parse_args(arguments)
    if options.tokens:
        scenarios = {bug.name: bug.scenario for bug in BUGS}
        for program, token in json.load(sys.stdin):
            print(replay(scenarios[program], token).digest)
        return 0
    recorded = record(options.runs)
    different: set[int] = set()
    hash_seeds = options.hash_seeds.split(",")
    for hash_seed in hash_seeds:
        digests = replayed(recorded, hash_seed)
        for number, (run, digest) in enumerate(zip(recorded, digests, strict=True)):
            if digest != run.digest:
                different.add(number)
                print(f"{run.program}, PYTHONHASHSEED={hash_seed}: {run.token}")
    failed = sum(run.failed for run in recorded)
    print(
        f"{len(recorded) - len(different)} of {len(recorded)} runs, {failed} of them failures, "
        f"have the same digest in {len(hash_seeds)} other processes with "
        f"PYTHONHASHSEED={options.hash_seeds}"
    )
    return int(bool(different))


if __name__ == "__main__":
    sys.exit(main())
