"""Editors offer each member without an underscore, so the reference must describe each of them."""

import re
from collections.abc import Iterator

import griffe
from releases.public_api import MODULES, REFERENCE, ROOT, definition, exports, members, page_of


def public_classes() -> Iterator[griffe.Class]:
    """Yield the classes that users import, and those whose objects they get as results."""
    for module in MODULES:
        if module.startswith("effactor.compat."):
            continue  # other libraries have chosen and described these members
        paths = [f"{module}.{name}" for name in exports(module)]
        page = page_of(module).read_text("utf-8")
        paths += re.findall(r"autoclass:: (effactor[\w.]+).*\n +:members:", page)
        yield from (found for found in map(definition, paths) if found.is_class)


def is_described(owner: griffe.Class, name: str) -> bool:
    """Return whether a member has a docstring, or the docstring of its class names it."""
    if hasattr(BaseException, name):
        return True
    for each in (owner, *owner.mro()):
        if name in each.members and each.members[name].docstring:
            return True
        if each.docstring and re.search(rf"(?m)^ +\**{name}:|[`*]{name}[`*]", each.docstring.value):
            return True
    return False


def test_each_member_of_a_public_class_is_described_or_has_an_underscore() -> None:
    hidden = [
        f"{owner.name}.{name}"
        for owner in public_classes()
        for name in members(owner)
        if not name.startswith("_") and not is_described(owner, name)
    ]
    assert hidden == []


def test_no_docstring_hides_a_member_from_the_reference() -> None:
    files = [*ROOT.glob("effactor/**/*.py"), *ROOT.glob("interpreters/**/*.py")]
    assert [file for file in files if ":meta private:" in file.read_text("utf-8")] == []


def test_no_page_of_the_reference_shows_only_some_members_of_a_class() -> None:
    pages = "".join(page.read_text("utf-8") for page in REFERENCE.glob("*.md"))
    assert re.findall(r"autoclass:: (.+)\n(?: +:.*\n)*? +:(?:exclude-)?members: \w", pages) == []
