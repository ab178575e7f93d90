"""Child runs, limits and schedules: a child keeps its types, without `Again`."""

from datetime import datetime, timedelta
from typing import Any, Never, assert_type

from rows import Sql
from vocabulary import NoStock

from effactor import Do, Program, free_run_child, free_start, program, pure
from effactor.coordination import Limit
from effactor.durable import CheckedRuns, Durable, DurableClient, ProgressEntry
from effactor.programs import Again, free_cron, free_progress, step_progress


@program
def plain() -> Do[int]:
    return (yield from pure(1))


@program
def failing() -> Do[str | None, NoStock, Sql]:
    return (yield from pure("found"))


@program
def paging(page: int) -> Do[int | Again, NoStock]:
    yield from free_progress(page)
    return Again(paging(page - 1)) if page else 0


@program
def nightly() -> Do[Again]:
    assert_type((yield from free_cron("0 3 * * *", timezone="Europe/Berlin")), datetime)
    assert_type((yield from free_start(paging(3), id="pages")), str)
    return Again(nightly())


assert_type(free_run_child(plain()), Program[int])
assert_type(free_run_child(failing(), id="a"), Program[str | None, NoStock, Sql])
assert_type(free_run_child(paging(3)), Program[int, NoStock])
assert_type(free_run_child(nightly()), Program[Any])
assert_type(free_start(plain()), Program[str])
assert_type(free_start(failing()), Program[str, Never, Sql])
assert_type(free_progress({"sent": 1}), Program[None])
free_start(plain)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]

api = Limit("api", 100, per=timedelta(minutes=1))
assert_type(api.with_permit(failing()), Program[str | None, NoStock, Sql])
Limit(100, 1)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


async def follow(durable: Durable, client: DurableClient) -> None:
    assert_type(await durable.check(), CheckedRuns)
    step_progress({"sent": 1})
    async for entry in durable.read_progress("a", after=3):
        assert_type(entry, ProgressEntry)
    assert_type(next(client.read_progress("a", timeout=timedelta(minutes=1))), ProgressEntry)
    client.read_progress("a", after="3")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
