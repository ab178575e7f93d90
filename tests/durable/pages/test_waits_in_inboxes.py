"""The page of a run that waits in an inbox."""

import inbox_runs
import pytest
from ui_clients import links, text_of, viewing

pytestmark = pytest.mark.thorough


async def test_the_page_shows_waits_and_messages_without_their_signal(where: str) -> None:
    await inbox_runs.fill(where)
    async with viewing(where) as client:
        listing = await client.get("")
        page = await client.get("run?id=job-7")
        form = await client.get("signal?id=job-7")
        sender = await client.get("run?id=grant-1")
    text = text_of(page)
    assert "message in the inbox of Device" in text_of(listing)
    assert "Waits for a message in the inbox of Device" in text
    assert "no message in the inbox of Device came" in text
    assert "message in the inbox of Device Device(name='<b>a</b>', password=<hidden>)" in text
    assert "message in the inbox of Device waiting" in text
    assert "message for an inbox unread: no wait has received it" in text
    assert "Pending message for an inbox was stored" in text
    assert "Unread signals" not in text
    assert not links(page, "signal")
    assert "which no signal reaches" in text_of(form)
    assert "tell Device the inbox of job-7" in text_of(sender)
    assert links(sender, "run?id=job-7")
    for each in (listing, page, form, sender):
        assert "\tinbox" not in each.text
        assert "\\tinbox" not in each.text
        assert "sesame" not in each.text
        assert "<b>a</b>" not in each.text
