"""The dashboard on Postgres: beside several replicas, with a read-only role, and in an outage."""

from contextlib import AbstractAsyncContextManager, AsyncExitStack
from uuid import uuid4

import pytest
from lives import SERVICE, process
from postgres_node import PostgresNode, new_postgres
from ui_clients import hidden_fields, links, mounted, text_of, viewing
from ui_troubles import (
    Customers,
    confirm,
    path_for_all,
    read,
    set_aside,
    submit,
    welcome,
    welcome_in_vain,
)
from waiting import until

from effactor import ActorSystem
from effactor.durable import Durable
from effactor_interpreters.storage.postgres import driver

pytestmark = pytest.mark.process


def worker(url: str, customers: Customers) -> AbstractAsyncContextManager[Durable]:
    return process(welcome, path=url, shared={"customers": customers})


async def test_a_form_that_reaches_each_of_three_replicas_resumes_each_run_once(
    postgres_url: str,
) -> None:
    customers = Customers()
    async with AsyncExitStack() as stack:
        replicas = [await stack.enter_async_context(worker(postgres_url, customers)) for _ in "abc"]
        first, *others = [await stack.enter_async_context(mounted(each)) for each in replicas]
        ids = await welcome_in_vain(replicas[1], customers, 12)
        assert (await read(first, "replicas")).count(" alive ") == 3
        path = await path_for_all(others[0], "resume")
        form = hidden_fields(await others[1].get(path))
        customers.is_fixed = True
        assert "the request is stored for 12 runs" in text_of(await submit(first, path, form))
        for web in others:
            answer = text_of(await submit(web, path, form))
            assert "nothing new was done" in answer
            assert answer.count("this form was sent before") == 12
        results = [await replicas[2].result(run) for run in ids]
        for web in first, *others:
            assert "12 succeeded" in await read(web, "./")
    assert sorted(customers.found) == results


async def test_a_role_that_may_only_select_sees_all_pages_and_changes_nothing(
    postgres_server: PostgresNode,
) -> None:
    url = postgres_server.new_database()
    customers = Customers()
    async with worker(url, customers) as durable:
        [run, _] = await welcome_in_vain(durable, customers, 2)
    async with ActorSystem(store=url, service=SERVICE) as system:
        await set_aside(system, url, 5)
    role = f"viewer_{uuid4().hex}"
    postgres_server.sql(f"CREATE ROLE {role} LOGIN PASSWORD 'p' IN ROLE pg_read_all_data")
    before = postgres_server.dump(url)
    async with viewing(postgres_server.url_of(url.rpartition("/")[2], role, "p")) as web:
        [cause] = links(await web.get("./"), "cause?")
        [message] = links(await web.get("set-aside"), "retry?")
        of_actors = ("actors", "actors?id=pump", "actors?id=main", "set-aside")
        for path in cause, f"children?id={run}", *of_actors, message.replace("retry", "message", 1):
            await read(web, path)
        for_all = [await path_for_all(web, verb) for verb in ("resume", "cancel", "terminate")]
        for path in *for_all, f"signal?id={run}", f"fail?id={run}", "retry", "discard":
            answer = await confirm(web, path, **({"name": "go"} if "signal" in path else {}))
            assert answer.status_code == 503
            assert "permission denied" in text_of(answer)
    assert postgres_server.dump(url) == before


async def test_a_crash_of_postgres_in_a_bulk_action_is_reported_and_the_form_can_be_sent_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    customers = Customers()
    with new_postgres() as server:
        url = server.new_database()
        async with worker(url, customers) as durable:
            ids = await welcome_in_vain(durable, customers, 5)
        resume = Durable.resume
        resumed: list[str] = []

        async def resume_and_crash(self: Durable, run: str) -> None:
            await resume(self, run)
            resumed.append(run)
            if len(resumed) == 2:
                server.stop()
                outage.setattr(driver, "STATEMENT_TIMEOUT", 0.2)

        monkeypatch.setattr(Durable, "resume", resume_and_crash)
        async with viewing(url) as web:
            path = await path_for_all(web, "resume")
            form = hidden_fields(await web.get(path))
            with monkeypatch.context() as outage:
                answer = await submit(web, path, form)
            assert answer.status_code == 503
            assert "stored for at least 2 of 5 runs; send this form again" in text_of(answer)
            server.start()

            async def is_back() -> bool:
                return (await web.get("./")).status_code == 200

            await until(is_back)
            assert "the request is stored for 3 runs" in text_of(await submit(web, path, form))
        assert sorted(resumed) == ids
        customers.is_fixed = True
        async with worker(url, customers) as durable:
            results = [await durable.result(run) for run in ids]
    assert sorted(customers.found) == results
