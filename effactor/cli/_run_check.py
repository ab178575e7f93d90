"""The work of `effactor runs check`, the check before a deploy."""

import itertools
import logging
from collections.abc import Mapping
from typing import Any, Final

from effactor.cli import _console as console
from effactor.cli._ages import time_in
from effactor.cli._console import (
    FAILURE,
    SUCCESS,
    print_result,
)
from effactor.cli._run_databases import StoredRuns, run_on_database
from effactor.cli._targets import load, load_module
from effactor.programs._runs import check_run_id
from effactor_interpreters.durable.checking import CheckedRuns, check_chosen_runs, check_runs
from effactor_interpreters.durable.machine.python_cleanup import RefusedBlock
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.records.programs import programs_in

_NOT_COVERED: Final = (
    "not covered: what lies ahead of a run, what a run does until the deploy, and the bodies "
    "of steps and of load_state"
)
_NOT_COVERED_BY_CHOSEN_RUNS: Final = (
    "not covered: other runs, persistent actors, what these runs have not reached, and the bodies "
    "of steps"
)


def check(
    database: str,
    code: tuple[str, ...],
    store: str | None,
    *,
    as_json: bool,
    ids: tuple[str, ...],
    since: str | None,
    known_renames: Mapping[str, object] | None = None,  # from the settings of a Django project
    **targets: str | None,
) -> int:
    programs = [program for target in code for program in _programs(target)]
    options: dict[str, Any] = {"renames": known_renames}
    options |= {name: load(target) for name, target in targets.items() if target}
    checks_steps = "actors" in options or "handlers" in options

    started = None if since is None else time_in(since)
    has_chosen_runs = bool(ids) or started is not None
    replayed = 0

    async def check_chosen(stored: StoredRuns) -> CheckedRuns:
        named = dict.fromkeys(check_run_id("--id", run) for run in ids)
        recent = [] if started is None else await stored.durable.runs(since=started)
        runs = named | dict.fromkeys(status.id for status in recent)
        with console.progress("runs", len(runs), may_prompt=True) as show:

            def count_run() -> None:
                nonlocal replayed
                replayed += 1
                show(replayed)

            return await check_chosen_runs(
                stored.engine,
                stored.environment,
                stored.durable._store,
                runs,
                checks_steps=checks_steps,
                may_be_pruned=runs.keys() - named.keys(),
                on_progress=count_run,
            )

    async def check_all(stored: StoredRuns) -> CheckedRuns:
        numbers = itertools.count(1)
        with console.progress("runs and values", None) as show:
            return await check_runs(
                stored.engine,
                stored.environment,
                stored.durable._store,
                checks_steps=checks_steps,
                on_progress=lambda: show(next(numbers)),
            )

    LOG.addFilter(_hide_refused_blocks)
    try:
        request = check_chosen if has_chosen_runs else check_all
        stuck = run_on_database(database, request, programs, store=store, **options)
    finally:
        LOG.removeFilter(_hide_refused_blocks)
    data: list[dict[str, object]] = []
    for key, error in (stuck | stuck.raised).items():
        block = error.id if isinstance(error, RefusedBlock) else None
        data.append(
            {"id": key, "reason": error.reason, "fits": key in stuck.raised, "block": block}
        )
    lines = [str(error) for error in stuck.values()]
    if stuck.raised:
        lines = lines or ["the code fits all runs"]
        lines.append(f"apart from that, stuck at an exception: {len(stuck.raised):,}")
        lines += [f"  {error}" for error in stuck.raised.values()]
    if has_chosen_runs:
        lines = lines or ["the code fits all runs" if replayed else "no run has started since then"]
        lines += [f"replayed runs: {replayed:,}", _NOT_COVERED_BY_CHOSEN_RUNS]
        print_result(data, *lines, as_json=as_json)
        return FAILURE if stuck else SUCCESS
    lines = lines or ["no run would be stuck"]
    actors = stuck._actors
    if actors.read:
        lines.append("checked " + ", ".join(f"{noun}: {n:,}" for noun, n in actors.read.items()))
    lines += actors.remarks()
    if as_json:  # its list has only what the code does not fit, and the runs that are stuck
        for remark in actors.remarks():
            console.error(remark)
    # Suggest --actors and --handlers only if the user has not passed them, and could. Under
    # Django's `manage.py` these options do not exist, so *targets* is empty.
    if checks_steps or not targets:
        lines.append(_NOT_COVERED)
    else:
        lines.append(f"{_NOT_COVERED}; pass --actors and --handlers to cover what open steps need")
    if targets and store is None and not (actors.read or actors.skipped):
        lines[-1] += "; this database has no persistent actors, so pass --store if another has them"
    print_result(data, *lines, as_json=as_json)
    return FAILURE if stuck else SUCCESS


def _hide_refused_blocks(record: logging.LogRecord) -> bool:
    """A logging filter that drops `Durable`'s records about invalid `@program` functions.

    `effactor runs check` reports these functions itself.
    """
    return not any(isinstance(argument, RefusedBlock) for argument in record.args or ())


def _programs(target: str) -> list[object]:
    """Return the `@program` functions that a MODULE or MODULE:NAME argument refers to."""
    if ":" not in target:
        return programs_in(load_module(target))
    loaded = load(target)
    if type(loaded) in {list, tuple, set}:
        return list(loaded)
    return [loaded]
