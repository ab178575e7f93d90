"""Random programs, edited at random times: no run is silently wrong, and tunings continue.

For a run that has ended, the oracle is a new run of the edited program.
"""

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

import pytest
from durable.generated.random_fields import (
    UNCHANGED,
    FieldEdits,
    field_edits,
    in_version,
    new_parcel,
)
from durable.generated.random_workflows import (
    CHANGES,
    NEVER,
    SIGNAL,
    TUNINGS,
    Node,
    Outside,
    changing_workflows,
    edits_of,
    looping_workflows,
    racing_workflows,
    raising_workflows,
    steady_workflows,
    workflows_with_parcels,
)
from effort import sample, scaled
from hypothesis import event, given, settings
from hypothesis import strategies as st
from lives import as_main, events_of, outsider, process

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Program,
    actormethod,
    free_wait_for_signal,
    program,
    virtual,
)
from effactor.durable import CheckedRuns, Durable
from effactor.errors import RunStuck, Undecodable
from effactor.interpreters import simulate
from effactor.programs import Again, free_patched

pytestmark = pytest.mark.search

DEPLOY_TIMES = st.integers(0, 12).map(lambda seconds: seconds + 0.25)
ENOUGH_SIGNALS = 40


class WatchedOutside(Outside):
    """A world that also sees which parts of the workflow have begun, and which have returned."""

    def __init__(self) -> None:
        super().__init__()
        self._begun: list[Node] = []
        self._returned: set[Node] = set()

    def part(self, node: Node, given: str) -> Do[str, Any]:
        self._begun.append(node)
        result = yield from super().part(node, given)
        self._returned.add(node)
        return result

    def unwound(self) -> list[Node]:
        """Return each `ensure` whose body has raised, and has thereby started the cleanup."""
        ensures = [node for node in self._begun if node.kind == "ensure"]
        cleaning = [node for node in ensures if node.parts[1] in self._begun]
        return [node for node in cleaning if node.parts[0] not in self._returned]

    def has_passed_point(self, node: Node) -> bool:
        """Return whether *node* has started a step, a wait, a fork or an `ensure`."""
        if node.kind in {"sequence", "saga", "log", "raise", "timeout"}:
            return any(map(self.has_passed_point, node.parts))
        return node in self._begun


def with_stored_bugs(new: Node, before: WatchedOutside) -> Node:
    """Return the new code, with the old body in each `ensure` that was unwound before the deploy.

    A bug that has started a cleanup is stored, and fixed code raises it at the same point: see
    "A bug starts a cleanup" in the header of `durable.machine.uncaught`.
    """
    edited = replace(new, parts=tuple(with_stored_bugs(part, before) for part in new.parts))
    if new.kind != "ensure":
        return edited
    for old in before.unwound():
        body, cleanup = old.parts
        # An edit may have changed the label. Then we know the `ensure` by its cleanup.
        if new.label != old.label and cleanup not in new.parts:
            continue
        # A bug's place is counted in points, so it moves with the points that come before it.
        is_swapped = new.parts[0] == cleanup or new.parts[1] == body
        if is_swapped and before.has_passed_point(body):
            return edited
        return replace(edited, parts=(body, edited.parts[1]))
    return edited


async def finish(durable: Durable) -> object:
    with suppress(LookupError):  # the run has ended
        for _ in range(ENOUGH_SIGNALS):
            await durable.signal("r", SIGNAL)
    return await durable.result("r")


def misfits(named: CheckedRuns) -> list[str]:
    """List the runs that `check` names, except for those that fit and would only time out."""
    return [run for run, error in named.items() if "would time out at once" not in str(error)]


async def deploy(old: Node, new: Node, at: float, fields: FieldEdits) -> str:
    """Deploy under a run; check it against the new code without a replay; return its fate."""
    outside = WatchedOutside()
    main = as_main(outside.program(old))
    with in_version(UNCHANGED):
        async with process(main) as durable:
            await durable.start(main(), id="r")
            await asyncio.sleep(at)
            if (await durable.status("r")).state != "running":
                return "ended before"
            reference = with_stored_bugs(new, outside)
    with in_version(fields):
        return await continue_with(new, reference, outside, fields.renames)


