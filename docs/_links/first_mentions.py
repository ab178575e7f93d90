"""A Sphinx extension that links the first mention of a public name on a page to the reference.

A mention is inline code that consists of a name, as in `free_ask`, `free_ask(ref, message)`,
`Program[A, E]`, `await ref.ask(...)`, `.retry(3)` or `@program`. Headings and links stay as they
are, and so does the reference itself, apart from its index.

The extension never guesses what a name means. It knows only these names:

* a full name, such as `effactor.errors.Timeout`
* a class or function whose name has several words, such as `AskTimeout` or `free_ask`, if no other
  entry of the reference has that name
* what `names.toml` lists for the page
* `Class.member`, if it knows `Class`

Rejected: linking each name that only one entry has. `timeout` is also an option, `Queue` is also a
class of asyncio, and `first` may be a variable of an example. Modules are not linked either,
because loggers have the same names.
"""

import re
import tomllib
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path
from typing import Final

from docutils import nodes
from sphinx.application import Sphinx
from sphinx.util import logging
from sphinx.util.nodes import make_refnode
from sphinx.util.typing import ExtensionMetadata

_LOGGER: Final = logging.getLogger(__name__)
_MENTION: Final = re.compile(
    r"(?:await |yield from )?(?P<name>[@.]?\w+(?:\.\w+)*)(?P<arguments>\(.*\)|\[.*\])?", re.DOTALL
)
_SEVERAL_WORDS: Final = re.compile(r"[a-z]_[a-z]|[a-z][A-Z]")


@dataclass(frozen=True)
class Section:
    """A section of `names.toml`, which explains these fields."""

    pages: str
    plain: str = ""
    names: dict[str, str] = field(default_factory=dict[str, str])
    variables: dict[str, str] = field(default_factory=dict[str, str])


def matches(text: str, patterns: str) -> bool:
    """Tell whether a text matches one of several glob patterns, which spaces separate."""
    return any(fnmatchcase(text, pattern) for pattern in patterns.split())


@cache
def read_sections(file: Path) -> list[Section]:
    """Read `names.toml`."""
    table = tomllib.loads(file.read_text("utf-8"))
    return [Section(pages, **fields) for pages, fields in table.items()]


class Entries:
    """The full names of what the reference describes, without modules."""

    def __init__(self, full_names: Iterable[str]) -> None:
        self.full_names = frozenset(full_names)
        self._by_ending = defaultdict[str, list[str]](list)
        for full_name in sorted(self.full_names):
            parts = full_name.split(".")
            for start in range(len(parts)):
                self._by_ending[".".join(parts[start:])].append(full_name)

    def unmistakable(self) -> Iterator[tuple[str, str]]:
        """List the short names that need no line in `names.toml`, each with its full name."""
        for full_name in self.full_names:
            name = full_name.rpartition(".")[2]
            is_unique = len(self._by_ending[name]) == 1
            if is_unique and _SEVERAL_WORDS.search(name) and not self._is_member(full_name):
                yield name, full_name

    def listed(self, section: Section) -> Iterator[tuple[str, str]]:
        """List the names of a section of `names.toml`, each with its full name."""
        for owner, names in section.names.items():
            for name in names.split():
                full_name = self._find(f"{owner}.{name.strip('@.()')}")
                if full_name is None:
                    continue
                yield name, full_name
                if self._is_member(full_name):
                    yield f".{name.strip('.()')}", full_name
        for variable, classes in section.variables.items():
            owners = [self._find(name) for name in classes.split()]
            for full_name in sorted(self.full_names):
                owner, _, member = full_name.rpartition(".")
                if owner in owners:
                    yield f"{variable}.{member}", full_name

    def _is_member(self, full_name: str) -> bool:
        return full_name.rpartition(".")[0] in self.full_names

    def _find(self, ending: str) -> str | None:
        found = self._by_ending[ending]
        if len(found) == 1:
            return found[0]
        text = "names.toml: %s must be the end of exactly one name of the reference, but fits %s"
        _LOGGER.warning(text, ending, found or "none", once=True)
        return None


class Vocabulary:
    """The names that one page may mention."""

    def __init__(self, page: str, entries: Entries, sections: Iterable[Section]) -> None:
        self._entries = entries
        self._meanings = dict(entries.unmistakable())
        for section in sections:
            if matches(page, section.pages):
                for name in [name for name in self._meanings if matches(name, section.plain)]:
                    del self._meanings[name]
                self._meanings.update(entries.listed(section))

    def meaning_of(self, code: str) -> str | None:
        """Return the full name that a piece of inline code mentions, if that is certain."""
        mention = _MENTION.fullmatch(code)
        if mention is None:
            return None
        name = mention["name"]
        if name in self._entries.full_names:
            return name
        spellings = [name, name.removeprefix("@")]
        if mention["arguments"]:
            spellings.append(f"{name}()")
        for spelling in spellings:
            if spelling in self._meanings:
                return self._meanings[spelling]
        owner, _, member = name.rpartition(".")
        if owner in self._meanings:
            full_name = f"{self._meanings[owner]}.{member}"
            if full_name in self._entries.full_names:
                return full_name
        return None


def may_become_a_link(node: nodes.Node) -> bool:
    """Tell whether a node is outside of all headings and links."""
    if isinstance(node, (nodes.Titular, nodes.reference)):
        return False
    return node.parent is None or may_become_a_link(node.parent)


def link_first_mentions(app: Sphinx, doctree: nodes.document, page: str) -> None:
    """Wrap the first mention of each name in a link. The page's own links are already resolved."""
    if page.startswith("api/") and page != "api/index":
        return
    objects = app.env.domains.python_domain.objects
    entries = Entries(
        name for name, entry in objects.items() if entry.objtype != "module" and not entry.aliased
    )
    vocabulary = Vocabulary(page, entries, read_sections(Path(app.srcdir, "_links/names.toml")))
    linked: set[str] = set()
    for code in list(doctree.findall(nodes.literal)):
        name = vocabulary.meaning_of(code.astext())
        if name is None or name in linked or not may_become_a_link(code):
            continue
        linked.add(name)
        entry = objects[name]
        link = make_refnode(app.builder, page, entry.docname, entry.node_id, code.deepcopy(), name)
        code.parent.replace(code, link)


def setup(app: Sphinx) -> ExtensionMetadata:
    """Register the transform."""
    app.connect("doctree-resolved", link_first_mentions)
    return {"parallel_read_safe": True, "parallel_write_safe": True}
