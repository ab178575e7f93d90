"""`effactor mailbox`."""

import asyncio
import json

from mailbox_worker import Job, NewJob, OldWorker, Worker, new_key
from redis_servers import RedisServer
from shell import Said, Shell

from effactor import ActorRef, ActorSystem
from effactor.redis import RedisMailbox


def test_an_old_worker_keeps_messages_of_a_newer_version_and_the_command_resends_them(
    shell: Shell, redis_server: RedisServer
) -> None:
    mailbox = RedisMailbox(redis_server.url, new_key())

    async def run_old_worker() -> None:
        async with ActorSystem() as system:
            await system.spawn(OldWorker, mailbox=mailbox)
            ref = ActorRef[object].at(mailbox.address)
            await ref.tell(NewJob("kept"))
            await ref.tell(NewJob("dropped"))
            await ref.ask(Job("last"))

    async def run_new_worker() -> Worker:
        worker = Worker()
        async with ActorSystem() as system:
            ref = await system.spawn(lambda: worker, mailbox=mailbox)
            await ref.ask(Job("last"))
        return worker

    def command(action: str, *words: str) -> Said:
        where = ("--redis", redis_server.url)
        return shell.effactor("mailbox", "dead-letters", action, mailbox.key, *words, *where)

    asyncio.run(run_old_worker())
    kept, dropped = json.loads(command("list", "--json").out)
    assert kept["type"] == "mailbox_worker:NewJob"
    assert kept["message"] == '{"name":"kept"}'
    assert "declare the class" in kept["reason"]
    assert "--all" in command("drop").err
    assert "no dead letter 'typo'" in command("drop", kept["id"], "typo").err
    assert dropped["id"] in command("drop", dropped["id"]).out
    assert json.loads(command("resend", "--json").out) == [kept]
    assert command("list").out == "no dead letters\n"
    worker = asyncio.run(run_new_worker())
    assert worker.names == ["kept", "last"]
    assert worker.ids[0] == kept["id"]


def test_all_of_many_dead_letters_are_listed(shell: Shell, redis_server: RedisServer) -> None:
    key = new_key()
    for number in range(250):
        redis_server.do("XADD", f"{key}:dead-letters", "*", "id", number)
    said = shell.effactor("mailbox", "dead-letters", "list", key, "--redis", redis_server.url)
    assert len(said.out.splitlines()) == 250


def test_a_server_that_is_not_there_is_named_without_its_password(shell: Shell) -> None:
    url = "redis://user:secret@127.0.0.1:1"
    result = shell.effactor("mailbox", "dead-letters", "list", "jobs", "--redis", url)
    assert result.status == 2
    assert "127.0.0.1:1" in result.err
    assert "secret" not in result.err


def test_an_address_is_refused_as_a_key(shell: Shell) -> None:
    result = shell.effactor("mailbox", "dead-letters", "list", "redis://:secret@host/jobs")
    assert result.status == 2
    assert "--redis" in result.err
    assert "secret" not in result.err
