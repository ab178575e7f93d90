"""The lines of `effactor runs show`."""

from effactor.cli._journal_view import _line


def test_only_the_end_of_a_run_shows_the_notes_of_an_exception() -> None:
    value = "ValueError('no stock')\na note"
    assert _line(0, "step", "1", "ship", value).text == "ship -> ValueError('no stock')"
    assert _line(0, "end", "", "failed", value).text == f"failed -> {value}"
