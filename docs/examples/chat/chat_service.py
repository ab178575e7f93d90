"""The endpoints of the chat. The same process is the worker that runs the turns.

These checks are missing. Add them before anybody else can reach the service:

* Who is calling, and whether the chat is theirs: see `get_chat`.
* How many turns and approvals a user may send. Each turn costs you money.
* The size of a request. FastAPI reads the whole body before it checks a question's length, so set a
  limit in your proxy, such as `client_max_body_size 128k` in nginx.
"""

import logging
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated
from uuid import UUID

import fastapi
from fastapi import Body, Depends, FastAPI, Header, HTTPException, Request
from fastapi.exceptions import RequestValidationError
from fastapi.middleware.trustedhost import TrustedHostMiddleware
from fastapi.responses import JSONResponse
from fastapi.sse import EventSourceResponse, ServerSentEvent
from fastapi.staticfiles import StaticFiles
from sqlalchemy.dialects.sqlite import insert

from chat_agent import banker
from chat_table import Base, Turn, TurnId, engine, load_turns, sessions
from chat_workflow import take_turn
from effactor import ActorSystem
from effactor.durable import Durable
from effactor.errors import RunStuck

log = logging.getLogger(__name__)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncGenerator[None]:
    async with engine.begin() as connection:  # in place of your migrations
        await connection.run_sync(Base.metadata.create_all)
    # Entering the agent starts its MCP server, once for all turns.
    async with banker, ActorSystem() as system, Durable(system, "runs.db", [take_turn]) as durable:
        app.state.durable = durable
        yield
    await engine.dispose()


@dataclass
class TurnView:
    number: int
    question: str
    state: str
    answer: str


def view_of(row: Turn) -> TurnView:
    return TurnView(row.number, row.question, row.state, row.answer)


async def get_durable(request: Request) -> Durable:
    durable: Durable = request.app.state.durable
    return durable


async def get_chat(chat: UUID) -> str:
    # Missing: check that the chat belongs to the user who is logged in. As it is, whoever knows a
    # chat's id can read it, continue it and approve its payments. Every endpoint passes here.
    return str(chat)


ChatDep = Annotated[str, Depends(get_chat)]


async def get_turn_id(
    chat: ChatDep, number: Annotated[int, fastapi.Path(ge=1, le=10_000)]
) -> TurnId:
    return TurnId(chat, number)


DurableDep = Annotated[Durable, Depends(get_durable)]
TurnDep = Annotated[TurnId, Depends(get_turn_id)]
QuestionText = Annotated[str, Body(embed=True, min_length=1, max_length=10_000)]
TURN = "/chats/{chat}/turns/{number}"
app = FastAPI(lifespan=lifespan)
# Otherwise, any web page could point its own name at this machine and chat here (DNS rebinding).
app.add_middleware(TrustedHostMiddleware, allowed_hosts=["127.0.0.1", "localhost"])


@app.exception_handler(RequestValidationError)
async def refuse_request(_request: Request, error: RequestValidationError) -> JSONResponse:
    # FastAPI's own answer repeats the input, and so fails with status 500 if it cannot encode that
    # input, such as half of a surrogate pair.
    return JSONResponse({"detail": " ".join(each["msg"] for each in error.errors())}, 422)


@app.get("/chats/{chat}/turns")
async def get_turns(chat: ChatDep) -> list[TurnView]:
    return [view_of(row) for row in await load_turns(chat)]


@app.get(TURN)
async def get_turn(turn: TurnDep) -> TurnView:
    async with sessions() as session:
        row = await session.get(Turn, turn)
    if row is None:
        raise HTTPException(404, "There is no such turn.")
    return view_of(row)


@app.put(TURN, status_code=202)
async def put_turn(turn: TurnDep, question: QuestionText, durable: DurableDep) -> None:
    if turn.number > 1:
        previous = await get_turn(TurnId(turn.chat, turn.number - 1))
        if previous.state == "open":
            raise HTTPException(409, "The previous turn has not ended.")
    new_row = insert(Turn).values(chat=turn.chat, number=turn.number, question=question)
    async with sessions.begin() as session:
        await session.execute(new_row.on_conflict_do_nothing())
    saved = await get_turn(turn)
    if saved.question != question:
        raise HTTPException(409, "This chat has continued elsewhere. Reload the page.")
    if saved.state == "open":
        await durable.start(take_turn(turn, question), id=turn.run)


@app.get(TURN + "/events", response_class=EventSourceResponse, dependencies=[Depends(get_turn)])
async def get_events(
    turn: TurnDep, durable: DurableDep, last_event_id: Annotated[int, Header(ge=0)] = 0
) -> AsyncIterator[ServerSentEvent]:
    try:
        async for entry in durable.read_progress(turn.run, after=last_event_id):
            data = {"key": entry.key, "is_first": entry.is_first, **entry.value}
            yield ServerSentEvent(id=str(entry.number), data=data)
    except RunStuck:
        yield ServerSentEvent(data={"type": "stuck"})
    except LookupError:  # the log does not have that position
        yield ServerSentEvent(id="0", data={"type": "reset"})
    except Exception as error:  # the run was cancelled or has failed, or this worker is stopping
        log.info("the events of %s end with %r", turn.run, error)
    saved = await get_turn(turn)
    if saved.state != "open":
        yield ServerSentEvent(data={"type": "end", "data": saved})


@app.put(TURN + "/approvals/{approval}", status_code=202)
async def put_decision(
    turn: TurnDep,
    approval: UUID,
    durable: DurableDep,
    *,
    approved: Annotated[bool, Body(embed=True)],
) -> None:
    try:
        await durable.signal(turn.run, str(approval), approved, key=str(approval))
    except LookupError:
        raise HTTPException(409, "This turn is not running.") from None


@app.put(TURN + "/cancellation", status_code=202)
async def put_cancellation(turn: TurnDep, durable: DurableDep) -> None:
    try:
        await durable.cancel(turn.run)
    except LookupError:
        raise HTTPException(409, "This turn is not running.") from None


app.mount("/", StaticFiles(directory=Path(__file__).with_name("page"), html=True))
