"""`explore_races`: check that operations have the same outcome concurrently as sequentially."""

import inspect
from collections.abc import Callable, Sequence
from dataclasses import replace
from time import perf_counter
from typing import Any, Final

from effactor._internal.arguments import Duration, in_seconds, to_seconds
from effactor._internal.quoting import quoted
from effactor.programs._program import Program
from effactor.programs._structure import is_program
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.servers import real_servers
from effactor_interpreters.simulation.events import not_tried
from effactor_interpreters.simulation.exploration.explore import (
    AUDITED_SHARE,
    SearchRequest,
    SimulationFailure,
    Verdict,
    fail_unless_read,
    failure_of,
    verdict_of,
)
from effactor_interpreters.simulation.exploration.replay import replay_checked
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import check_count, check_seed
from effactor_interpreters.simulation.scenario.run import MAX_STEPS
from effactor_interpreters.simulation.servers.interleaving import NEVER_INTERLEAVED, Interleaving
from effactor_interpreters.testing.races.comparing.scenario import Databases, RaceScenario
from effactor_interpreters.testing.races.comparing.search import RaceSearch, SerialRunFailed
from effactor_interpreters.testing.races.comparing.serial_outcomes import NAMES

_WHERE: Final = "explore_races"
_STRATEGY: Final = "portfolio"


def explore_races(
    *operations: Program[Any, Any] | Callable[[], object],
    setup: Program[Any, Any] | Callable[..., object] | None = None,
    observe: Program[Any, Any] | Callable[..., object] | None = None,
    servers: Sequence[str] = (),
    reset: Callable[[], object] | None = None,
    schedules: int = 200,
    seed: int = 0,
    max_delay: Duration = 0.0,
    time_limit: Duration | None = None,
    token: str | None = None,
) -> Verdict:
    """Check that concurrent operations always have the same outcome as in some serial order.

    It runs each serial order, and then explores the operations concurrently. It compares their
    results or exceptions, and the state: all rows and keys of the databases that they use, and what
    *observe* returns. So it needs no assertion. An outcome that no serial order has is of one of
    these kinds:

    * `data`: the state differs. The verdict fails with `RaceFound`.
    * `error`: an operation raises or answers 5xx. The verdict fails with `RaceFound`.
    * `response`: only the results differ. If an operation is a program or returns one, the verdict
      fails with `RaceFound`. Otherwise that passes, and `Verdict.allowed` lists it.
    * `refusal`: an operation is refused with 409, 412, 423, 429 or 503, and has had no effect.
      That passes. Any other status of 4xx without an effect counts as `response`.

    A result or an exception has such a status if that is its `status_code`, or the number itself.
    If a result has a `status_code`, only that code is compared.

    Each serial order runs twice, at another time, with another seed, and with the sequences of
    Postgres moved ahead. Values that differ between the two runs, such as ids, times and salts,
    count as generated. A generated value is compared only as changed or unchanged, and an id by the
    row that it refers to. The verdict fails with `NotComparable` if more than that differs, if an
    operation fails in each serial order, or if *reset* and *setup* do not undo what the operations
    have written.

    Args:
        operations: Two to four programs, or functions without arguments. A function with `def` runs
            in a thread, and may return a coroutine or a program.
        setup: Runs at the start of each run, such as to spawn actors. It is a program, or a
            function that may take the `Simulation` as its argument.
        observe: Like *setup*, but returns the state that is kept outside databases. It runs before
            and after the operations, and must change nothing.
        servers: URLs of real Postgres and Redis servers, see `explore`. SQLite files need no entry;
            SQLite in memory is refused.
        reset: Puts the databases into their initial state, before each run; see `explore`.
        schedules: Largest number of schedules to try. Orders of statements come first.
        seed: An integer from 0 to 2**1024. The same seed tries the same schedules.
        max_delay: The limit on the total delay of calls, in seconds; see `explore`. Serial runs
            have no delays, so a timeout that a delay causes is a finding.
        time_limit: Time limit for the search, in seconds; None for no limit. As in `explore`,
            the same time is available again to analyze a failure.
        token: `SimulationFailure.token`, to run only that schedule.

    Returns:
        A verdict, as `explore` returns it.

    Raises:
        TypeError: If an operation, *setup* or *observe* is neither a program nor a function.
        ValueError: If there are fewer than two or more than four operations, or another argument is
            out of range. Also if there is nothing to compare: all results are None, no database is
            used, and *observe* is missing.
        BadToken: If *token* cannot be read.
        ConnectionError: If a database cannot be used, or has more than 20,000 rows or keys.
    """
    _check_arguments(operations, setup, observe)
    check_seed(_WHERE, seed)
    check_count(_WHERE, "schedules", schedules)
    if time_limit is not None:
        time_limit = in_seconds(_WHERE, "time_limit", time_limit)
    real = real_servers(_WHERE, servers, reset)
    conditions = Conditions(max_delay=to_seconds(max_delay), servers=real).checked(_WHERE)
    scenario = RaceScenario(operations, Databases(), setup, observe)
    race_search = RaceSearch(scenario, conditions, seed, AUDITED_SHARE)
    return fail_unless_read(_WHERE, _search(race_search, schedules, time_limit, token))