async def continue_with(new: Node, reference: Node, outside: Outside, renames: Any) -> str:
    calls_before = outside.calls
    main = as_main(outside.program(new))
    async with outsider(main, renames=renames) as other:
        named = await other.check()
    deployed_at = time.time()
    async with process(main, renames=renames) as durable:
        try:
            result = await finish(durable)
        except RunStuck:
            assert misfits(named) == ["r"]
            assert outside.calls == calls_before
            return "stuck"
        timeouts = [each.at for each in await events_of(durable) if each.kind == "timeout"]
    has_timed_out_at_once = any(abs(at - deployed_at) < 0.1 for at in timeouts)
    assert misfits(named) == []
    assert list(named) == (["r"] if has_timed_out_at_once else [])

    fresh = Outside()
    main = as_main(fresh.program(reference))
    async with process(main, path="fresh.db") as durable:
        await durable.start(main(), id="r")
        assert result == await finish(durable)
    assert Counter(outside.effects) == Counter(fresh.effects)
    return "right"


def fate_of(old: Node, new: Node, at: float, fields: FieldEdits = UNCHANGED) -> str:
    async def scenario() -> str:
        return await deploy(old, new, at, fields)

    ended = simulate(scenario, jitter=0, max_delay=0)
    if ended.error is not None:
        raise ended.error
    return str(ended.value)


@settings(max_examples=sample(gate=30, campaign=60), deadline=None)
@given(steady_workflows(), DEPLOY_TIMES, st.data())
def test_after_any_edit_a_run_is_right_or_stuck_and_named_by_check(
    old: Node, at: float, data: st.DataObject
) -> None:
    new = data.draw(edits_of(old, CHANGES))
    if data.draw(st.booleans()):
        new = data.draw(edits_of(new, CHANGES + TUNINGS))
    event(fate_of(old, new, at))


@settings(max_examples=sample(gate=15, campaign=25), deadline=None)
@given(workflows_with_parcels(), DEPLOY_TIMES, field_edits())
def test_after_any_change_of_fields_a_run_is_right_or_stuck_and_named_by_check(
    workflow: Node, at: float, fields: FieldEdits
) -> None:
    fate = fate_of(workflow, workflow, at, fields)
    event(fate)
    assert fate != "stuck" or not fields.keeps_digests


class Locker(Actor, persistent="locker of parcels"):
    parcel: object = None

    @actormethod
    def swap(self, parcel: object) -> object:
        earlier = self.parcel
        self.parcel = parcel
        return earlier

    def save_state(self) -> object:
        return self.parcel

    def load_state(self, state: object) -> None:
        self.parcel = state


@settings(max_examples=scaled(20), deadline=None)
@given(field_edits(), st.booleans())
def test_after_any_change_of_fields_a_state_is_right_or_unreadable_and_named_by_check(
    fields: FieldEdits, has_note: bool
) -> None:
    locker = virtual(Locker, "a")
    parcel = partial(new_parcel, "ada", weight=3, has_note=has_note)

    async def scenario() -> bool:
        with in_version(UNCHANGED):
            async with ActorSystem(store="shop.db") as system:
                await system.ask(locker, Locker.swap(parcel()))
        with in_version(fields):
            async with ActorSystem(store="shop.db", renames=fields.renames) as system:
                named = await Durable(system, "shop.db", []).check()
                if named:
                    with pytest.raises(Undecodable):
                        await system.ask(locker, Locker.swap(None))
                else:
                    assert await system.ask(locker, Locker.swap(None)) == parcel()
        return bool(named)

    ended = simulate(scenario, jitter=0)
    if ended.error is not None:
        raise ended.error
    assert not (ended.value and fields.renames is not None)


BUG = Node("raise", "bug")


@pytest.mark.parametrize(
    "edited",
    [Node("log"), Node("sequence", parts=(Node("step", "inserted"), BUG))],
    ids=["bug removed", "step inserted before the bug"],
)
@pytest.mark.parametrize("at", [0.25, 1.25], ids=["before the bug", "during the cleanup"])
def test_an_edit_of_a_bug_counts_only_until_the_bug_starts_a_cleanup(
    edited: Node, at: float
) -> None:
    def workflow(body: Node) -> Node:
        guarded = Node("ensure", "guarded", parts=(body, Node("step", "cleanup")))
        return Node("sequence", parts=(Node("step", "first"), guarded, Node("step", "last")))

    assert fate_of(workflow(BUG), workflow(edited), at) == "right"


