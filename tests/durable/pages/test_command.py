"""`effactor ui` as a real process: who gets in, and what it says if it cannot start."""

import socket
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing
from importlib import import_module
from pathlib import Path

import httpx
import pytest
import sample_runs
from ui_clients import text_of
from ui_pictures import serving

from effactor.cli._main import main
from effactor_interpreters.storage.postgres import driver

pytestmark = pytest.mark.process


@pytest.fixture(scope="module")
def file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    file = tmp_path_factory.mktemp("command") / "shop.db"
    sample_runs.fill(str(file))
    # The journal names the classes of these modules.
    for module in ("gateway", "purchase", "seats", "payments"):
        file.with_name(f"{module}.py").write_text("open(__file__ + '.imported', 'w')")
    return file


@pytest.fixture(scope="module")
def address(file: Path) -> Iterator[httpx.URL]:
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(file.parent)
        with serving(file, "--redact", "B7") as printed:
            patch.undo()
            yield httpx.URL(printed)


@pytest.fixture
def browser(address: httpx.URL) -> Iterator[httpx.Client]:
    with httpx.Client(base_url=address, trust_env=False, verify=False, timeout=60) as client:  # noqa: S501 - it has no TLS
        yield client


def test_it_listens_only_on_loopback(address: httpx.URL) -> None:
    psutil = import_module("psutil")  # `make test` does not install it
    sockets = [each for child in psutil.Process().children() for each in child.net_connections()]
    listening = [each.laddr for each in sockets if each.status == psutil.CONN_LISTEN]
    assert [each[0] for each in listening if each and each[1] == address.port] == ["127.0.0.1"]


def test_the_token_is_the_path_and_becomes_no_cookie(
    address: httpx.URL, browser: httpx.Client
) -> None:
    assert len(address.path.strip("/")) >= 32
    assert "8 stuck" in text_of(browser.get(address))
    assert "8 stuck" in text_of(browser.get(str(address).rstrip("/"), follow_redirects=True))
    assert not browser.cookies


def test_nothing_is_shown_without_the_token(address: httpx.URL, browser: httpx.Client) -> None:
    browser.get(address)
    token = address.path.strip("/")
    for path in "/", "/actors", "/wrong/", f"/{token[:-1]}/", f"/{token}x/", f"/x/{token}/":
        answer = browser.get(address.copy_with(path=path))
        assert answer.status_code == 403
        assert "open the whole address" in text_of(answer)


def test_another_host_is_refused_also_with_the_token(
    address: httpx.URL, browser: httpx.Client
) -> None:
    for host in ("other.example", "127.0.0.1.other.example"):
        assert browser.get(address, headers={"Host": f"{host}:{address.port}"}).status_code == 403


def test_it_redacts_and_imports_no_code_of_the_user(browser: httpx.Client, file: Path) -> None:
    assert "Order(id='t-101', seat='A1'" in text_of(browser.get("/run?id=t-101"))
    actors = text_of(browser.get("/actors"))
    assert "Claim(order='t-105'" in actors
    assert "B7" not in actors
    assert list(file.parent.glob("*.imported")) == []


def refusal(capsys: pytest.CaptureFixture[str], *arguments: object) -> str:
    assert main(["ui", *map(str, arguments)]) == 2
    [line] = capsys.readouterr().err.splitlines()
    return line


def test_a_missing_file_is_not_created(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert refusal(capsys, tmp_path / "shop.db").endswith("shop.db' does not exist")
    assert list(tmp_path.iterdir()) == []


def test_a_foreign_file_is_refused(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with closing(sqlite3.connect(tmp_path / "other.db")) as connection:
        connection.execute("CREATE TABLE orders (id)")
    assert "it is not a file of effactor" in refusal(capsys, tmp_path / "other.db")


def test_a_database_that_is_away_is_named_without_its_password(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 0.05)
    line = refusal(capsys, "postgresql://ada:secret@127.0.0.1:1/shop")
    assert "postgresql://127.0.0.1:1/shop" in line
    assert "check the server" in line


def test_a_taken_port_is_named(file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert refusal(capsys, file, "--port", port) == (
            f"effactor: cannot listen on port {port}: address already in use; choose another with "
            "--port"
        )


def test_temporal_has_its_own_page(capsys: pytest.CaptureFixture[str]) -> None:
    assert "use Temporal's web page" in refusal(capsys, "temporal://127.0.0.1:1/default/shop")


@pytest.mark.parametrize("module", ["uvicorn", "starlette", "jinja2"])
def test_without_the_extra_it_says_what_to_install(
    file: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, module: str
) -> None:
    monkeypatch.setitem(sys.modules, module, None)
    assert refusal(capsys, file).endswith(f"needs {module}: install effactor with its extra `ui`")
