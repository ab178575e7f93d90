"""Read the pictures of a trace back: each row, with the headings of the sections around it."""

import json
import re
from collections.abc import Iterator
from html.parser import HTMLParser
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from effactor.traces import Trace

Row = tuple[tuple[str, ...], Any]


def drawn_in_tree(trace: Trace) -> list[Row]:
    """Return the leaves of the tree. A section without steps becomes a heading and a row."""
    lines = [line.split("─ ", 1) for line in str(trace).splitlines()[1:]]
    rows: list[Row] = []
    headings: list[str] = []
    for index, (connectors, line) in enumerate(lines):
        del headings[len(connectors) // 3 :]
        text = line.partition("   at ")[0]
        if index + 1 < len(lines) and len(lines[index + 1][0]) > len(connectors):
            headings.append(text)
        elif found := re.fullmatch("(.*, (?:not run|no step)): (.*)", text):
            rows.append(((*headings, found[1]), found[2]))
        else:
            rows.append((tuple(headings), text))
    return rows


def drawn_in_mermaid(trace: Trace) -> list[Row]:
    rows: list[Row] = []
    keywords: list[str] = []
    headings: list[str] = []
    is_empty = False
    for escaped in trace.to_mermaid().splitlines()[1:]:
        line = re.sub(r"#(\d+);", lambda code: chr(int(code[1])), escaped.strip())
        word, _, text = line.partition(" ")
        if word in {"par", "loop", "critical"}:
            keywords.append(word)
            headings.append(text)
            is_empty = True
        elif word in {"and", "option"}:
            assert not is_empty
            assert keywords[-1] == {"and": "par", "option": "critical"}[word]
            headings[-1] = text
            is_empty = True
        elif word == "end":
            assert not is_empty
            keywords.pop()
            headings.pop()
        elif word != "participant":
            rows.append((tuple(headings), line.partition(": ")[2]))
            is_empty = False
    assert not headings
    return rows


class _HtmlReader(HTMLParser):
    def __init__(self) -> None:
        super().__init__()
        self.rows: list[Row] = []
        self.open: list[str] = []  # the class of each open element, or else its tag
        self._headings: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        if tag in {"wbr", "meta"}:
            return
        name = (dict(attrs).get("class") or "").strip()
        if tag == "summary" or (self.open[-1:] == ["box"] and tag == "p"):
            name = "heading"
        elif self.open[-1:] == ["heading"]:
            name = {"b": "label", "code": "outline"}[tag]
        self.open.append(name or tag)
        if name == "box":
            self._headings.append("")
        elif name in {"row", "outline"}:
            self.rows.append((tuple(self._headings), ""))

    def handle_endtag(self, tag: str) -> None:
        if self.open.pop() == "box":
            self._headings.pop()

    def handle_data(self, data: str) -> None:
        if "label" in self.open:
            self._headings[-1] = data
        elif {"row", "outline"} & {*self.open} and not {"aloud", "time"} & {*self.open}:
            headings, text = self.rows[-1]
            self.rows[-1] = (headings, text + data)


def drawn_in_html(trace: Trace) -> list[Row]:
    reader = _HtmlReader()
    reader.feed(trace.to_html())
    assert not reader.open
    return reader.rows


def drawn_in_json(trace: Trace) -> list[Row]:
    """Return the step numbers and the outlines."""

    def rows(parts: list[Any], outer: tuple[str, ...]) -> Iterator[Row]:
        for part in parts:
            if isinstance(part, int):
                yield outer, part
            elif "status" in part:
                yield (*outer, f"{part['label']}, {part['status']}"), part["program"]
            else:
                assert part["parts"]
                yield from rows(
                    part["parts"], (*outer, part["label"]) if "label" in part else outer
                )

    document = json.loads(trace.to_json())
    return list(rows(document.get("shape", [each["step"] for each in document["records"]]), ()))
