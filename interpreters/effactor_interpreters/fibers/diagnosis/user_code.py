"""Decide which source files are the user's code, for all checks and reports.

A test must say the same in the source folder as under tox or in a container, where the application
lies among the libraries. So a file is the user's if it is not installed, or if its distribution

* was installed from a local folder, or from an archive that still lies in its project's folder; or
* defines a workflow, an actor or the web application. `add_application` is told of those.

A workflow with `@program`, an actor, a stream agent, and a step with `@transaction` or `@atomic`
count once their module is imported. The web application is an app of FastAPI, Starlette or Flask in
a global variable, Django's `ROOT_URLCONF`, or an endpoint that `pytest --races` is racing.

Invariant: effactor, the standard library and the web frameworks are never the user's code.

Rejected: counting each local archive. `pip install wheels/*.whl` installs all libraries that way.
"""

# pathlib loads slowly, and each interpreter imports this module.
# ruff: noqa: PTH110, PTH118, PTH119, PTH120, PTH206, PTH208

import os
import sys
from collections.abc import Callable, Iterator, Mapping
from functools import cache
from importlib.util import find_spec
from io import FileIO
from os import listdir
from os.path import exists
from typing import Final, NamedTuple

from effactor._internal.applications import add_application, application_files, on_new_application


def _folder_of(package: str) -> str:
    spec = find_spec(package)
    assert spec is not None
    return os.path.dirname(str(spec.origin)) + os.sep


def _compiled_folder_of(function: Callable[..., object]) -> str:
    """Return the folder of the package at the top that has *function*, as its frames say."""
    folder = function.__code__.co_filename
    for _ in range(function.__module__.count(".")):
        folder = os.path.dirname(folder)
    return folder + os.sep


EFFACTOR_FOLDERS: Final = (
    *(_folder_of("effactor"), _folder_of("effactor_interpreters")),
    # A .pyc file without source keeps the path at which it was compiled.
    *(_compiled_folder_of(add_application), _compiled_folder_of(_folder_of)),
)
"""The folders of effactor's own code. Reports hide stack frames from these folders."""

_STDLIB: Final = os.path.dirname(os.path.dirname(_folder_of("collections"))) + os.sep
_SITE_FOLDERS: Final = frozenset({"site-packages", "dist-packages"})
_WEB_FRAMEWORKS: Final = (
    *("fastapi", "starlette", "flask", "werkzeug"),
    *("django", "asgiref", "rest_framework", "ninja"),
)
_WEB_APPLICATIONS: Final = {"starlette.applications": "Starlette", "flask.app": "Flask"}


def add_if_web_application(module: str, variables: Mapping[str, object]) -> None:
    """Call `add_application` if a module holds a web application, or has Django's root URLs."""
    found = (getattr(sys.modules.get(home), name, None) for home, name in _WEB_APPLICATIONS.items())
    classes = tuple(each for each in found if isinstance(each, type))  # a test may mock them
    # `isinstance` would evaluate lazy objects.
    if classes and any(issubclass(type(each), classes) for each in variables.values()):
        add_application(module)
    if type(urls := variables.get("ROOT_URLCONF")) is str:
        add_application(urls.partition(".")[0])  # Django imports the URLs only for a request


@cache
def is_stdlib_or_effactor(file: str) -> bool:
    """Return whether a source file belongs to the standard library or to effactor."""
    if file.startswith(EFFACTOR_FOLDERS):
        return True
    return file.startswith((_STDLIB, "<frozen")) and _SITE_FOLDERS.isdisjoint(file.split(os.sep))


@cache
def is_user_file(file: str) -> bool:
    """Return whether a source file is the user's code, and not that of a library."""
    if is_stdlib_or_effactor(file) or _is_of_web_framework(file):
        return False
    distribution = _distribution_of(file)
    return distribution is None or distribution.is_local or distribution in _applications()


@cache
def _applications() -> set[_Distribution | None]:
    return set(map(_distribution_of, application_files.copy()))  # another thread may add one


on_new_application.extend([_applications.cache_clear, is_user_file.cache_clear])


def _is_of_web_framework(file: str) -> bool:
    return any(
        file.startswith(folder + os.sep)
        for name in _WEB_FRAMEWORKS
        for folder in getattr(sys.modules.get(name), "__path__", ())
    )


def _ancestors(path: str) -> Iterator[tuple[str, str]]:
    """Yield each folder above *path*, nearest first, with its entry that leads to *path*."""
    folder, entry = os.path.split(path)
    while folder and entry:
        yield folder, entry
        folder, entry = os.path.split(folder)


# We read the installers' records ourselves, because `importlib.metadata` would use the `open` or
# `os.listdir` that a test may have mocked.
# https://packaging.python.org/en/latest/specifications/recording-installed-packages/


class _Distribution(NamedTuple):
    """The files that were installed together, and the top-level entries that hold them."""

    entries: frozenset[str]
    files: frozenset[str] = frozenset()
    is_local: bool = False


@cache
def _distribution_of(file: str) -> _Distribution | None:
    """Return the distribution of *file*, or None if it is not installed."""
    # `pip --target` installs into any folder, also beside the user's own files.
    for folder, entry in _ancestors(file):
        candidates = [each for each in _distributions_in(folder) if entry in each.entries]
        if candidates:
            # Several distributions share a namespace package.
            relative = file.removeprefix(folder + os.sep).replace(os.sep, "/")
            return next((each for each in candidates if relative in each.files), candidates[0])
        if os.path.basename(folder) in _SITE_FOLDERS:  # Debian's packages have no records
            return _Distribution(frozenset([entry]))
    return None


@cache
def _distributions_in(folder: str) -> list[_Distribution]:
    try:
        entries = listdir(folder)
    except OSError, ValueError:  # the file name of generated code need not be a path
        return []
    records = (os.path.join(folder, each) for each in entries if each.endswith(".dist-info"))
    return [_read_distribution(each) for each in records]


def _read_distribution(records: str) -> _Distribution:
    lines = _read(records, "RECORD").splitlines()
    files = [line.partition(",")[0] for line in lines if ".py," in line and line[0] != "."]
    entries = frozenset(file.partition("/")[0] for file in files)
    return _Distribution(entries, frozenset(files), _is_from_local_folder(records, files))


def _is_from_local_folder(records: str, files: list[str]) -> bool:
    text = _read(records, "direct_url.json")
    # A package of conda keeps the record of the machine that has built it.
    if not text or _read(records, "INSTALLER").strip() == "conda":
        return False
    import json
    from urllib.parse import unquote

    try:
        origin = json.loads(text)
        scheme, _, path = origin["url"].partition("://")
    except ValueError, KeyError:
        return False
    if scheme != "file":
        return False
    if "dir_info" in origin:
        return True
    # tox builds an archive into ".tox", and other tools into "dist". The sources are above it.
    archive = unquote(path.lstrip("/") if os.name == "nt" else path)
    return any(
        exists(os.path.join(project, layout, file))
        for project, _ in _ancestors(archive)
        for layout in ("", "src")
        for file in files[:1]
    )


def _read(folder: str, name: str) -> str:
    try:
        with FileIO(os.path.join(folder, name)) as file:
            return file.readall().decode(errors="replace")
    except OSError:
        return ""
