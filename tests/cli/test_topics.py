"""`effactor topics`. tests/brokers/test_kafka.py runs it against a server."""

from shell import Shell


def test_redis_is_refused_as_a_broker_without_its_password(shell: Shell) -> None:
    result = shell.effactor("topics", "lag", "--broker", "redis://user:secret@127.0.0.1:1")
    assert result.status == 2
    assert "effactor mailbox" in result.err
    assert "secret" not in result.err


def test_to_drop_all_dead_letters_needs_an_option(shell: Shell) -> None:
    result = shell.effactor("topics", "dead-letters", "drop")
    assert result.status == 2
    assert "--all" in result.err
