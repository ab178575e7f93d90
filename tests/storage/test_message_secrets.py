"""The ids that follow from the secret of a message, and those of a periodic timer's ticks."""

from effactor_interpreters.storage.outbox.message_secrets import (
    DerivedIds,
    new_secret,
    with_secret_of,
    without_secrets,
)
from effactor_interpreters.storage.outbox.timers import TimerId

IDS = DerivedIds("seed", "/sender", "tell /receiver", 0)


def test_the_ids_are_a_stored_format() -> None:
    # A backup may be restored under a later release, which must derive the same ids.
    assert IDS.identity() == "9fd80053ae30d5eca6c29eb39672811a"
    assert new_secret(IDS) == "effactor-seed-b8e11d2fb2bf5fc2048652e63b9f9d4a"


def test_each_part_changes_the_id_and_the_secret() -> None:
    sources = [
        IDS,
        IDS._replace(message_secret="other"),  # noqa: S106
        IDS._replace(handler="/\ud800"),
        IDS._replace(target="tell /other"),
        IDS._replace(count_before=1),
    ]
    drawn = {text for source in sources for text in (source.identity(), source.secret())}
    assert len(drawn) == 2 * len(sources)


def body(message: str, secret: str) -> str:
    """Return the body of an entry whose message looks like a secret, too."""
    return f'["effactor-seed-{message}","effactor-seed-{message}","effactor-seed-{secret}"]'


def test_a_new_body_gets_the_old_secret_if_there_is_one() -> None:
    assert with_secret_of(body("aa", "01"), body("bb", "02")) == body("bb", "01")
    assert with_secret_of(None, body("bb", "02")) == body("bb", "02")


def test_a_body_is_displayed_without_its_secret() -> None:
    assert without_secrets(body("aa", "01")) == body("...", "...")


def test_the_id_of_a_tick_does_not_depend_on_which_ticks_were_missed() -> None:
    last = TimerId.new("/actor", "digest", "f" * 32)
    assert last.after(1).after(16) == last.after(17) == last._replace(tick="0" * 30 + "10")
    assert last.after(0) == last