def _search(
    race_search: RaceSearch, schedules: int, time_limit: float | None, token: str | None
) -> Verdict:
    trials = race_search.trials
    real = trials.conditions.servers
    with guarded():
        try:
            # Do a warm-up run. It fills caches, and detects the functions that just return a
            # coroutine and so need no thread.
            race_search.run_in_order(race_search.orders[0], 0)
            race_search.run_serial_orders()
            if token is not None:
                run = replay_checked(
                    trials.scenario, token, "strict", MAX_STEPS, real, is_warm=True
                )
                failure = None if run.ok else _with_command(failure_of(run, trials.scenario))
                return Verdict(run.ok, 1, exhausted=False, failure=failure, bound=None, distinct=1)
            plans = [race_search.statement_orders(), trials.plan(_STRATEGY)]
            deadline = None if time_limit is None else perf_counter() + time_limit
            found = race_search.search(plans, schedules, deadline)
        except SerialRunFailed as failed:
            failure = failure_of(failed.run, trials.scenario)
            failure = failure._with_details(command=f"{_WHERE}(...)")
            return Verdict(ok=False, runs=0, exhausted=False, failure=failure, bound=None)
        if found.interleaving is Interleaving.NEVER:
            found.warnings.add([NEVER_INTERLEAVED])
        verdict = verdict_of(SearchRequest(trials, schedules, _STRATEGY, time_limit), found)
    if verdict.failure is not None:
        return replace(verdict, failure=_with_command(verdict.failure))
    if race_search.serial.is_empty and not race_search.listed:
        raise ValueError(
            f"{_WHERE}: there is nothing to compare, because all operations return None and use no "
            "database; pass observe= with a program or function that returns their state, or let "
            "each operation return its result"
        )
    return _with_remarks(verdict, race_search)


def _with_command(failure: SimulationFailure) -> SimulationFailure:
    return failure._with_details(command=f'{_WHERE}(..., token="{failure.token}")')


def _with_remarks(verdict: Verdict, race_search: RaceSearch) -> Verdict:
    # `explore_races` has no `faults=`, and its verdict is only about races.
    left_out = [text for text in verdict.left_out if text != not_tried.UNSAVED_MEMORY]
    if not race_search.serial.has_changes:
        left_out.append(not_tried.NO_STATE)
    places = race_search.serial.generated.places
    generated = dict.fromkeys(".".join(filter(None, each[:2])) for each in places)
    if generated:
        names = ", ".join(generated)
        left_out.append(not_tried.GENERATED_VALUES.format(names=names))
    listed = {
        f"{race.kind} ({race.results} concurrently)": race_search.counts[text]
        for text, race in race_search.listed.items()
    }
    return replace(verdict, left_out=tuple(left_out), allowed=verdict.allowed | listed)


def _check_arguments(operations: Sequence[object], setup: object, observe: object) -> None:
    named = {f"the {name} operation": each for name, each in zip(NAMES, operations, strict=False)}
    hooks = {"setup": setup, "observe": observe}
    named |= {name: hook for name, hook in hooks.items() if hook is not None}
    wrong = [name for name, each in named.items() if not (callable(each) or is_program(each))]
    if wrong:
        got = quoted(named[wrong[0]])
        for each in filter(inspect.iscoroutine, named.values()):
            each.close()  # avoid the warning "coroutine was never awaited"
        advice = "it runs many times, so write a call as lambda: pay(100)"
        if inspect.isgenerator(named[wrong[0]]):
            advice = "put @program above its function"
        raise TypeError(
            f"{_WHERE}: {wrong[0]} must be a program or a function, got {got}; {advice}"
        )
    if not 1 < len(operations) <= len(NAMES):
        raise ValueError(
            f"{_WHERE}: expected 2 to {len(NAMES)} operations, got {len(operations)}; to race one "
            "with itself, pass it twice"
        )
