"""`pytest --races` tells the faulty twin of a generated service from the correct one."""

from typing import Final

import pytest
from effort import SEED
from postgres_node import PostgresNode
from races.generated_services import Oracle, Result, figures_of
from races.service_drawing import Service, draw_service

# Each service takes seconds. So those of the gate combine traits that the campaign tries singly.
SAMPLE: Final = {
    "repository": Service(
        10, "lost update", "flask", "sqlite", is_variant=True, remedy="retry", has_repository=True
    ),
    "late 403, blocked sockets": Service(
        14,
        "lost update",
        "flask",
        "postgres",
        remedy="retry",
        late_refusal=403,
        blocks_sockets=True,
    ),
    "two users, async def, mock": Service(
        11, "place", "fastapi", "postgres", identity="token", blocks_loop="endpoint", has_mock=True
    ),
    "hidden crash": Service(
        13, "name", "django", "postgres", is_variant=True, hides_errors=True, refusal=200
    ),
    "filled limit, earlier refusal, later user": Service(
        31,
        "limit",
        "flask",
        "sqlite",
        refusal=400,
        further_tests=1,
        has_later_writer=True,
        has_later_user=True,
        logs_requests=True,
    ),
}
SINGLE_TRAITS: Final = {
    "earlier refusal": Service(
        0, "limit", "django", "sqlite", refusal=400, further_tests=1, has_later_writer=True
    ),
    "two users": Service(11, "place", "fastapi", "postgres", identity="token", commits_late=True),
    "async def": Service(21, "code", "fastapi", "postgres", remedy="lock", blocks_loop="endpoint"),
    "many reads": Service(12, "lost update", "django", "sqlite", reads=25, remedy="lock"),
    "late 403": Service(14, "lost update", "flask", "postgres", remedy="retry", late_refusal=403),
    "no foreign key": Service(
        15,
        "name",
        "flask",
        "sqlite",
        has_later_writer=True,
        audit="own transaction",
        has_foreign_keys=False,
    ),
    "three tables": Service(16, "approval", "django", "postgres", audit="same transaction"),
    "mock": Service(17, "overlap", "fastapi", "sqlite", has_mock=True, identity="cookie"),
    "blocked sockets": Service(18, "code", "flask", "postgres", refusal=302, blocks_sockets=True),
    "later user": Service(30, "place", "django", "postgres", has_later_user=True),
    "filled limit": Service(31, "limit", "flask", "sqlite", logs_requests=True),
}


@pytest.fixture(scope="module")
def oracle(tmp_path_factory: pytest.TempPathFactory, postgres_server: PostgresNode) -> Oracle:
    return Oracle(tmp_path_factory.mktemp("services"), postgres_server)


def results_of(oracle: Oracle, services: dict[str, Service]) -> dict[str, Result]:
    results = {result.service: result for result in oracle.race(services.values())}
    return {name: results[service] for name, service in services.items()}


@pytest.fixture(scope="module")
def sample(oracle: Oracle) -> dict[str, Result]:
    return results_of(oracle, SAMPLE)


@pytest.mark.parametrize("name", SAMPLE)
def test_only_the_faulty_twin_is_reported_once_and_with_the_right_fix(
    sample: dict[str, Result], name: str
) -> None:
    assert sample[name].problems() == []


def test_a_refusal_that_no_serial_order_gives_is_not_called_ok(sample: dict[str, Result]) -> None:
    assert sample["late 403, blocked sockets"].correct.has_line("response ")


def test_a_pasted_baseline_hides_no_race_of_a_new_route(
    oracle: Oracle, sample: dict[str, Result]
) -> None:
    assert sample["repository"].faulty.verdict == "red"
    assert list(oracle.baseline_problems([sample["repository"]])) == []


def test_real_threads_break_only_the_faulty_twins(oracle: Oracle) -> None:
    assert list(oracle.thread_problems(SAMPLE.values())) == []


@pytest.fixture(scope="module")
def single_traits(oracle: Oracle) -> dict[str, Result]:
    return results_of(oracle, SINGLE_TRAITS)


@pytest.mark.campaign
@pytest.mark.parametrize("name", SINGLE_TRAITS)
def test_only_the_faulty_twin_of_a_service_with_one_trait_is_reported(
    single_traits: dict[str, Result], name: str
) -> None:
    assert single_traits[name].problems() == []


@pytest.mark.campaign
def test_real_threads_break_only_the_faulty_twins_with_one_trait(oracle: Oracle) -> None:
    assert list(oracle.thread_problems(SINGLE_TRAITS.values())) == []


@pytest.fixture(scope="module")
def drawn(oracle: Oracle) -> list[Result]:
    """`generated_services.py` is also a command, which needs 90 minutes for 500 services."""
    return list(oracle.race(map(draw_service, range(SEED, SEED + 40))))


@pytest.mark.campaign
@pytest.mark.timeout(0)  # each session has its own
def test_the_verdicts_and_fixes_of_new_services_can_be_believed(drawn: list[Result]) -> None:
    figures = figures_of(drawn)
    wrong = "\n".join(str(each) for each in drawn if each.problems())
    assert figures.missed == 0, wrong
    assert figures.red >= 0.95 * figures.services, wrong
    assert figures.correct_but_red == 0, wrong
    assert figures.fixes >= 0.8 * figures.findings, wrong
    assert figures.right_fixes >= 0.95 * figures.fixes, wrong


@pytest.mark.campaign
@pytest.mark.timeout(0)  # each session has its own
def test_one_bug_of_a_new_service_is_one_report(drawn: list[Result]) -> None:
    assert [str(each) for each in drawn if len(each.faulty.reports) > 1] == []


@pytest.mark.campaign
@pytest.mark.timeout(0)  # each session has its own
def test_the_baselines_of_new_services_hide_nothing(oracle: Oracle, drawn: list[Result]) -> None:
    assert list(oracle.baseline_problems(drawn[::4])) == []


@pytest.mark.campaign
@pytest.mark.timeout(0)  # each session has its own
def test_real_threads_break_only_the_faulty_twins_of_new_services(oracle: Oracle) -> None:
    assert list(oracle.thread_problems(map(draw_service, range(SEED, SEED + 70)))) == []
