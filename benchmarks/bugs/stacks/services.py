"""The payment in FastAPI and Flask, and with Tortoise. Each function returns the test of a stack.

A stack imports only its own libraries, by name: several of them have no types.
"""

from collections.abc import Iterator
from importlib import import_module
from typing import Annotated, Any

from sqlalchemy import create_engine, select, update
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from benchmarks.bugs.stacks.two_payments import (
    Caller,
    Payment,
    Test,
    in_tasks,
    over_asgi,
    to_thread,
)
from benchmarks.bugs.stacks.wallet import PRICE, Wallet

__models__: list[object] = []
"""Where Tortoise looks for them."""


class Base(DeclarativeBase):
    pass


class WalletRow(Base):
    __tablename__ = "wallet"

    id: Mapped[int] = mapped_column(primary_key=True)
    balance: Mapped[int]


def pay_in_session(wallet: Wallet, session: Session) -> bool:
    if wallet.is_fixed and wallet.database == "SQLite":
        session.execute(update(WalletRow).values(id=WalletRow.id))  # it has no locks of rows
    row = session.get_one(WalletRow, 1, with_for_update=wallet.is_fixed or None)
    can_pay = row.balance >= PRICE
    if can_pay:
        row.balance -= PRICE
    session.commit()
    return can_pay


def _fastapi_app(endpoint: object) -> Any:
    app = import_module("fastapi").FastAPI()
    app.post("/pay")(endpoint)
    return app


def _app_with_sessions(wallet: Wallet, driver: str, *, is_async: bool = False) -> Any:
    engine = create_engine(wallet.url_for(driver))

    def new_session() -> Iterator[Session]:
        with Session(engine) as session:
            yield session

    dependency = import_module("fastapi").Depends(new_session)

    def pay(session: Annotated[Session, dependency]) -> bool:
        return pay_in_session(wallet, session)

    async def pay_on_the_loop(session: Annotated[Session, dependency]) -> bool:
        return pay_in_session(wallet, session)

    return _fastapi_app(pay_on_the_loop if is_async else pay)


def fastapi(driver: str, wallet: Wallet) -> Test:
    return over_asgi(_app_with_sessions(wallet, driver))


def fastapi_that_blocks_its_loop(wallet: Wallet) -> Test:
    return over_asgi(_app_with_sessions(wallet, "psycopg", is_async=True))


def fastapi_checked_with_a_session(wallet: Wallet) -> Test:
    pay_twice = fastapi("psycopg", wallet)
    engine = create_engine(wallet.url_for("psycopg"))

    async def test() -> None:
        await pay_twice()
        with Session(engine) as session:
            assert session.scalar(select(WalletRow.balance)) == 0

    return test


def fastapi_with_its_test_client(wallet: Wallet) -> Test:
    client = import_module("fastapi.testclient").TestClient(_app_with_sessions(wallet, "psycopg"))
    return to_thread(lambda: client.post("/pay").json())


def fastapi_with_psycopg_pool(wallet: Wallet) -> Test:
    new_pool = import_module("psycopg_pool").ConnectionPool

    def pay() -> bool:
        lock = " FOR UPDATE" if wallet.is_fixed else ""
        with app.state.pool.connection() as connection:
            (balance,) = connection.execute("SELECT balance FROM wallet" + lock).fetchone()  # noqa: S608
            if balance >= PRICE:
                connection.execute("UPDATE wallet SET balance = balance - %s", [PRICE])
        return bool(balance >= PRICE)

    app = _fastapi_app(pay)
    pay_twice = over_asgi(app)

    async def test() -> None:
        with new_pool(wallet.address, min_size=2) as app.state.pool:
            await pay_twice()

    return test


def fastapi_with_redis(wallet: Wallet) -> Test:
    client = import_module("redis").Redis.from_url(wallet.address)

    def pay() -> bool:
        if wallet.is_fixed:
            return bool(client.decrby("balance", PRICE) >= 0)
        can_pay = int(client.get("balance")) >= PRICE
        if can_pay:
            client.decrby("balance", PRICE)
        return can_pay

    return over_asgi(_fastapi_app(pay))


def fastapi_with_peewee(driver: str, wallet: Wallet) -> Test:
    peewee = import_module("peewee")
    database = peewee.PostgresqlDatabase(wallet.address, prefer_psycopg3=driver == "psycopg")
    model: Any = type("Wallet", (database.Model,), {"balance": peewee.IntegerField()})

    def pay() -> bool:
        with database.connection_context(), database.atomic():
            row = model.select().for_update(wallet.is_fixed).get()
            can_pay = bool(row.balance >= PRICE)
            if can_pay:
                row.balance -= PRICE
                row.save()
        return can_pay

    return over_asgi(_fastapi_app(pay))


def flask_payment(driver: str, wallet: Wallet) -> Payment:
    """Return what posts a payment with Flask's test client."""
    framework = import_module("flask")
    engine = create_engine(wallet.url_for(driver))
    app = framework.Flask("shop")
    app.testing = True

    def pay() -> object:
        with Session(engine) as session:
            return framework.jsonify(pay_in_session(wallet, session))

    app.post("/pay")(pay)
    return lambda: app.test_client().post("/pay").json


def flask(driver: str, caller: Caller, wallet: Wallet) -> Test:
    return caller(flask_payment(driver, wallet))


def tortoise(wallet: Wallet) -> Test:
    orm = import_module("tortoise")
    in_transaction = import_module("tortoise.transactions").in_transaction
    model: Any = type("Wallet", (orm.Model,), {"balance": orm.fields.IntField()})
    __models__.append(model)

    async def pay() -> bool:
        async with in_transaction():
            rows = model.select_for_update() if wallet.is_fixed else model.all()
            row = await rows.get(id=1)
            can_pay = bool(row.balance >= PRICE)
            if can_pay:
                row.balance -= PRICE
                await row.save()
        return can_pay

    async def test() -> None:
        url = wallet.address.replace("postgresql", "asyncpg")
        await orm.Tortoise.init(db_url=url, modules={"shop": [__name__]})
        try:
            await model.exists()  # which makes the pool
            await in_tasks(pay)()
        finally:
            await orm.Tortoise.close_connections()

    return test
