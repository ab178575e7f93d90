"""The cases of device_pool/test_every_interpreter.py in the project. test_project.py runs them."""

import pytest
from durable.device_pool.cases import CASES, Case

from effactor.django import durable, worker

WAIT = 60  # seconds

each_case = pytest.mark.parametrize("case", CASES.values(), ids=list(CASES))


@pytest.mark.django_db(transaction=True)
@each_case
def test_a_workflow_with_an_inbox_has_its_result(case: Case) -> None:
    with worker():
        assert durable.run(case.workflow, id="r", timeout=WAIT) == case.result


@pytest.mark.django_db
@each_case
def test_it_has_the_same_result_with_an_eager_worker(case: Case) -> None:
    with worker(eager=True):
        assert durable.run(case.workflow, id="r") == case.result
