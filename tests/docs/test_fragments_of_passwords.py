"""The page's way to rotate the database password works on a real server, without a restart."""

from functools import partial
from pathlib import Path
from typing import Final

import psycopg
import pytest
from fragments import fragment
from persistent_counter import Counter
from postgres_node import PostgresNode
from waiting import eventually

from effactor import ActorSystem, Do, free_call, program, virtual
from effactor.durable import Durable
from effactor.errors import StoreFailed
from effactor.topics import topic

NEWS: Final = topic("rotation", str)
SESSIONS: Final = "FROM pg_stat_activity WHERE usename = 'shop'"


@program
def greet() -> Do[str]:
    return (yield from free_call(str.upper, "hello"))


def write_password(file: Path, password: str) -> None:
    line = fragment("storage/postgres.md", "*:*:*:shop:")
    file.write_text(line.replace("the-password", password), encoding="utf-8")
    file.chmod(0o600)


async def test_a_running_service_connects_with_the_new_password_of_its_file(
    postgres_server: PostgresNode, tmp_path: Path
) -> None:
    sql = postgres_server.sql
    sql("CREATE ROLE shop LOGIN PASSWORD 'the-old-password'; CREATE SCHEMA AUTHORIZATION shop")
    file = tmp_path / "pgpass"
    write_password(file, "the-old-password")
    url = f"postgresql://shop@127.0.0.1:{postgres_server.port}/postgres?schema=shop&passfile={file}"
    async with ActorSystem(store=url, broker=url) as system, Durable(system, url, [greet]) as runs:
        add = partial(system.ask, virtual(Counter, "a"), 1)
        assert await add() == 1

        sql("ALTER ROLE shop PASSWORD 'the-new-password'")
        await system.publish(NEWS, "on an open connection")
        with pytest.raises(StoreFailed, match="check the user and the password"):
            async with ActorSystem(store=url):
                pass

        write_password(file, "the-new-password")
        old_sessions = ", ".join(sql(f"SELECT pid {SESSIONS}"))
        sql(f"SELECT pg_terminate_backend(pid) {SESSIONS}")
        await eventually(partial(sql, f"SELECT pid {SESSIONS} AND pid IN ({old_sessions})"), [])
        assert await add() == 2
        assert await runs.run(greet(), id="r") == "HELLO"
        await system.publish(NEWS, "on a new connection")


@pytest.mark.parametrize("character", [":", "\\"])
async def test_the_driver_does_not_read_the_escapes_of_a_password_file(
    postgres_server: PostgresNode, tmp_path: Path, character: str
) -> None:
    """If this fails, the page can drop its advice to avoid these characters."""
    role = f"escapes_{ord(character)}"
    postgres_server.sql(f"CREATE ROLE {role} LOGIN PASSWORD 'a{character}b'")
    file = tmp_path / "pgpass"
    file.write_text(f"*:*:*:{role}:a\\{character}b", encoding="utf-8")
    file.chmod(0o600)
    url = f"postgresql://{role}@127.0.0.1:{postgres_server.port}/postgres?passfile={file}"
    psycopg.connect(url).close()
    with pytest.raises(StoreFailed, match="password authentication failed"):
        async with ActorSystem(store=url):
            pass
