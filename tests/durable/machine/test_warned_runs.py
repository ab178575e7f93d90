"""A process remembers only the latest runs that it has warned of."""

from effactor_interpreters.durable.records.warned_runs import WarnedRuns


def test_only_the_oldest_of_10_001_runs_is_forgotten() -> None:
    runs = [f"run {number}" for number in range(10_001)]
    warned = WarnedRuns()
    for run in runs:
        warned.add(run)
    assert [run for run in runs if run not in warned] == ["run 0"]
