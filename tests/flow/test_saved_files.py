"""A flow's file means the same however an editor has saved it, and YAML is version 1.2."""

import json

import pytest
from flow import flows as flows_module
from flow.counted_calls import calls_in
from hypothesis import given
from hypothesis import strategies as st
from jsonschema import validate

from effactor.flow import (
    BadFlow,
    Registry,
    from_dict,
    from_json,
    from_yaml,
    schema,
    to_dict,
    to_yaml,
)

NAMES = Registry(flows_module)
LOOP = "flow:\n  loop_with_state:\n    body: F\n    init_state:\n      value: "
MIB = 2**20


def state_of(text):
    return to_dict(from_yaml(text, NAMES), NAMES)["flow"]["loop_with_state"].get("init_state")


def loop_with(state):
    step = {"loop_with_state": {"body": "F", "init_state": {"value": state}}}
    return from_dict({"flow": step}, NAMES)


# The core schema: https://yaml.org/spec/1.2.2/#103-core-schema
SCALARS = {
    **{word: word for word in ("NO", "no", "yes", "on", "Off", "y", "N", "12:30", "1:1:1.5")},
    **{word: word for word in ("2026-03-04", "2026-03-04 12:30:00", "2026-13-01", "=")},
    **dict.fromkeys(("true", "True", "TRUE"), True),
    **dict.fromkeys(("false", "False", "FALSE"), False),
    **dict.fromkeys(("null", "Null", "NULL", "~", ""), None),
    "01234": 1234,
    "09": 9,
    "-7": -7,
    "0o17": 15,
    "0x1F": 31,
    "1e-3": 0.001,
    "1E3": 1000.0,
    "1.5e3": 1500.0,
    ".5": 0.5,
    "1.": 1.0,
}


def test_each_plain_scalar_is_read_as_in_yaml_1_2():
    read = {typed: state_of(LOOP + typed) for typed in SCALARS}
    assert repr(read) == repr(SCALARS)


def test_a_text_that_looks_like_another_scalar_is_written_so_that_it_stays_a_text():
    flow = loop_with([*SCALARS, *SCALARS.values(), "=", "<<", "2020-01-01"])
    assert repr(from_yaml(to_yaml(flow, NAMES), NAMES)) == repr(flow)


def test_each_kind_of_line_break_in_a_text_is_read_back():
    texts = [f"é{one}{other}b" for one in "\n\r\x85\u2028\u2029" for other in ("", " ", "\n")]
    flow = loop_with({text: text for text in texts})
    written = to_yaml(flow, NAMES)
    assert from_yaml(written, NAMES) == flow
    assert written.count("é") == 2 * len(texts)


@pytest.mark.search
@given(st.text() | st.text("ab \n\t\x85\u2028:#'\"-?", max_size=300))
def test_any_text_survives_as_a_key_and_as_a_value(text):
    flow = loop_with({text: text})
    assert from_yaml(to_yaml(flow, NAMES), NAMES) == flow


def test_a_file_that_declares_its_version_is_read_by_it():
    assert state_of(f"%YAML 1.1\n---\n{LOOP}[NO, 010]") == [False, 8]
    with pytest.raises(BadFlow, match=r"line 1: not valid YAML: the version must be 1\.2"):
        from_yaml("%YAML 1.3\n---\nflow: F", NAMES)


def test_an_alias_means_the_latest_anchor_of_its_name():
    assert state_of(LOOP + "[&a 1, &a 2, *a]") == [1, 2, 2]


@pytest.mark.parametrize("state", ["{[[a]]: b}", "!!omap [a: 1, a: 2]", "!!omap [[a]: 1]"])
def test_a_mapping_that_python_cannot_build_is_a_bad_flow(state):
    with pytest.raises(BadFlow, match="not valid YAML"):
        from_yaml(LOOP + state, NAMES)


@pytest.mark.parametrize("read", [from_json, from_yaml])
def test_the_bytes_of_a_file_are_read_in_each_encoding_and_with_each_line_end(read):
    flow = loop_with("Zürich")
    text = json.dumps(to_dict(flow, NAMES), indent=2, ensure_ascii=False)
    for encoding in "utf-8", "utf-16-le", "utf-16-be":
        for end in "\n", "\r\n", "\r":
            assert read(f"\ufeff{text}".replace("\n", end).encode(encoding), NAMES) == flow
    with pytest.raises(BadFlow, match="save the file as UTF-8"):
        read(text.encode("cp1252"), NAMES)


def test_a_file_may_name_its_schema():
    document = {"$schema": "./flow.schema.json", "flow": "F"}
    assert from_dict(document, NAMES) == from_dict({"flow": "F"}, NAMES)
    validate(document, schema(NAMES))


def test_a_document_may_have_one_mib():
    assert from_json('{"flow": "F"}'.ljust(MIB), NAMES) == from_dict({"flow": "F"}, NAMES)


@pytest.mark.parametrize("read", [from_json, from_yaml])
def test_a_larger_document_is_refused_before_it_is_parsed(read):
    def refuse(text):
        with pytest.raises(BadFlow, match="larger than 1 MiB; split the flow"):
            read(text, NAMES)

    refuse('{"flow": "F"}'.ljust(MIB + 1))
    huge = b"[1," * 10 * MIB
    assert calls_in(lambda: refuse(huge)) < 1_000
