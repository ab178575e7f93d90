"""Which installed files count as the user's code."""

import asyncio
import json
import sys
from collections.abc import Callable
from pathlib import Path
from types import ModuleType, SimpleNamespace
from unittest import mock
from uuid import uuid4

import pytest

import effactor
from effactor._internal.applications import add_application
from effactor_interpreters.fibers.diagnosis.user_code import add_if_web_application, is_user_file
from effactor_interpreters.simulation.internals.patches import needs_stable_set

type Define = Callable[..., None]


@pytest.fixture
def shop() -> str:
    """Return a new name, because a process never forgets an application."""
    return f"shop_{uuid4().hex}"


def install(folder: Path, *packages: str, origin: object = None, installer: str = "pip") -> str:
    """Write the records of a distribution, and return a file of its last package."""
    records = folder / f"{packages[0]}-1.dist-info"
    records.mkdir(parents=True)
    files = "".join(f"{each}/__init__.py,,\n" for each in packages)
    (records / "RECORD").write_text(files, encoding="utf-8")
    (records / "INSTALLER").write_text(f"{installer}\n", encoding="utf-8")
    if origin is not None:
        (records / "direct_url.json").write_text(json.dumps(origin), encoding="utf-8")
    return str(folder / packages[-1] / "orders/steps.py")


@pytest.fixture
def define(monkeypatch: pytest.MonkeyPatch) -> Define:
    def run(folder: Path, name: str, source: str = "class Stock(effactor.Actor): ...") -> None:
        module = ModuleType(name)
        module.__file__ = str(folder / name.replace(".", "/") / "__init__.py")
        monkeypatch.setitem(sys.modules, name, module)
        exec(f"import effactor\n{source}", vars(module))  # noqa: S102

    return run


def test_a_shared_name_does_not_make_a_library_the_users(
    tmp_path: Path, shop: str, define: Define
) -> None:
    packages = tmp_path / "site-packages"
    library = install(packages, "its_tests", "acme/library")
    install(packages, shop, "acme/shop")
    define(tmp_path, "its_tests")
    define(packages, "acme.shop")
    assert is_user_file(str(packages / shop / "orders.py"))
    assert not is_user_file(library.replace("orders/steps", "__init__"))


def test_a_package_without_records_is_judged_by_itself(
    tmp_path: Path, shop: str, define: Define
) -> None:
    packages = tmp_path / "dist-packages"
    define(packages, shop)
    assert is_user_file(str(packages / shop / "orders.py"))
    assert not is_user_file(str(packages / "a_library/orders.py"))


@pytest.mark.parametrize("folder", ["site-packages", "dist-packages", "target"])
@pytest.mark.parametrize(
    "definition",
    [
        "@effactor.program\ndef buy(): yield",
        "class Stock(effactor.Actor): ...",
        "from effactor.stream_agents import App\n@App('a').agent()\nasync def sell(events): ...",
        pytest.param(
            "from effactor.sqlalchemy import transaction\nfrom sqlalchemy import create_engine\n"
            "from sqlalchemy.orm import sessionmaker\n"
            "@transaction(sessionmaker(create_engine('sqlite:///unused.db')))\n"
            "def pay(connection): ...",
            marks=pytest.mark.process,
        ),
    ],
)
def test_a_definition_makes_its_whole_distribution_the_users(
    tmp_path: Path, shop: str, folder: str, definition: str, define: Define
) -> None:
    helper = install(tmp_path / folder, shop, "its_helpers")
    library = install(tmp_path / folder, "a_library")
    assert not is_user_file(helper)
    define(tmp_path / folder, shop, definition)
    assert is_user_file(helper)
    assert not is_user_file(library)
    assert not needs_stable_set({"__file__": helper, "asyncio": asyncio})
    assert needs_stable_set({"__file__": library, "asyncio": asyncio})


def test_djangos_settings_name_the_application(tmp_path: Path, shop: str, define: Define) -> None:
    file = install(tmp_path, shop)
    define(tmp_path, shop, "")
    add_if_web_application("settings_of_tests", {"ROOT_URLCONF": f"{shop}.urls"})
    assert is_user_file(file)


def test_a_file_beside_installed_libraries_is_the_users(tmp_path: Path) -> None:
    install(tmp_path, "a_library")
    assert is_user_file(str(tmp_path / "handler.py"))


@pytest.mark.parametrize("installer", ["pip", "conda"])
def test_a_package_from_a_local_folder_is_the_users_unless_conda_has_built_it(
    tmp_path: Path, shop: str, installer: str
) -> None:
    origin = {"url": "file:///gone", "dir_info": {}}
    file = install(tmp_path, shop, origin=origin, installer=installer)
    with mock.patch("builtins.open", side_effect=AssertionError), mock.patch("os.listdir"):
        assert is_user_file(file) == (installer == "pip")


@pytest.mark.parametrize("layout", ["", "src"])
def test_a_local_archive_counts_only_below_its_sources(
    tmp_path: Path, shop: str, layout: str
) -> None:
    project = tmp_path / "my project"
    (project / layout / shop).mkdir(parents=True)
    (project / layout / shop / "__init__.py").touch()
    origin = {"url": (project / "wheels/any.whl").as_uri(), "archive_info": {}}
    own = install(project / "site-packages", shop, origin=origin)
    library = install(project / "site-packages", "a_library", origin=origin)
    assert is_user_file(own)
    assert not is_user_file(library)


@pytest.mark.parametrize("origin", [{}, {"url": "https://example.org/shop", "vcs_info": {}}])
def test_any_other_origin_is_a_library(tmp_path: Path, shop: str, origin: object) -> None:
    assert not is_user_file(install(tmp_path, shop, origin=origin))


def test_effactor_python_and_the_web_framework_are_never_the_users(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "flask", SimpleNamespace(__path__=[str(tmp_path / "flask")]))
    for name in "flask", "asyncio", "effactor":
        add_application(name)
    assert not is_user_file(str(tmp_path / "flask/app.py"))
    assert not is_user_file(asyncio.__file__)
    assert not is_user_file(effactor.__file__)
    assert is_user_file(str(tmp_path / "flask_shop/app.py"))


def test_a_web_framework_may_be_mocked(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "flask.app", mock.Mock())
    add_if_web_application("shop", {"price": 1})
