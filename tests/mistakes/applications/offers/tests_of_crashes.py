import offers
from offers import draw_up, offer

from effactor import Succeeded
from effactor.testing import crash_sweep


def test_a_crash_prints_no_second_contract():
    def check(outcome):
        assert len(offers.contracts) == (1 if outcome == Succeeded("honoured") else 0)

    verdict = crash_sweep(
        offer("ada"),
        check,
        programs=[draw_up],
        signals={"accepted": None},
        setup=offers.reset,
        max_downtime=0,
        cancel=False,
    )
    assert verdict.ok, str(verdict)
