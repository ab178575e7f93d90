"""`RunsApp`: the Starlette application behind the web UI, and its views of runs.

Invariant: all URLs are relative, so the UI works under any path.
"""

from typing import Final, final

from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from effactor_interpreters.durable.machine.held_exceptions import StoredState
from effactor_interpreters.durable.pages import actions, run_list
from effactor_interpreters.durable.pages.actions import VERBS, Verb
from effactor_interpreters.durable.pages.actor_pages import ActorPages
from effactor_interpreters.durable.pages.causes import (
    GROUPED_RUNS,
    CauseGroup,
    read_causes,
    read_group,
)
from effactor_interpreters.durable.pages.limits import read_limits
from effactor_interpreters.durable.pages.one_run import EVENTS_PER_PAGE, read_record, read_run
from effactor_interpreters.durable.pages.queries import PAGE_SIZE
from effactor_interpreters.durable.pages.rounds import read_failed_rounds
from effactor_interpreters.durable.pages.run_forms import RunForms
from effactor_interpreters.durable.pages.run_list import STATES, RunKey, RunSelection
from effactor_interpreters.durable.pages.schedules import SEARCHED_RUNS, read_schedules
from effactor_interpreters.durable.pages.site import (
    Action,
    Site,
    error_page,
    number_in,
    style_sheet_response,
    unreadable_address,
)
from effactor_interpreters.durable.sql import routing
from effactor_interpreters.durable.sql.statuses import RoundsOfId
from effactor_interpreters.storage.actor_queries import WaitingMessages
from effactor_interpreters.storage.errors import StoreFailed

_LISTED_OF_CAUSE: Final = 100
_LISTED_FAILED_ROUNDS: Final = 50  # how many run ids with failed rounds the list shows