def test_a_stored_bug_is_not_raised_in_a_cleanup_that_has_become_the_body() -> None:
    body = Node("ensure", "inner", parts=(BUG, Node("log")))
    cleanup = Node("step", "cleanup")
    old = Node("ensure", "outer", parts=(body, cleanup))
    assert fate_of(old, replace(old, parts=(cleanup, body)), 0.25) == "right"


def test_a_timeout_around_a_stored_bug_does_not_move_its_place() -> None:
    body = Node("timeout", seconds=NEVER, parts=(BUG,))
    cleanup = Node("step", "cleanup")
    old = Node("ensure", "guarded", parts=(body, cleanup))
    assert fate_of(old, replace(old, parts=(cleanup, cleanup)), 0.25) == "right"


def test_a_run_continues_with_a_new_timeout_around_the_cleanup_of_a_caught_bug() -> None:
    guarded = Node("ensure", "guarded", parts=(BUG, Node("step", "cleanup")))
    assert fate_of(guarded, Node("timeout", seconds=NEVER, parts=(guarded,)), 0.25) == "right"


@settings(max_examples=sample(gate=15, campaign=30), deadline=None)
@given(steady_workflows() | looping_workflows(has_equal_branches=False), DEPLOY_TIMES, st.data())
def test_after_a_tuning_a_run_continues(old: Node, at: float, data: st.DataObject) -> None:
    fate = fate_of(old, data.draw(edits_of(old, TUNINGS)), at)
    event(fate)
    assert fate != "stuck"


def test_a_run_continues_past_a_shortened_timeout_that_check_has_named() -> None:
    assert fate_of(Node("expired wait", seconds=5), Node("expired wait"), 2.25) == "right"


class Deployment(NamedTuple):
    """A version of a workflow, and for how long its process lives."""

    workflow: Node
    seconds: float


@st.composite
def deployments(draw: st.DrawFn) -> list[Deployment]:
    """Draw a workflow and its later versions. Each is an edit of an earlier one, or a rollback."""
    loops = looping_workflows(has_equal_branches=True)
    versions = [
        draw(st.one_of(loops, looping_workflows(has_equal_branches=False), steady_workflows()))
    ]
    for _ in range(draw(st.integers(1, 4))):
        earlier = draw(st.sampled_from(versions))
        edits = [edits_of(earlier, ["length", "log"]), edits_of(earlier, TUNINGS + CHANGES)]
        versions.append(draw(st.one_of(*edits, st.just(earlier))))
    lives = st.sampled_from([0.25, 1.25, 3.25, 6.25])
    return [Deployment(workflow, draw(lives)) for workflow in versions]


async def deploy_in_turn(versions: list[Deployment]) -> bool:
    """Deploy each version, whatever `check` says. The last that it has passed must end the run."""
    outside = Outside()
    fitting = as_main(outside.program(versions[0].workflow))
    async with outsider(fitting) as web:
        await web.start(fitting(), id="r")
    for workflow, seconds in versions:
        main = as_main(outside.program(workflow))
        async with outsider(main) as web:
            if not misfits(await web.check()):
                fitting = main
        async with process(main) as durable:
            with suppress(LookupError):  # the run has ended
                await durable.signal("r", SIGNAL)
            await asyncio.sleep(seconds)
        async with outsider(fitting) as web:
            assert misfits(await web.check()) == []
    async with process(fitting) as durable:
        await finish(durable)
    return True


def assert_that_a_version_continues(versions: list[Deployment]) -> None:
    ended = simulate(partial(deploy_in_turn, versions), jitter=0, max_delay=0)
    if ended.error is not None:
        raise ended.error
    assert ended.value


@settings(max_examples=sample(gate=10, campaign=25), deadline=None)
@given(deployments())
def test_the_last_version_that_has_passed_check_continues_a_run(versions: list[Deployment]) -> None:
    assert_that_a_version_continues(versions)


@pytest.mark.campaign
@settings(max_examples=scaled(200), deadline=None)
@given(deployments())
def test_no_series_of_deployments_leaves_a_run_that_no_version_continues(
    versions: list[Deployment],
) -> None:
    assert_that_a_version_continues(versions)


# ------------------------------------------------------------ runs that have ended


