"""`RunForms`: the confirmations and the results of actions on one run, or on all runs of a cause.

Invariants:

* Each change is logged, with its user.
* A result says only what is known: most requests are stored, and a worker carries them out later.
* The address of a signal's form has its position and its suggested name. The Back button loads that
  address again, and so gets the same form.
"""

import asyncio
from dataclasses import dataclass, field
from functools import partial
from typing import Final, Literal, final

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import RedirectResponse, Response
from starlette.routing import Route

from effactor._internal.quoting import quoted, redacted
from effactor_interpreters.durable.pages import actions, run_list
from effactor_interpreters.durable.pages.actions import VERBS, ActionPreview, Verb
from effactor_interpreters.durable.pages.causes import RunInList, read_group
from effactor_interpreters.durable.pages.one_run import open_waits, read_run
from effactor_interpreters.durable.pages.queries import select
from effactor_interpreters.durable.pages.rendering import address
from effactor_interpreters.durable.pages.replicas import read_replicas
from effactor_interpreters.durable.pages.site import (
    HEADERS,
    LARGEST_NUMBER,
    LOG,
    Form,
    PostedForms,
    Site,
)
from effactor_interpreters.durable.sql import routing
from effactor_interpreters.storage.errors import StoreFailed

type _Change = Verb | Literal["signal"]

_LISTED_RUNS: Final = 100
# After an action we wait for up to a second, so that the page shows the state to which it has led.
_LOOKS_AT_CHANGED_RUNS: Final = 10
_SECONDS_BETWEEN_LOOKS: Final = 0.1
_HAS_UNREAD_INBOX: Final = """
    SELECT 1 FROM effactor_runs WHERE id {IN $1} AND state = 'running' AND inbox_read < inbox_count
"""


@dataclass
class _Outcome:
    """What a form has done to its runs.

    Attributes:
        stored: The runs for which the request was stored.
        repeated: The runs that had been cancelled before this form cancelled them.
        waiting: For each cancellation that has to wait for a repair, the reason.
        refusals: For each run that was left alone, the reason.
    """

    stored: list[str] = field(default_factory=list[str])
    repeated: list[str] = field(default_factory=list[str])
    waiting: dict[str, str] = field(default_factory=dict[str, str])
    refusals: dict[str, str] = field(default_factory=dict[str, str])


