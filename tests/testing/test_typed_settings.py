"""The plugin reads its settings as people type them: numbers of TOML, and lines with comments."""

import pytest

from effactor_interpreters.testing.options import ini_settings
from effactor_interpreters.testing.server_options import configured_servers, lines_of_setting

NUMBERS = {"schedules": 20, "seed": 0, "time_limit": 5, "max_delay": 0.5, "jitter": 0}


@pytest.mark.parametrize("table", ["tool.pytest", "tool.pytest.ini_options"])
@pytest.mark.parametrize("quote", ["", '"'])
def test_a_number_is_read_with_and_without_quotes(pytester, table, quote):
    lines = [f"effactor_{name} = {quote}{number}{quote}" for name, number in NUMBERS.items()]
    pytester.makepyprojecttoml("\n".join([f"[{table}]", *lines]))
    assert ini_settings(pytester.parseconfig()) == NUMBERS


@pytest.mark.parametrize("value", ["0", "2.5", "true"])
def test_a_wrong_number_is_refused_by_the_name_of_its_setting(pytester, value):
    pytester.makepyprojecttoml(f"[tool.pytest]\neffactor_schedules = {value}")
    with pytest.raises(pytest.UsageError, match="effactor_schedules"):
        ini_settings(pytester.parseconfig())


def test_a_comment_behind_a_line_is_ignored(pytester):
    pytester.makeini(
        """
        [pytest]
        effactor_accepted_races =
            POST /views article.views  # SHOP-12
            # POST /old article.views
            POST /likes article.likes ; see the ticket
            POST /a;b#c article# harmless
        effactor_servers = redis://127.0.0.1:1/0 #cache
        """
    )
    config = pytester.parseconfig()
    assert lines_of_setting(config, "effactor_accepted_races") == [
        "POST /views article.views",
        "POST /likes article.likes",
        "POST /a;b#c article",
    ]
    assert configured_servers(config) == ["redis://127.0.0.1:1/0"]
