"""The service's own table, which has the history of all chats."""

from typing import NamedTuple

from pydantic_ai import ModelMessage, ModelMessagesTypeAdapter
from sqlalchemy import select
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

engine = create_async_engine("sqlite+aiosqlite:///chat.db")
sessions = async_sessionmaker(engine)


class TurnId(NamedTuple):
    chat: str
    number: int

    @property
    def run(self) -> str:
        return f"{self.chat}/{self.number}"


class Base(DeclarativeBase):
    pass


class Turn(Base):
    __tablename__ = "turns"

    chat: Mapped[str] = mapped_column(primary_key=True)
    number: Mapped[int] = mapped_column(primary_key=True)  # from 1
    question: Mapped[str]
    state: Mapped[str] = mapped_column(default="open")  # then answered, failed or stopped
    answer: Mapped[str] = mapped_column(default="")
    messages: Mapped[str] = mapped_column(default="[]")  # for the model, as JSON


async def load_turns(chat: str) -> list[Turn]:
    of_chat = select(Turn).where(Turn.chat == chat).order_by(Turn.number)
    async with sessions() as session:
        return list(await session.scalars(of_chat))


async def load_history(turn: TurnId) -> list[ModelMessage]:
    """Return the messages of the earlier turns. These turns have ended, so they never change."""
    history: list[ModelMessage] = []
    for row in await load_turns(turn.chat):
        if row.number < turn.number:
            history += ModelMessagesTypeAdapter.validate_json(row.messages)
    return history