@final
class RunForms:
    """The routes that change runs."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._database = site.database
        self._forms = PostedForms[_Outcome]()

    def routes(self) -> list[Route]:
        routes = [self._site.form("/signal", partial(self._act_on_run, "signal"))]
        for verb in VERBS:
            routes.append(self._site.form(f"/{verb}", partial(self._act_on_run, verb)))
            routes.append(self._site.form(f"/{verb}-all", partial(self._act_on_all, verb)))
        return routes

    async def _perform(
        self, user: str, action: _Change, run: str, form: dict[str, str], outcome: _Outcome
    ) -> None:
        """Perform *action*, log it, and add it to *outcome*; or raise `ActionRefused`."""
        is_repeated = action == "cancel" and await actions.is_being_cancelled(self._database, run)
        why_it_waits = await actions.perform(self._site.durable, self._database, action, run, form)
        # Log only the signal's name, because its value may be a secret.
        name = form.get("name", "").strip()
        details = f" with {quoted({'name': name})}" if action == "signal" else ""
        LOG.warning("%s has asked to %s the run %s%s", quoted(user), action, quoted(run), details)
        (outcome.repeated if is_repeated else outcome.stored).append(run)
        if why_it_waits:
            outcome.waiting[run] = why_it_waits

    async def _read_after_action(self, ids: list[str]) -> list[RunInList]:
        """Read the runs, but first give a living worker a moment to carry out the request."""
        runs = await run_list.read_listed(self._database, ids)
        if any(replica.is_living for replica in await read_replicas(self._database)):
            for _ in range(_LOOKS_AT_CHANGED_RUNS):
                has_inbox = await select(self._database, _HAS_UNREAD_INBOX, ids)
                if not has_inbox and not any(map(_is_about_to_change, runs)):
                    break
                await asyncio.sleep(_SECONDS_BETWEEN_LOOKS)
                runs = await run_list.read_listed(self._database, ids)
        return runs

    # ------------------------------------------------------------ one run

    async def _act_on_run(self, action: _Change, request: Request) -> Response:
        user = await self._site.require(request, action)
        run = request.query_params.get("id", "")
        if request.method != "POST":
            return await self._confirmation(action, request, {}, "")
        fields: dict[str, str] = {}

        async def act(form: Form) -> _Outcome:
            fields.update(form)
            outcome = _Outcome()
            await self._perform(user, action, run, fields, outcome)
            return outcome

        try:
            outcome, is_repeated_form = await self._forms.act_once(request, user, act)
        except actions.ActionRefused as refusal:
            return await self._confirmation(action, request, fields, str(refusal))
        is_repetition = is_repeated_form or bool(outcome.repeated)
        if reason := outcome.waiting.get(run):
            return await self._site.page(
                "cancel_waits", 202, run=run, reason=reason, is_repetition=is_repetition
            )
        await self._read_after_action([run])
        target = address("run", id=run, sent=action, again=int(is_repetition))
        return RedirectResponse(target, 303, HEADERS)

    async def _confirmation(
        self, action: _Change, request: Request, form: dict[str, str], problem: str
    ) -> Response:
        given = request.query_params
        run = given.get("id", "")
        view = await read_run(self._database, run, self._site.engine.now(), LARGEST_NUMBER)
        signals = actions.awaited_signals(view)
        if action == "signal":
            position = given.get("position", "")
            if problem:  # the id may have begun a new round
                position = actions.position_for_signal(view.record, position)
            elif not position:
                position = actions.position_for_signal(view.record)
                target = address("signal", id=run, position=position, name=next(iter(signals), ""))
                return RedirectResponse(target, 303, HEADERS)
            refusal = "" if view.record.is_unfinished else "the run has ended"
            preview = ActionPreview(run, position, refusal)
        else:
            [preview] = await actions.read_previews(self._database, action, [view.record])
        return await self._site.page(
            "confirm",
            409 if problem else 200,
            action=action,
            view=view,
            preview=preview,
            signals=signals,
            suggested_name=given.get("name", ""),
            form=form,
            problem=problem,
        )

    # ------------------------------------------------------------ all runs of a cause

    async def _act_on_all(self, verb: Verb, request: Request) -> Response:
        user = await self._site.require(request, verb)
        if request.method != "POST":
            return await self._confirmation_for_all(verb, request)
        act = partial(self._perform_all, user, verb)
        outcome, is_repetition = await self._forms.act_once(request, user, act)
        return await self._site.page(
            "applied",
            verb=verb,
            outcome=outcome,
            is_repetition=is_repetition,
            runs=await self._read_after_action([*outcome.stored, *outcome.repeated][:_LISTED_RUNS]),
            without_worker=await self._database.read(routing.runs_without_worker),
        )

    async def _confirmation_for_all(self, verb: Verb, request: Request) -> Response:
        group = await read_group(self._database, request.query_params)
        if group is None:
            return await self._site.page("cause_gone")
        previews = await actions.read_previews(self._database, verb, group.runs)
        if all(each.refusal for each in previews):
            raise HTTPException(409, f"{verb} fits none of these runs: {previews[0].refusal}")
        return await self._site.page("confirm_all", verb=verb, group=group, previews=previews)

    async def _perform_all(self, user: str, verb: Verb, form: Form) -> _Outcome:
        """Act only on the runs that the confirmation listed, not on runs that got stuck later."""
        outcome = _Outcome()
        for run, position in form:
            try:
                await self._perform(user, verb, run, {"position": position}, outcome)
            except actions.ActionRefused as refusal:
                outcome.refusals[run] = str(refusal)
            except StoreFailed as error:
                count = len(outcome.stored) + len(outcome.repeated)
                so_far = f"{verb} was stored for at least {count:,} of {len(form):,} runs"
                way_out = "send this form again, which acts on no run twice"
                raise HTTPException(503, redacted(f"{error}; {so_far}; {way_out}")) from None
        return outcome


def _is_about_to_change(run: RunInList) -> bool:
    """Return whether a request waits for a worker, or the run is busy with a step."""
    if run.request:
        return True
    kinds = {wait.kind for wait in open_waits(run.waits)}
    return run.state == "running" and (not kinds or "step" in kinds)
