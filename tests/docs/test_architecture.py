"""The map of the interpreters, and the maps of the packages, name the code as it is."""

import re
import runpy
from pathlib import Path

import effactor
import effactor_interpreters

PACKAGE = Path(effactor_interpreters.__file__).parent
PAGE = (Path(__file__).parents[2] / "interpreters/README.md").read_text("utf-8")


def test_the_small_interpreter_prints_what_the_page_shows(tmp_path, capsys) -> None:
    [(code, output)] = re.findall(r"(?s)```python\n(.*?)```\s+```output\n(.*?)```", PAGE)
    (tmp_path / "kernel.py").write_text(code, "utf-8")
    runpy.run_path(str(tmp_path / "kernel.py"))
    assert capsys.readouterr().out == output


def test_each_module_that_it_names_exists() -> None:
    paths = re.findall(r"(?<!\[)`(\w+/[\w/]+\.py)`", PAGE)
    assert paths
    root = PACKAGE.parents[1]
    files = [root / path if path.startswith("effactor/") else PACKAGE / path for path in paths]
    assert [file for file in files if not file.is_file()] == []


def test_the_page_for_contributors_names_each_folder_of_the_runtime() -> None:
    page = (Path(__file__).parents[2] / "CONTRIBUTING.md").read_text("utf-8")
    folders = [file.parent.name for file in (PACKAGE / "runtime").glob("*/__init__.py")]
    assert [folder for folder in folders if f"`{folder}`" not in page] == []


def test_the_recipes_for_contributors_name_the_code_as_it_is() -> None:
    root = PACKAGE.parents[1]
    page = (root / "CONTRIBUTING.md").read_text("utf-8")
    recipes = page.partition("## Extend effactor")[2].partition("\n## ")[0]
    places = re.findall(r"(?:`(\w+)`\s+of\s+)?`([\w/-]+\.(?:py|md|html))`", recipes)
    assert places
    for name, path in places:
        folder = root if path.startswith(("effactor/", "docs/", "tests/")) else PACKAGE
        assert name in (folder / path).read_text("utf-8"), f"{path} lacks {name}"


def test_the_init_of_each_package_names_its_modules() -> None:
    inits = [*PACKAGE.rglob("__init__.py"), *Path(effactor.__file__).parent.rglob("__init__.py")]
    unnamed: list[Path] = []
    for init in inits:
        if {"management", "migrations"} & set(init.parts):  # Django prescribes what is in these
            continue
        text = init.read_text("utf-8")
        modules = [file for file in init.parent.glob("*.py") if file != init]
        packages = [file.parent for file in init.parent.glob("*/__init__.py")]
        unnamed += [path for path in modules + packages if f"`{path.stem}`" not in text]
    assert unnamed == []


def test_each_file_of_the_map_has_the_names_of_its_row() -> None:
    folder = Path(__file__).parents[2] / "interpreters"
    rows = re.findall(r"\[`(.+?)`\]\((.+?)\) \|(.*)", (folder / "README.md").read_text("utf-8"))
    assert rows
    for shown, path, description in rows:
        assert path.endswith(shown)
        words = re.findall(r"\w+", (folder / path).read_text("utf-8"))
        assert [name for name in re.findall(r"`(\w+)`", description) if name not in words] == []
