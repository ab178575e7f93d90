"""Who may use the mounted page of runs, and what it lets out. The command is in test_command.py."""

import re
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, override

import httpx
import pytest
from fastapi import HTTPException, Request
from pydantic import BaseModel, Field, SecretStr
from ui_clients import (
    HOSTILE,
    OWN_ORIGIN,
    anyone,
    approval,
    failing,
    hidden_fields,
    links,
    mounted,
    text_of,
    until_it_waits,
)

from effactor import Actor, ActorSystem, virtual
from effactor.durable import Durable, ui
from effactor.errors import RunStuck
from effactor_interpreters.durable.interpreter import sql_engine_of

pytestmark = pytest.mark.process

SECRET = "4242424242424242"  # noqa: S105
ACTIONS = ("signal", "resume", "fail", "cancel", "terminate", "resume-all", "terminate-all")
ACTIONS += ("retry", "discard")
PATHS = ("./", "cause", "run", "children", "actors", "actor", "set-aside", "limits", "replicas")
PATHS += ACTIONS


@pytest.fixture
def where(tmp_path: Path) -> str:
    return str(tmp_path / "shop.db")


@dataclass(frozen=True)
class Card:
    holder: str
    number: str = field(repr=False)


@dataclass(frozen=True, repr=False)
class OwnRepr:
    number: str

    @override
    def __repr__(self) -> str:
        return f"a card whose number is not shown {'.' * 60}"


class Login(BaseModel):
    user: str
    token: SecretStr
    number: str = Field(repr=False)


class Keeper(Actor[object], persistent="keeper"):
    state: object = None

    @override
    def on_receive(self, message: object) -> None:
        self.state = message

    def save_state(self) -> object:
        return self.state

    def load_state(self, state: object) -> None:
        self.state = state


async def pages_about(where: str, value: object, run: str = "a", **options: Any) -> list[str]:
    """Return each page that shows a value: as argument, result, error, signal and state."""
    async with ActorSystem() as system:
        durable = Durable(system, where, [approval, failing], actors=[Keeper])
        async with durable:
            await durable.start(approval(value, name=run), id=run)
            await durable.signal(run, "other", value)
            await until_it_waits(durable, run)
            with pytest.raises(RunStuck):
                await durable.run(failing(value), id=f"{run} fails")
            await system.ask(virtual(Keeper, "k"), value)
        await durable.signal(run, run, value)  # it stays in the inbox
        async with mounted(durable, **options) as web:
            pages = [await web.get(path, params={"id": run}) for path in ("./", "run", "signal")]
            failed = {"id": f"{run} fails"}
            pages += [await web.get(path, params=failed) for path in ("run", "resume")]
            pages += [await web.get("./"), await web.get("actors?id=k")]
            [cause] = links(pages[-2], "cause?")
            pages += [await web.get(cause), await web.get(cause.replace("cause", "resume-all"))]
            assert {page.status_code for page in pages} == {200}
            pages.append(await web.get("run", params={"id": f"{run} is unknown"}))
    return [page.text for page in pages]


async def waiting_form(durable: Durable, web: httpx.AsyncClient) -> dict[str, str]:
    await durable.start(approval(), id="a")
    await until_it_waits(durable, "a")
    return hidden_fields(await web.get("signal?id=a")) | {
        "name": "approved",
        "value": '"yes"',
    }


async def assert_no_signal_has_come(durable: Durable) -> None:
    await durable.signal("a", "approved", 1)
    await durable.signal("a", "approved", 2)
    assert await durable.result("a") == [1, 2]


def test_a_mounted_page_requires_allow(where: str) -> None:
    durable = Durable(ActorSystem(), where, [])
    make: Any = ui
    with pytest.raises(TypeError, match="allow"):
        make(durable)
    with pytest.raises(TypeError, match="ui: allow must be a function"):
        make(durable, allow=True)
    with pytest.raises(ValueError, match="redact must be a regular expression"):
        ui(durable, allow=anyone, redact="(")


def test_runs_on_temporal_are_refused() -> None:
    durable = Durable(ActorSystem(), "temporal://127.0.0.1:1/default/shop", [])
    with pytest.raises(ValueError, match="ui: the runs must be in SQLite or Postgres; use Temp"):
        ui(durable, allow=anyone)


def nobody(request: Request, action: str) -> None:
    return None


async def nobody_later(request: Request, action: str) -> None:
    return None


