"""Server-sent events are read as the HTML standard says, however their bytes arrive."""

from __future__ import annotations

import pytest

from effactor.agents._chat_completions import ServerSentEvents


@pytest.mark.parametrize(
    ("stream", "events"),
    [
        ("data: a\n\ndata:b\n\n", ["a", "b"]),
        ("data: a\r\rdata: b\r\n\r\ndata: c\n\r\n", ["a", "b", "c"]),
        ("\ufeffdata: a\n\n\ufeffdata: b\n\n", ["a"]),  # only the first is a byte order mark
        (": busy\n\nevent: x\nid\ndata: a\ndatum: b\n\nretry: 1\n\n", ["a"]),
        ("data:  a\r\ndata\r\ndata: b: c\r\n\r\n", [" a\n\nb: c"]),
        ("data: a\u2028b\x85c\x0cd\n\n", ["a\u2028b\x85c\x0cd"]),
        ("data: a\n\ndata: not ended\n", ["a"]),
    ],
)
def test_the_data_of_events_is_the_same_wherever_chunks_end(stream: str, events: list[str]) -> None:
    raw = stream.encode()
    cuts = [[raw[:cut], raw[cut:]] for cut in range(len(raw))]
    for chunks in [*cuts, [bytes([byte]) for byte in raw]]:
        reader = ServerSentEvents()
        assert [data for chunk in chunks for data in reader.feed(chunk)] == events


def test_bytes_that_are_no_text_are_replaced() -> None:
    assert list(ServerSentEvents().feed(b"data: a\xffb\n\n")) == ["a\ufffdb"]
