"""What the hosted workflows may download and do. `make lint-workflows` checks their syntax."""

import re
from pathlib import Path
from typing import Any, Final

import pytest
from ruamel.yaml import YAML

FOLDER: Final = Path(__file__).parents[2] / ".github/workflows"
NAMES: Final = sorted(file.name for file in FOLDER.iterdir())


def jobs_of(name: str) -> dict[str, Any]:
    return dict(YAML(typ="safe").load((FOLDER / name).read_text(encoding="utf-8"))["jobs"])


@pytest.mark.parametrize("name", NAMES)
def test_each_download_has_a_checksum(name: str) -> None:
    steps = [step for job in jobs_of(name).values() for step in job.get("steps", [])]
    for step in steps:
        if "uses" in step:
            assert re.search(r"@[0-9a-f]{40}$", step["uses"]), "name the commit of the action"
        elif re.search(r"\b(curl|wget)\b", step["run"]):
            assert "sha256sum --check" in step["run"]


def test_only_the_parts_with_network_namespaces_are_privileged() -> None:
    options = jobs_of("ci.yml")["part"]["container"]["options"]
    condition = (
        "matrix.part == 'hosts' || "
        "((matrix.part == 'versions' || matrix.part == 'sql') && github.event_name == 'schedule')"
    )
    assert options == f"--init ${{{{ ({condition}) && '--privileged' || '' }}}}"


def test_the_gate_fetches_all_tags() -> None:
    steps = jobs_of("ci.yml")["part"]["steps"]
    [checkout] = [step for step in steps if step.get("uses", "").startswith("actions/checkout@")]
    assert checkout["with"]["fetch-depth"] == 0


def test_a_release_is_published_only_after_its_check_and_the_gate() -> None:
    jobs = jobs_of("release.yml")
    assert jobs["publish"]["needs"] == ["build", "gate"]
    assert {"run": 'make release-check TAG="$GITHUB_REF_NAME"'} in jobs["build"]["steps"]
    assert jobs["gate"]["uses"] == "./.github/workflows/ci.yml"


def test_only_a_job_that_runs_none_of_our_code_may_publish() -> None:
    jobs = [job for name in NAMES for job in jobs_of(name).values()]
    [publishing] = [job for job in jobs if "permissions" in job]
    assert publishing["permissions"] == {"id-token": "write"}
    actions = [step["uses"].partition("@")[0] for step in publishing["steps"]]
    assert actions == ["actions/download-artifact", "pypa/gh-action-pypi-publish"]
