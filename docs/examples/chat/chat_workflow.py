"""The durable workflow of one turn: a question, any approvals, and the answer."""

from sqlalchemy.ext.asyncio import AsyncSession

from chat_agent import Assistant, Decisions, Question, Reply, ToolCall
from chat_table import Turn, TurnId, sessions
from effactor import Do, free_wait_for_signal, program
from effactor.flow import agent
from effactor.programs import free_progress, free_uuid
from effactor.sqlalchemy import transaction


@transaction(sessions)
async def save_answer(session: AsyncSession, turn: TurnId, reply: Reply) -> None:
    row = await session.get_one(Turn, turn)
    row.state = "failed" if reply.has_failed else "answered"
    row.answer = reply.text
    row.messages = reply.messages


@transaction(sessions)
async def mark_stopped(session: AsyncSession, turn: TurnId) -> None:
    row = await session.get_one(Turn, turn)
    if row.state == "open":  # the cancellation may have come just after the answer was saved
        row.state = "stopped"


@program
def ask_user(call: ToolCall) -> Do[bool]:
    approval = str((yield from free_uuid()))
    request = {"id": approval, "tool": call.tool, "args": call.args}
    yield from free_progress({"type": "approval", "data": request})
    approved = yield from free_wait_for_signal(approval, bool)
    yield from free_progress({"type": "decision", "data": {"id": approval, "approved": approved}})
    return approved


@program
def answer(turn: TurnId, question: str) -> Do[None, Exception]:
    reply: Reply = yield from agent(Assistant).to_program(Question(turn, question))
    while reply.calls_to_approve:
        approved: dict[str, bool] = {}
        for call in reply.calls_to_approve:
            approved[call.id] = yield from ask_user(call)
        reply = yield from agent(Assistant).to_program(Decisions(turn, approved, reply.messages))
    yield from save_answer(turn, reply)


@program
def take_turn(turn: TurnId, question: str) -> Do[None, Exception]:
    yield from answer(turn, question).on_error(mark_stopped(turn))