@pytest.mark.parametrize("allow", [nobody, nobody_later])
async def test_who_is_refused_sees_nothing(durable: Durable, allow: object) -> None:
    await durable.start(approval(), id="a")
    async with mounted(durable, allow=allow) as web:
        statuses = {(await web.get(f"{path}?id=a")).status_code for path in PATHS}
    assert statuses == {403}


async def test_an_allow_that_names_nobody_is_an_error(durable: Durable) -> None:
    def truthy(request: Request, action: str) -> bool:
        return True

    async with mounted(durable, allow=truthy) as web:
        with pytest.raises(TypeError, match="allow must return the name of the user"):
            await web.get("./")


async def test_allow_can_ask_for_a_password(durable: Durable) -> None:
    def asking(request: Request, action: str) -> str:
        raise HTTPException(401, "log in", {"WWW-Authenticate": "Basic"})

    async with mounted(durable, allow=asking) as web:
        assert (await web.get("./")).headers["www-authenticate"] == "Basic"


async def test_who_may_only_view_gets_no_button_and_no_action(durable: Durable) -> None:
    def viewer(request: Request, action: str) -> str | None:
        return "bob" if action == "view" else None

    async with mounted(durable) as web:
        form = await waiting_form(durable, web)
    async with mounted(durable, allow=viewer) as web:
        assert links(await web.get("run?id=a"), "signal") == []
        for path in ACTIONS:
            answer = await web.post(f"{path}?id=a", data=form, headers=OWN_ORIGIN)
            assert answer.status_code == 403
    await assert_no_signal_has_come(durable)


async def test_an_action_is_logged_with_its_user_and_without_its_value(
    durable: Durable, caplog: pytest.LogCaptureFixture
) -> None:
    async with mounted(durable) as web:
        form = await waiting_form(durable, web)
        await web.post("signal?id=a", data=form, headers={"Origin": "http://shop"})
    assert [record.message for record in caplog.records if record.name == "effactor.ui"] == [
        "'ada' has asked to signal the run 'a' with {'name': 'approved'}"
    ]


@pytest.mark.parametrize(
    "headers",
    [
        {},
        {"Origin": "null"},
        {"Origin": "http://other.example"},
        {"Origin": "http://shop:81"},
        {"Sec-Fetch-Site": "cross-site"},
        {"Sec-Fetch-Site": "same-site", "Origin": "http://shop"},
    ],
    ids=str,
)
async def test_no_action_comes_from_another_origin(
    durable: Durable, headers: dict[str, str]
) -> None:
    async with mounted(durable) as web:
        form = await waiting_form(durable, web)
        for path in ACTIONS:
            assert (await web.post(f"{path}?id=a", data=form, headers=headers)).status_code == 403
    await assert_no_signal_has_come(durable)


async def test_no_get_writes(durable: Durable, monkeypatch: pytest.MonkeyPatch) -> None:
    # The worker may write at any moment, to release the waiting run. Its task has no request.
    request = ContextVar("request", default="")
    writers: set[str] = set()
    kind = type(sql_engine_of("", durable).database)
    write = kind.write

    def noted_write(*arguments: Any, **options: Any) -> Any:
        writers.add(request.get())
        return write(*arguments, **options)

    monkeypatch.setattr(kind, "write", noted_write)
    async with mounted(durable) as web:
        form = await waiting_form(durable, web)
        for path in PATHS:
            with request.set(f"GET {path}"):
                await web.get(path, params=form | {"id": "a"}, headers=OWN_ORIGIN)
        with request.set("POST"):
            await web.post("signal?id=a", data=form | {"value": "1"}, headers=OWN_ORIGIN)
    assert writers - {""} == {"POST"}
    await durable.signal("a", "approved", 2)
    assert await durable.result("a") == [1, 2]


async def test_each_answer_forbids_scripts_other_hosts_and_framing(durable: Durable) -> None:
    await durable.start(approval(), id="a")
    async with mounted(durable) as web:
        for path in (*PATHS, "ui.css", "nowhere"):
            policy = (await web.get(f"{path}?id=a")).headers["content-security-policy"]
            assert "default-src 'none'" in policy
            assert "script" not in policy
            assert "frame-ancestors 'none'" in policy
            assert "form-action 'self'" in policy
            sources = {source for rule in policy.split(";") for source in rule.split()[1:]}
            assert sources == {"'none'", "'self'", "data:"}


