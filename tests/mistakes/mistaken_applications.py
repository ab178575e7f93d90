"""The applications in which we plant mistakes.

Each has a folder in `applications`, and may take further files from the pages. A file whose name
begins with `test` has its tests. `live.py` runs it outside the simulator and prints its effects.
"""

import re
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Final, NamedTuple

DOCS: Final = Path(__file__).parents[2] / "docs"

Files = dict[str, str]
"""The text of each file, by its name."""


class Bug(NamedTuple):
    """A fault in the logic of an application. A test that no longer finds it has lost its power."""

    file: str
    right: str
    wrong: str

    def seeded_in(self, files: Files) -> Files:
        assert self.right in files[self.file], self
        return {**files, self.file: files[self.file].replace(self.right, self.wrong, 1)}


@dataclass(frozen=True)
class Application:
    """A small application with its tests.

    Attributes:
        shown: The files from the pages in which we plant mistakes.
        given: Files that stay as they are, because they do not use effactor, are scripts for
            `live.py`, or get their mistakes in another application.
    """

    name: str
    bugs: list[Bug]
    shown: Files = field(default_factory=dict)
    given: Files = field(default_factory=dict)

    @cached_property
    def files(self) -> Files:
        paths = sorted((Path(__file__).parent / "applications" / self.name).glob("*.py"))
        own = {path.name: path.read_text(encoding="utf-8") for path in paths}
        return {**self.given, **self.shown, **own}

    @property
    def targets(self) -> list[str]:
        return [name for name in self.files if name not in {*self.given, "live.py"}]


def _blocks(page: str) -> list[str]:
    return re.findall(r"(?ms)^```python\n(.*?)^```$", (DOCS / page).read_text(encoding="utf-8"))


def _files_of(page: str, names: str) -> Files:
    """Return the last version that a page shows of each file."""
    by_header = {block.partition("\n")[0]: block for block in _blocks(page)}
    return {f"{name}.py": by_header[f"# {name}.py"] for name in names.split()}


_TICKET_SERVICE: Final = "start/ticket-service.md"
_AROUND_TICKETS: Final = {
    name: (DOCS / "examples/tickets" / name).read_text(encoding="utf-8")
    for name in ("provider.py", "payments.py")
}
_SELLS_TWICE: Final = Bug("seats.py", "claim.order != order", "False")
_NEVER_CHARGES: Final = Bug("purchase.py", "payments.charge, order.id", "print, order.id")

APPLICATIONS: Final = [
    Application(
        "sensors",
        bugs=[
            Bug("sensors.py", "degrees > 100", "False"),
            Bug("sensors.py", "timeout = 3600", "timeout = 36000"),
        ],
    ),
    Application(
        "concert",
        bugs=[
            Bug("concert.py", "if self.owners:", "if False:"),
            Bug("concert.py", "add(20)", "add(20 - (yield from free_ask(till, Till.total())))"),
        ],
    ),
    Application(
        "tutorial_1",
        shown=_files_of("start/tutorial.md", "theatre test_theatre"),
        bugs=[
            Bug("theatre.py", "self.owner is not None", "False"),
            Bug("theatre.py", "return True", "return False"),
        ],
    ),
    Application(
        "seats",
        # The second block is the purchase before its bugs are fixed.
        shown={**_files_of(_TICKET_SERVICE, "seats"), "purchase.py": _blocks(_TICKET_SERVICE)[1]},
        given=_AROUND_TICKETS,
        bugs=[_SELLS_TWICE, _NEVER_CHARGES],
    ),
    Application(
        "tutorial_2",
        shown=_files_of(_TICKET_SERVICE, "purchase test_race test_network"),
        given={**_AROUND_TICKETS, **_files_of(_TICKET_SERVICE, "seats")},
        bugs=[
            _SELLS_TWICE,
            _NEVER_CHARGES,
            Bug("purchase.py", "payments.refund", "print"),
            Bug("purchase.py", "charge.retry(UNTIL_ANSWERED)", "charge"),
        ],
    ),
    Application(
        "first_durable",
        # The third block is the script that starts the workflow.
        shown={"shop.py": "\n\n".join(_blocks("durable/first-workflow.md")[:2])},
        bugs=[
            Bug("shop.py", "days=2", "minutes=2"),
            Bug("shop.py", "with {payment}", "with {order}"),
            Bug("shop.py", "free_call(refund, order)", "free_call(charge, order)"),
        ],
    ),
    Application(
        "durable_testing",
        shown=_files_of("durable/testing.md", "shop test_deadline test_crashes"),
        given=_files_of("durable/testing.md", "fakes"),
        bugs=[
            Bug("shop.py", "days=2", "days=1"),
            Bug("shop.py", "key=step_key()", "key=str(len(provider.charges))"),
            Bug("shop.py", "free_call(refund, order)", "free_call(print, order)"),
            Bug("shop.py", 'return "shipped"', 'return "sent"'),
        ],
    ),
    Application(
        "lights",
        shown=_files_of(
            "simulation/tests.md", "lights test_lights test_timer test_fuse test_messages test_data"
        ),
        bugs=[
            Bug("lights.py", "self.on = on", "self.on = True"),
            Bug("lights.py", "self.on = on", "self.on = False"),
            Bug("lights.py", "free_sleep(3600)", "free_sleep(60)"),
            Bug("lights.py", "switch(False)", "switch(True)"),
        ],
    ),
    Application(
        "auction",
        bugs=[
            Bug("auction.py", "message.euros <= self.best.euros", "False"),
            Bug("auction.py", 'return "too low"', 'return "leading"'),
            Bug("auction.py", "self.timer.cancel()", "pass"),
            Bug("auction.py", "self.is_open = False", "pass"),
            Bug("auction.py", "you have won", "you have lost"),
            Bug("auction.py", 'yield from free_stop(ActorRef.at("/auction"))', "pass"),
            Bug("auction.py", "you lead with {price}", "you lead with {bidder}"),
        ],
    ),
    Application(
        "bookshop",
        bugs=[
            Bug("bookshop.py", "self.copies == 0", "self.copies < 0"),
            Bug("bookshop.py", "self.copies -= 1", "self.copies -= 2"),
            Bug("bookshop.py", "self.copies -= 1", "pass"),
            Bug("bookshop.py", "price - discount", "price + discount"),
            Bug("bookshop.py", ".or_else(pure(0))", ""),
            Bug("bookshop.py", "recurs(3))", "recurs(3)).or_else(pure(None))"),
            Bug("bookshop.py", "shop.post.send", "shop.post.sent"),
        ],
    ),
    Application(
        "offers",
        bugs=[
            Bug("offers.py", "days=1", "days=2"),
            Bug("offers.py", "days=1", "minutes=1"),
            Bug("offers.py", ".year", ".month"),
            Bug("offers.py", "contracts[step_key()]", "contracts[len(contracts)]"),
        ],
    ),
]
