"""The first mention of a public name on a page links to the reference, and nothing is guessed.

These tests build a tiny site with the extension. `test_pages.py` looks at the real site.
"""

import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

pytestmark = pytest.mark.process

EXTENSION = Path(__file__).parents[2] / "docs/_links/first_mentions.py"
CONFIGURATION = """
import pathlib, sys
sys.path.append(str(pathlib.Path(__file__).with_name("_links")))
extensions = ["myst_parser", "first_mentions"]
"""
REFERENCE = """# Reference

`free_ask`

```{eval-rst}
.. py:module:: lib.flow
.. py:function:: at_least()
.. py:module:: lib.core
.. py:function:: at_least()
.. py:function:: free_ask()
.. py:function:: to_json()
.. py:function:: program()
.. py:function:: fail()
.. py:class:: Queue
.. py:class:: ActorRef

   .. py:method:: ask()
   .. py:method:: tell_nowait()
   .. py:method:: to_json()

.. py:class:: Program

   .. py:method:: retry()
   .. py:method:: timeout()
```
"""
NAMES = """
["guide/*"]
names.core = "Program @program fail() at_least misspelled"
names.Program = "retry .timeout"
variables.ref = "ActorRef"

["guide/other-library"]
plain = "Actor* ref.*"
names.flow = "at_least"
"""
# The folder and the text of a page, and the names to which its links lead.
CASES = {
    "several words": ("any", "`free_ask`, `ActorRef`", ["core.free_ask", "core.ActorRef"]),
    "only the first": ("any", "`free_ask` and `free_ask(a)`", ["core.free_ask"]),
    "arguments": ("any", "`yield from free_ask(ref,\nf(x))`", ["core.free_ask"]),
    "type arguments": ("any", "`ActorRef[int]`", ["core.ActorRef"]),
    "full name": ("any", "`lib.core.Queue`", ["core.Queue"]),
    "member of a class": ("any", "`ActorRef.ask`, `ActorRef.nothing`", ["core.ActorRef.ask"]),
    "module": ("any", "`lib.core`", []),
    "one word": ("any", "`Queue`, `retry`, `@program`, `ref.ask`", []),
    "bare member": ("any", "`tell_nowait`", []),
    "name of two entries": ("any", "`at_least`, `to_json`", []),
    "name of another owner": ("any", "`asyncio.Queue`, `shop.free_ask`, `.free_ask()`", []),
    "option": ("guide", "`retry=3`, `retry=`, `free_ask=f(x)`", []),
    "listed method": ("guide", "`retry`", ["core.Program.retry"]),
    "listed method after a dot": ("guide", "`.retry(3)`", ["core.Program.retry"]),
    "two spellings": ("guide", "`Program.retry`, `retry`", ["core.Program.retry"]),
    "listed forms": (
        "guide",
        "`@program`, `fail(error)`, `.timeout(1)`",
        ["core.program", "core.fail", "core.Program.timeout"],
    ),
    "other forms": ("guide", "`program`, `fail`, `timeout`, `ref`", []),
    "decorator of a variable": ("guide", "`@ref.ask(message)`", ["core.ActorRef.ask"]),
    "variable": ("guide", "`await ref.ask(message)`", ["core.ActorRef.ask"]),
}
OTHER_PAGES = {
    "index": "# Index",
    "api/all": REFERENCE,
    "guide/other-library": "# Title\n\n`ActorRef`, `ActorRef.ask`, `ref.ask`, `at_least`",
    "any/skipped": "# `free_ask`\n\n[**`free_ask`**](../index.md), `free_ask(last)`",
}


@dataclass(frozen=True)
class Site:
    folder: Path
    warnings: str

    def links(self, page: str) -> list[tuple[str, str]]:
        """List the code of each link to an entry, with the name of that entry."""
        html = (self.folder / f"{page}.html").read_text("utf-8")
        found = re.findall(r'(?s)<a [^>]*#lib\.([\w.]+)"[^>]*><code(.*?)</code></a>', html)
        return [(re.sub(r"^.*?>|<.*?>", "", code), name) for name, code in found]


def page_of(case: str) -> str:
    return f"{CASES[case][0]}/{case.replace(' ', '-')}"


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Site:
    source = tmp_path_factory.mktemp("source")
    pages = {page_of(case): f"# Title\n\n{text}" for case, (_, text, _) in CASES.items()}
    files = {f"{page}.md": text for page, text in (pages | OTHER_PAGES).items()}
    for name, text in (files | {"conf.py": CONFIGURATION, "_links/names.toml": NAMES}).items():
        (source / name).parent.mkdir(exist_ok=True)
        (source / name).write_text(text, "utf-8")
    shutil.copy(EXTENSION, source / "_links")
    folder = tmp_path_factory.mktemp("site")
    command = [sys.executable, "-m", "sphinx", "--quiet", source, folder]
    command += ["--define", "html_theme=basic", "--define", "toc_object_entries=0"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return Site(folder, done.stderr)


@pytest.mark.parametrize("case", CASES)
def test_a_name_is_linked_only_if_its_meaning_is_certain(site: Site, case: str) -> None:
    _, _, expected = CASES[case]
    assert [name for _, name in site.links(page_of(case))] == expected


def test_a_name_in_a_heading_or_a_link_leaves_the_link_to_the_next_mention(site: Site) -> None:
    assert site.links("any/skipped") == [("free_ask(last)", "core.free_ask")]


def test_a_later_section_removes_and_overrides_meanings(site: Site) -> None:
    assert site.links("guide/other-library") == [("at_least", "flow.at_least")]


def test_the_reference_gets_no_links(site: Site) -> None:
    assert site.links("api/all") == []


def test_a_listed_name_that_the_reference_lacks_causes_one_warning(site: Site) -> None:
    assert site.warnings.count("names.toml: core.misspelled") == 1