async def test_hostile_text_stays_text(where: str) -> None:
    pages = await pages_about(where, {HOSTILE: [HOSTILE, HOSTILE]}, run=HOSTILE)
    for page in pages:
        assert "<script" not in page
        assert "<img" not in page
        assert "\"' onfocus" not in page
        assert not re.search(r'(href|action)="/', page)
        assert "<script>alert(1)</script>" in text_of(page)


@pytest.mark.parametrize(
    "value",
    [
        Card("ada " * 20, SECRET),
        OwnRepr(SECRET),
        f"postgresql://ada:{SECRET}@db/shop",
        Login(user="ada " * 20, token=SecretStr(SECRET), number=SECRET),
    ],
    ids=type,
)
async def test_hidden_fields_stay_hidden(where: str, value: object) -> None:
    pages = await pages_about(where, {"nested": [value]})
    assert sum("nested" in page for page in pages) >= 8
    assert [page for page in pages if "4242" in page] == []


async def test_all_text_is_redacted(where: str) -> None:
    pages = await pages_about(where, Card(f"card {SECRET} {'.' * 60}", ""), redact=r"\d{16}")
    assert sum("holder=" in page for page in pages) >= 8
    assert [page for page in pages if "4242" in page] == []


async def test_a_pattern_may_span_a_field_and_its_value(where: str) -> None:
    pages = await pages_about(where, Card(f"{SECRET} {'.' * 60}", ""), redact=r"holder='\d+")
    assert [page for page in pages if "4242" in page] == []


async def test_a_text_is_redacted_before_it_is_shortened(durable: Durable) -> None:
    await durable.start(approval(steps=0), id="a")
    for width in (100, 4_000):  # of a row, and of a value
        await durable.signal("a", "approved", "." * (width - 12) + SECRET)
    await durable.result("a")
    async with mounted(durable, redact=r"\d{16}") as web:
        page = await web.get("run?id=a&open=2")
    assert "." * 3_900 in page.text
    assert "4242" not in page.text


async def test_a_cause_that_has_the_id_of_its_run_is_redacted(durable: Durable) -> None:
    with pytest.raises(RunStuck, match="4242"):
        await durable.run(failing("card 4242-4242-7"), id="7")
    async with mounted(durable, redact=r"\d+-\d+-\d+") as web:
        assert "4242" not in (await web.get("./")).text


async def test_hostile_parameters_and_forms_are_refused(postgres_url: str) -> None:
    async with ActorSystem() as system, Durable(system, postgres_url, [approval]) as durable:
        async with mounted(durable) as web:
            form = await waiting_form(durable, web)
            for name in "id", "program", "after", "name":
                for text in "a\0", "x" * 10_001:
                    for path in "./", "run", "actors":
                        assert (await web.get(path, params={name: text})).status_code == 400

            for change in {"name": "a\0"}, {"name": "x" * 1001}, {"value": "[" * 100_000}:
                answer = await web.post("signal?id=a", data=form | change, headers=OWN_ORIGIN)
                assert answer.status_code == 409

            answer = await web.post("cancel-all", data={"a\0": "1"}, headers=OWN_ORIGIN)
            assert "id must be printable" in text_of(answer)

            too_long = form | {"value": "1" * 10_000_000}
            answer = await web.post("signal?id=a", data=too_long, headers=OWN_ORIGIN)
            assert answer.status_code == 413
        await assert_no_signal_has_come(durable)


@pytest.mark.parametrize("verb", ["resume", "fail", "cancel", "terminate"])
@pytest.mark.parametrize("is_for_all", [False, True])
async def test_each_verb_is_logged(
    where: str, verb: str, is_for_all: bool, caplog: pytest.LogCaptureFixture
) -> None:
    async with ActorSystem() as system, Durable(system, where, [failing]) as durable:
        with pytest.raises(RunStuck):
            await durable.run(failing("declined"), id="a")
        async with mounted(durable) as web:
            [cause] = links(await web.get("./"), "cause?")
            path = cause.replace("cause", f"{verb}-all") if is_for_all else f"{verb}?id=a"
            await web.post(path, data=hidden_fields(await web.get(path)), headers=OWN_ORIGIN)
    logged = [record.message for record in caplog.records if record.name == "effactor.ui"]
    assert logged == [f"'ada' has asked to {verb} the run 'a'"]
