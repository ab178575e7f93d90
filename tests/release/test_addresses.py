"""The public addresses stand only in pyproject.toml, and no message prints a placeholder."""

import sys
import tomllib
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

import pytest

from effactor_interpreters.testing.addresses import is_placeholder, link_to_guide

ROOT: Final = Path(__file__).parents[2]
IN_THE_REPOSITORY: Final = "in effactor's repository, docs/races/ci.md#baseline"


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("https://docs.effactor.dev", "https://docs.effactor.dev/races/ci.html#baseline"),
        ("https://docs.effactor.dev/en/", "https://docs.effactor.dev/en/races/ci.html#baseline"),
        ("https://effactor.example/docs", IN_THE_REPOSITORY),
    ],
)
def test_a_message_links_to_the_address_in_the_metadata_unless_that_is_a_placeholder(
    address: str, expected: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = tmp_path / "effactor-9.0.dist-info"
    folder.mkdir()
    fields = [
        "Name: effactor",
        "Project-URL: Changelog, https://news.effactor.dev",
        f"Project-URL: Documentation, {address}",
    ]
    (folder / "METADATA").write_text("\n".join(fields), encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    assert link_to_guide("races/ci", "baseline") == expected


def test_a_copy_that_is_not_installed_names_the_file(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "path", [])
    assert link_to_guide("races/ci", "baseline") == IN_THE_REPOSITORY


@pytest.mark.parametrize("address", ["TODO", "http://localhost:8000", "https://a.example.org/b"])
def test_these_addresses_are_placeholders(address: str) -> None:
    assert is_placeholder(address)


@pytest.mark.parametrize("address", ["https://counterexample.org", "https://a.dev/example"])
def test_these_addresses_can_be_public(address: str) -> None:
    assert not is_placeholder(address)


def test_no_other_file_repeats_a_public_address() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    addresses = [urlsplit(address) for address in project["urls"].values()]
    texts = [f"{address.netloc}{address.path}".rstrip("/") for address in addresses]
    patterns = ("effactor/**/*.py", "interpreters/**/*.py", "docs/**/*.md", "*.md", ".ci/*.py")
    for file in (file for pattern in patterns for file in ROOT.glob(pattern)):
        content = file.read_text(encoding="utf-8")
        assert [text for text in texts if text in content] == [], file
