"""Tests that the bank and a simple loop over the same transfers find the same alerts."""

from collections import Counter, defaultdict

import pytest

import bank
from transfers import Payment, Transfer, a_day


def count(transfers: int) -> tuple[Counter[str], int, int]:
    """Return the expected alerts, and the numbers of malformed and late transfers."""
    found: Counter[str] = Counter()
    malformed = late = 0
    ordered: dict[int, Payment] = {}
    windows: defaultdict[tuple[str, int], dict[int, int]] = defaultdict(dict)
    now = 0.0
    for event in a_day(transfers):
        if isinstance(event, Payment):
            ordered[event.order] = event
        elif not isinstance(event, Transfer):
            malformed += 1
        elif event.at < now - 1800:
            late += 1
        else:
            now = max(now, event.at)
            window = windows[event.account, int(event.at // 600)]
            is_repeated = event.id in window
            found["repeated transfer"] += is_repeated
            window[event.id] = event.cents
            if event.order is not None and not is_repeated:
                found["orders paid"] += 1
                is_other = event.cents != ordered[event.order].cents
                found["wrong amount"] += is_other
    for window in windows.values():
        found["8 transfers in 10 minutes"] += len(window) >= 8
        found["10,000 euros in 10 minutes"] += sum(window.values()) > 1_000_000
    return found, malformed, late


@pytest.mark.search
@pytest.mark.parametrize("transfers", [5_000, pytest.param(12_000, marks=pytest.mark.campaign)])
async def test_the_bank_finds_the_same_alerts_as_a_simple_loop(
    transfers: int,
    caplog: pytest.LogCaptureFixture,
) -> None:
    found, malformed, late = count(transfers)
    assert await bank.main(transfers) == found
    assert min(*found.values(), malformed, late) > 0
    log = [record.getMessage() for record in caplog.records]
    lost = "%s: %d unhandled messages in total (they %s)"
    assert lost % ("transfers as bank-bank.watch", malformed, "could not be decoded") in log
    assert lost % ("table recent", late, "arrived too late") in log
