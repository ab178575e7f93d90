"""The project uses the field's words, and none of the words that they have replaced."""

import re
import subprocess
import tokenize
from fnmatch import fnmatch
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]

ANYWHERE = {
    "patience": "session_timeout, timeout or grace_period",
    "intakes?": "consumer",
    "manners?": "mode",
    "stand ins?(?! (?:the|a|an|its|their) )": "proxy",  # but things may "stand in the way"
    "attend(?:s|ed|ing|ance)?": "heartbeat",
    "signs? of life": "heartbeat",
    "hurr(?:y|ies|ied|ying)": "flush",
    "insist(?:s|ed|ing)?": "retry",
    "errands?": "a word for what it does",
    r"finalis\w+": "finalizer",
    "(?:go|goes|going|gone|went) on": "resume or continue",
    "withdr(?:aw|aws|awn|awing|ew)": "cancel",
    "(?<!e )mails?": "messages, or email",
}
"""Patterns of old words, with what to write instead. They match the result of `words_of`."""

IN_NAMES = {
    "tries": "attempts or max_attempts",
    "(?<!dead )letters?": "dead_letter",
    "give up": "dead_letter, or a word for what it does",
}
"""Words that are plain English in a sentence, and old words in the name of a variable or class."""

EXEMPT = (
    "tests/seeds/*.txt",  # quotes other projects
    "docs/examples/research/corpus/*",
    "tests/durable/journals/*",  # written by earlier versions
    "tests/support/released_runs.py",  # the ids of the runs in those journals
    "docs/_search/terms.toml",  # what readers type into the search
    "tests/docs/questions.toml",
    "CHANGELOG.md",  # lists the old names
    "tests/docs/test_words.py",
)

WITH_BANK_ACCOUNTS = (
    "benchmarks/actorbugs/atomicity.py",
    "docs/testing/reading-a-failure.md",
    "tests/simulation/test_conflicts.py",
    "tests/testing/test_async_tests.py",
)
"""Files in which money is withdrawn."""


def words_of(text: str) -> str:
    """Split snake_case, CamelCase and hyphens, so that names read like sentences in lower case."""
    text = re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", " ", text)
    return re.sub(r"[-_\s]+", " ", text).lower()


def old_words_in(text: str, patterns: dict[str, str]) -> list[str]:
    """Return each old word of a text, with what to write instead."""
    old_words = re.findall(rf"\b(?:{'|'.join(patterns)})\b", words_of(text))
    return [
        f"{word!r}: write {instead}"
        for word in sorted(set(old_words))
        for pattern, instead in patterns.items()
        if re.fullmatch(pattern, word)
    ]


def names_in(path: Path) -> set[str]:
    """Return the identifiers of a Python file, without the names of tests, which are sentences."""
    with tokenize.open(path) as file:
        tokens = tokenize.generate_tokens(file.readline)
        names = {token.string for token in tokens if token.type == tokenize.NAME}
    return {name for name in names if not name.startswith("test_")}


@pytest.fixture(scope="module")
def files() -> list[str]:
    """The paths of the files that git tracks, without the exempt ones."""
    listing = subprocess.check_output(["git", "ls-files", "-z"], cwd=ROOT, text=True)  # noqa: S607
    paths = [path for path in listing.split("\0") if (ROOT / path).is_file()]
    return [path for path in paths if not any(fnmatch(path, other) for other in EXEMPT)]


@pytest.mark.slow
def test_no_text_has_an_old_word(files: list[str]) -> None:
    complaints: list[str] = []
    for path in files:
        try:
            text = (ROOT / path).read_text("utf-8")
        except UnicodeDecodeError:  # an image or a database
            continue
        if path in WITH_BANK_ACCOUNTS:
            text = re.sub(r"(?i)withdraw", "pay", text)
        complaints += [f"{path}: {word}" for word in old_words_in(text, ANYWHERE)]
    assert not complaints, "\n".join(complaints)


@pytest.mark.slow
def test_no_name_in_the_code_has_an_old_word(files: list[str]) -> None:
    complaints: list[str] = []
    for path in files:
        if path.endswith(".py"):
            # A comma keeps the words of two names apart.
            names = ", ".join(sorted(names_in(ROOT / path)))
            complaints += [f"{path}: {word}" for word in old_words_in(names, IN_NAMES)]
    assert not complaints, "\n".join(complaints)


@pytest.mark.slow
def test_no_name_of_a_file_has_an_old_word(files: list[str]) -> None:
    assert [path for path in files if old_words_in(path, ANYWHERE | IN_NAMES)] == []


@pytest.mark.parametrize(
    "text",
    ["_PATIENCE", "StopManner", "StandIn", "stand-ins", "it goes\n    on", "has_mail", "max_tries"],
)
def test_an_old_word_is_found_in_any_spelling(text: str) -> None:
    assert old_words_in(text, ANYWHERE | IN_NAMES)


@pytest.mark.parametrize(
    "text",
    ["mailbox", "e-mail", "retries", "StoredDeadLetter", "go once", "they stand in the way"],
)
def test_similar_words_are_no_old_words(text: str) -> None:
    assert not old_words_in(text, ANYWHERE | IN_NAMES)