@final
class RunsApp:
    """The views and actions of one `Durable`.

    Attributes:
        asgi: The application.
    """

    def __init__(self, site: Site) -> None:
        self._site = site
        self._engine = site.engine
        self._database = site.database
        self._actors = ActorPages(site)
        routes = [
            Route("/ui.css", _style_sheet),
            site.view("/", self._runs),
            site.view("/cause", self._cause),
            site.view("/run", self._run),
            site.view("/children", self._children),
            site.view("/limits", self._limits),
            site.view("/replicas", self._replicas),
            *RunForms(site).routes(),
            *self._actors.routes(),
        ]
        self.asgi: Final = Starlette(routes=routes, exception_handlers={HTTPException: _refusal})

    async def _runs(self, request: Request) -> Response:
        selection = _selection_of(request)
        # A search by id shows no counts, because counting reads all runs.
        counts: dict[str, int] = {}
        if not selection.prefix:
            counts = await run_list.count_runs(self._database, selection.program)
        groups: list[CauseGroup] = []
        if not selection.prefix and selection.after is None:
            states = tuple(state for state in STATES[:3] if selection.state in {"", state})
            groups = await read_causes(self._database, selection.program, states)
        failed_rounds: list[RoundsOfId] = []
        if selection.state in {"", "failed"} and selection.after is None:
            failed_rounds = await read_failed_rounds(
                self._database, selection.program, selection.prefix, _LISTED_FAILED_ROUNDS + 1
            )
        runs = await run_list.read_page(self._database, selection)
        set_aside = 0
        waiting = WaitingMessages()
        store_failure = ""
        try:
            set_aside = await self._actors.count_set_aside()
            waiting = await self._actors.count_waiting()
        except StoreFailed as error:  # the actors may have a database of their own
            store_failure = str(error)
        return await self._site.page(
            "runs",
            selection=selection,
            states=STATES,
            counts=counts,
            programs=await run_list.read_programs(self._database),
            groups=groups,
            set_aside=set_aside,
            waiting=waiting,
            store_failure=store_failure,
            failed_rounds=failed_rounds,
            listed_failed_rounds=_LISTED_FAILED_ROUNDS,
            without_worker=await self._database.read(routing.runs_without_worker),
            grouped_runs=GROUPED_RUNS,
            runs=runs[:PAGE_SIZE],
            has_more=len(runs) > PAGE_SIZE,
        )

    async def _cause(self, request: Request) -> Response:
        group = await read_group(self._database, request.query_params)
        if group is None:  # this is no error: the operator has gone back after a repair
            return await self._site.page("cause_gone")
        ids = [run.id for run in group.runs[:_LISTED_OF_CAUSE]]
        runs = await run_list.read_listed(self._database, ids)
        states = await actions.read_states(self._database, ids)
        possible = _verbs_that_can_act(states)
        verbs = [verb for verb in possible if await self._site.user(request, verb)]
        return await self._site.page(
            "cause",
            group=group,
            runs=runs,
            verbs=verbs,
            refusals=_refusals_to_explain(states, possible),
            grouped_runs=GROUPED_RUNS,
        )

    async def _run(self, request: Request) -> Response:
        given = request.query_params
        run = given.get("id", "")
        opened = number_in(request, "open")
        last = number_in(request, "last")
        now = self._engine.now()
        view = await read_run(self._database, run, now, last, opened or -1)
        states = await actions.read_states(self._database, [run])
        verbs = _verbs_that_can_act(states)
        # No signal reaches an inbox, so the button would be a wrong lead.
        takes_signals = view.record.is_unfinished and not view.waits_only_in_inboxes
        possible: list[Action] = ["signal"] if takes_signals else []
        possible += verbs
        allowed = [action for action in possible if await self._site.user(request, action)]
        return await self._site.page(
            "run",
            view=view,
            actions=allowed,
            refusals=_refusals_to_explain(states, verbs),
            opened=opened,
            sent=next((each for each in ("signal", *VERBS) if each == given.get("sent")), ""),
            is_repetition="again" in given,
            events_per_page=EVENTS_PER_PAGE,
        )

    async def _children(self, request: Request) -> Response:
        given = request.query_params
        parent = await read_record(self._database, given.get("id", ""), of_any_format=True)
        state = given.get("state", "")
        after = given.get("after", "")
        if state not in {"", *STATES}:
            raise unreadable_address()
        runs = await run_list.read_children(self._database, parent.id, state, after)
        return await self._site.page(
            "children",
            parent=parent.id,
            state=state,
            after=after,
            runs=runs[:PAGE_SIZE],
            has_more=len(runs) > PAGE_SIZE,
        )

    async def _limits(self, _request: Request) -> Response:
        return await self._site.page(
            "limits",
            in_use=await read_limits(self._database),
            schedules=await read_schedules(self._database),
            searched_runs=SEARCHED_RUNS,
        )

    async def _replicas(self, _request: Request) -> Response:
        return await self._site.page(
            "replicas",
            due_ages=await self._engine.due_ages(),
            without_worker=await self._database.read(routing.runs_without_worker),
        )


def _verbs_that_can_act(states: list[StoredState]) -> list[Verb]:
    """List the actions that are possible for at least one of the runs."""
    return [verb for verb in VERBS if not all(actions.refusal_of(verb, each) for each in states)]


def _refusals_to_explain(states: list[StoredState], possible: list[Verb]) -> dict[Verb, str]:
    """Explain each action that the operator would expect to see, but that is not *possible*.

    The explanations are for the first run in *states*.
    """
    if not states:
        return {}
    stored = states[0]
    expected: dict[str, tuple[Verb, ...]] = {"stuck": VERBS, "running": ("cancel", "terminate")}
    # The page already shows why the run is stuck.
    return {
        verb: actions.refusal_of(verb, stored, with_reason=False)
        for verb in expected.get(stored.state, ())
        if verb not in possible
    }


async def _style_sheet(_request: Request) -> Response:
    return style_sheet_response()


async def _refusal(_request: Request, error: Exception) -> Response:
    assert isinstance(error, HTTPException)
    response = error_page(error.status_code, error.detail)
    # Keep the headers, because the user's `allow` may raise to ask for a password or to redirect.
    response.headers.update(error.headers or {})
    return response


def _selection_of(request: Request) -> RunSelection:
    given = request.query_params
    state = given.get("state", "")
    after = None
    if "after" in given:
        try:
            after_state, started, run = given["after"].split(" ", 2)
            after = RunKey(after_state, float(started), run)
        except ValueError:
            raise unreadable_address() from None
    if state not in {"", *STATES} or (after is not None and after.state not in STATES):
        raise unreadable_address()
    return RunSelection(state, given.get("program", ""), given.get("id", "").strip(), after)