def simulated_value[T](scenario: Callable[[], Coroutine[Any, Any, T]]) -> T:
    ended = simulate(scenario, jitter=0, max_delay=0)
    if ended.error is not None:
        raise ended.error
    assert ended.value is not None
    return ended.value


async def replay_after_edit(old: Node, new: Node) -> str:
    """End a run of *old*, and replay it with *new*. Without a report, both must act alike."""
    outside = WatchedOutside()
    main = as_main(outside.program(old))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        result = await finish(durable)
    reference = with_stored_bugs(new, outside)
    calls_before = outside.calls
    async with outsider(as_main(outside.program(new))) as other:
        named = await other.check(ids=["r"])
    assert outside.calls == calls_before
    if named:
        return "reported"

    fresh = Outside()
    main = as_main(fresh.program(reference))
    async with process(main, path="fresh.db") as durable:
        await durable.start(main(), id="r")
        assert await finish(durable) == result
    assert Counter(outside.effects) == Counter(fresh.effects)
    return "same"


@settings(max_examples=sample(gate=20, campaign=60), deadline=None)
@given(steady_workflows(), st.data())
def test_an_edit_that_changes_an_ended_run_is_reported(old: Node, data: st.DataObject) -> None:
    event(simulated_value(partial(replay_after_edit, old, data.draw(edits_of(old, CHANGES)))))


@settings(max_examples=sample(gate=10, campaign=30), deadline=None)
@given(steady_workflows(), st.data())
def test_a_tuning_of_an_ended_run_is_not_reported(old: Node, data: st.DataObject) -> None:
    new = data.draw(edits_of(old, TUNINGS))
    assert simulated_value(partial(replay_after_edit, old, new)) == "same"


class Life(NamedTuple):
    """How a run begins, and what an operator does to it.

    Attributes:
        form: What surrounds the workflow: "plain", "again", "rounds" or "patched".
        stop: The verb that the operator applies after *seconds*, or "".
        repairs: The verbs that the operator tries first when the run is stuck.
    """

    form: str
    stop: str
    seconds: float
    repairs: list[str]


LIVES = st.builds(
    Life,
    st.sampled_from(["plain", "again", "rounds", "patched"]),
    st.sampled_from(["", "", "cancel", "terminate"]),
    DEPLOY_TIMES,
    st.lists(st.sampled_from(["resume", "resume", "fail", "cancel", "terminate"]), max_size=3),
)


async def end_with_an_operator(durable: Durable, life: Life) -> None:
    if life.stop:
        await asyncio.sleep(life.seconds)
        with suppress(RunStuck):  # the cancellation has to wait for a repair
            await getattr(durable, life.stop)("r")
    for verb in [*life.repairs, *["fail"] * 10, "terminate"]:
        with suppress(Exception):  # the workflow may fail with any error
            await durable.result("r")
        if (await durable.status("r")).state != "stuck":
            return
        with suppress(ValueError, RunStuck):  # the run's state may refuse the verb
            await getattr(durable, verb)("r")


async def replay_unchanged(workflow: Node, life: Life) -> str:
    outside = Outside()

    @program
    def main(*, is_last: bool) -> Do[object, Any]:
        if life.form == "rounds":
            yield from free_wait_for_signal("round")
        if life.form == "patched" and not (yield from free_patched("the workflow")):
            return "the old code"
        result = yield from outside.unguarded(workflow)
        return result if is_last else Again(main(is_last=True))

    call: Program[object, Any] = main(is_last=life.form != "again")
    async with process(main) as durable:
        for _ in range(2 if life.form == "rounds" else 1):
            if life.form == "rounds":
                await durable.signal("r", "round", start=call)
            else:
                await durable.start(call, id="r")
            await end_with_an_operator(durable, life)
        state = (await durable.status("r")).state
    calls_before = outside.calls
    async with outsider(main) as other:
        named = await other.check(ids=["r"])
    assert named == {}
    assert outside.calls == calls_before
    return state


@settings(max_examples=sample(gate=30, campaign=100), deadline=None)
@given(raising_workflows() | racing_workflows() | changing_workflows(), LIVES)
def test_unchanged_code_gets_no_report_however_its_run_has_ended(
    workflow: Node, life: Life
) -> None:
    event(simulated_value(partial(replay_unchanged, workflow, life)))
