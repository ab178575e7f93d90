"""`effactor flow`."""

import json
import tracemalloc

import pytest
from shell import Shell

AGENTS = """
    from effactor.agents import AgentActor


    class Search(AgentActor[str, list[str]]):
        pass


    class Writer(AgentActor[str, str]):
        pass


    def join(words: list[str]) -> str:
        return " ".join(words)
"""


@pytest.fixture(autouse=True)
def agents(shell: Shell) -> None:
    shell.write("staff.py", AGENTS)
    shell.write("good.yaml", "flow: [Search, {map: join}, Writer]\n")
    shell.write("types.yaml", "flow: [Search, Writer]\n")
    shell.write("names.yaml", "flow:\n  - Search\n  - map: joint\n")


def test_a_good_flow_is_fine(shell: Shell) -> None:
    result = shell.effactor("flow", "validate", "good.yaml", "--registry", "staff")
    assert result.status == 0
    assert result.out == "good.yaml: no problems\n"
    assert result.err == ""


def test_a_file_may_begin_with_a_byte_order_mark(shell: Shell) -> None:
    shell.write("marked.json", '\ufeff{"flow": "Writer"}')
    result = shell.effactor("flow", "validate", "marked.json", "--registry", "staff")
    assert result.status == 0
    assert result.out == "marked.json: no problems\n"


def test_wrong_types_and_names_are_found_without_running_it(shell: Shell) -> None:
    result = shell.effactor("flow", "validate", "types.yaml", "--registry", "staff")
    assert result.status == 1
    assert result.out == ("types.yaml: flow[1]: takes str, but the step before returns list[str]\n")
    result = shell.effactor("flow", "validate", "names.yaml", "--registry", "staff", "--json")
    assert result.status == 1
    (problem,) = json.loads(result.out)["problems"]
    assert problem.startswith("line 3: flow[1].map: 'joint' is not in the registry; did you mean")


def test_wrong_types_are_found_where_they_are_written(shell: Shell) -> None:
    shell.write(
        "more.py",
        """
        from effactor.flow import agent
        from staff import Search, join

        searching = agent(Search).map(join).flat_map(agent(Search))
        """,
    )
    shell.write(
        "parts.yaml",
        """
        flow:
          - flow: opening
          - searching
          - tap: [Writer]
          - race: [{pure: join}, [{pure: join}, Search, Writer]]
        flows:
          opening: [Writer, Search, Writer]
        """,
    )
    result = shell.effactor(
        *("flow", "validate", "parts.yaml", "--registry", "staff", "--registry", "more")
    )
    assert [line.partition(": takes")[0] for line in result.out.splitlines()] == [
        "parts.yaml: flow[2].tap",
        "parts.yaml: flow[3].race[1][2]",
        "parts.yaml: flows.opening[2]",
    ]


@pytest.mark.search
def test_without_a_registry_the_option_is_named(shell: Shell) -> None:
    result = shell.effactor("flow", "validate", "types.yaml")
    assert result.status == 1
    assert result.out.splitlines()[0].endswith(
        "'Search' is not in the registry, which is empty; name a module with --registry MODULE"
    )


def test_alone_it_prints_its_help(shell: Shell) -> None:
    result = shell.effactor("flow")
    assert result.status == 0
    assert result.err == ""
    assert "\n  validate  Check a flow without running it.\n" in result.out


@pytest.mark.parametrize("command", ["validate", "draw"])
def test_a_file_may_have_a_capital_suffix_and_be_in_utf_16(shell: Shell, command: str) -> None:
    (shell.folder / "FLOW.JSON").write_bytes('{\r\n\t"flow": "Writer"}'.encode("utf-16-le"))
    assert shell.effactor("flow", command, "FLOW.JSON", "--registry", "staff").status == 0


def test_a_huge_file_is_refused_without_being_read(shell: Shell) -> None:
    with (shell.folder / "huge.yaml").open("wb") as file:
        file.truncate(200 * 2**20)
    shell.effactor("flow", "validate", "good.yaml")  # so that we do not measure the imports
    tracemalloc.start()
    try:
        result = shell.effactor("flow", "validate", "huge.yaml")
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert "huge.yaml: the document is larger than 1 MiB" in result.out
    assert peak < 10 * 2**20


def test_a_flow_is_drawn(shell: Shell) -> None:
    assert (
        'n0(["Search"])' in shell.effactor("flow", "draw", "good.yaml", "--registry", "staff").out
    )


def test_the_schema_has_the_names(shell: Shell) -> None:
    result = shell.effactor("flow", "schema", "--registry", "staff")
    assert "Writer" in json.loads(result.out)["$defs"]["agent"]["enum"]


def test_wrong_input_is_one_line(shell: Shell) -> None:
    for arguments in (
        ("validate", "nothing.yaml"),
        ("validate", "good.yaml", "--registry", "nobody"),
        ("draw", "names.yaml", "--registry", "staff"),
    ):
        result = shell.effactor("flow", *arguments)
        assert result.status == 2
        assert result.out == ""
        assert result.err.count("\n") == 1
