"""Reports rename the tasks that a sentence mentions, and leave all other text alone."""

import asyncio
import pickle
from copy import deepcopy

from effactor._internal.quoting import one_line
from effactor.interpreters import simulate
from effactor.traces import Trace, TraceRecord
from effactor.traces._digest import digest
from effactor_interpreters.fibers.diagnosis.phrases import phrase
from effactor_interpreters.simulation.events.events import mention
from effactor_interpreters.simulation.exploration.explore import failure_of
from effactor_interpreters.simulation.reports.explain import describe_order, explain
from effactor_interpreters.simulation.reports.facts import FailureDetails, FailureFacts
from effactor_interpreters.simulation.reports.readable_names import one_line_phrase, render
from effactor_interpreters.simulation.sandbox.threads.calls import TransportEvent

NAMES = {"/pay#1/send#1": "/pay#1", "/pay#1/send#2": "/pay#1"}
SENTENCE = phrase(mention("/pay#1/send#1"), " waits for ", mention("/pay#1/send#2"))


def test_a_message_that_looks_like_the_path_of_a_task_is_not_rewritten() -> None:
    one = TraceRecord(1, "tell", "/pay#1/send#1", "/shop", "pay#1/send#1")
    other = TraceRecord(2, "tell", "/bank", "/shop", "close")
    failure = FailureFacts(
        ValueError(),
        "",
        (describe_order(one, other),),
        Trace(()),
        _details=FailureDetails(clients=NAMES),
    )
    assert "shop receives 'pay#1/send#1' from pay#1 before 'close'" in explain(failure, 200)


def test_two_tasks_with_the_same_name_are_shown_with_their_paths() -> None:
    one = TraceRecord(1, "wake", "/pay#1/send#1", "/pay#1/send#1", "begins")
    other = TraceRecord(2, "wake", "/pay#1/send#2", "/pay#1/send#2", None)
    expected = "pay#1 (send#1) begins before pay#1 (send#2) continues"
    assert render(describe_order(one, other), NAMES) == expected


def test_a_deadlock_is_reported_with_the_names_of_its_tasks() -> None:
    async def stall() -> None:
        await asyncio.Event().wait()

    async def scenario(_sim: object) -> None:
        await asyncio.create_task(stall(), name="courier")

    report = failure_of(simulate(scenario), scenario).explain()
    assert "the test waits for courier#1" in report
    assert "stall#1" not in report


def test_a_truncated_sentence_keeps_its_remaining_mentions() -> None:
    line = one_line_phrase(SENTENCE, 21)
    assert line == one_line(SENTENCE, 21)
    assert render(line, NAMES) == "pay#1 waits..."


def test_copies_keep_their_mentions() -> None:
    for subject in (SENTENCE, TransportEvent(SENTENCE)):
        for copied in (pickle.loads(pickle.dumps(subject)), deepcopy(subject)):
            assert render(str(copied), NAMES) == "pay#1 waits for pay#1"


def test_a_phrase_is_a_plain_string_in_the_digest_and_the_json_of_a_trace() -> None:
    annotated, plain = (
        Trace((TraceRecord(1, "io", "/a", "/a", subject),))
        for subject in (SENTENCE, "pay#1/send#1 waits for pay#1/send#2")
    )
    assert digest(annotated) == digest(plain)
    assert annotated.to_json() == plain.to_json()
