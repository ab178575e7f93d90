"""`Finding`: a race, identified by its symptoms and the endpoint or middleware that causes it.

The *baseline* is the user's list of accepted races, the setting `effactor_accepted_races`.

Invariant: a line of the baseline accepts only findings of the endpoint or middleware that it names.
The one exception is the line `error`, which accepts all crashes and no wrong data.

Rejected: identifying a finding by its columns alone. Accepting `wallet.balance` for one route would
then accept a new route that loses money.
"""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple, override

ERROR: Final = "error"
TWO_SUCCESSES: Final = "response"

_LINE: Final = re.compile(r"(?P<owner>[A-Z]+ /.*|middleware \S+) (?P<what>\S+)")
# An entry, up to a comment that no space sets off. In a route, `#` and `;` are ordinary signs.
_BEFORE_COMMENT: Final = re.compile(rf"\s*(?:{ERROR}(?=[#;])|\S+\s+\S+\s[^#;]*)")


class Symptom(NamedTuple):
    """One wrong effect of a race. Each line of `effactor_accepted_races` is parsed into one.

    Attributes:
        owner: The code responsible: an endpoint's route, or "middleware NAME".
        what: `table.column` for a wrong value, `count(table)` for a wrong row count, `error(Class)`
            for a crash, or `response` if both requests succeeded although only one should.
    """

    owner: str
    what: str

    @override
    def __str__(self) -> str:
        return f"{self.owner} {self.what}".strip()

    def accepts(self, symptom: Symptom) -> bool:
        """Return whether this entry of `effactor_accepted_races` covers *symptom*."""
        if self.owner and self.owner != symptom.owner:
            return False
        # If a column has `#` in its name, its entry has lost the rest as a comment.
        if self.what in {symptom.what, symptom.what.partition("#")[0]}:
            return True
        if self.what == ERROR:
            return symptom.what.startswith(f"{ERROR}(")
        if self.what == TWO_SUCCESSES:
            return False
        # If the accepted symptom names only a table, it covers the table's row count and all of its
        # columns.
        return symptom.what == f"count({self.what})" or symptom.what.startswith(f"{self.what}.")


def read_accepted(line: str) -> Symptom:
    """Parse a line of the `effactor_accepted_races` setting.

    Raises:
        ValueError: If the line names no endpoint or middleware, or has an unknown form.
    """
    entry = _BEFORE_COMMENT.match(line)
    words = (entry[0] if entry else line).split()
    if words == [ERROR]:
        return Symptom("", ERROR)
    if len(words) == 1:
        raise ValueError(
            f"{words[0]!r} would also accept the races of new code; replace it with "
            f"'METHOD /route {words[0]}' or 'middleware NAME {words[0]}'. To get the exact lines, "
            "remove it and run pytest --races, which prints them below its table"
        )
    found = _LINE.fullmatch(" ".join(words))
    if found is None:
        raise ValueError(
            "each line must name an endpoint or a middleware, and then what it may get wrong, as "
            f"in POST /votes poll.count; got {line!r}"
        )
    return Symptom(found["owner"], found["what"])


class Finding(NamedTuple):
    """An outcome of two concurrent requests that never occurs when they run sequentially.

    Attributes:
        kind: `data`, `error` or `response`.
        symptoms: The wrong effects. Empty if only the responses differ, in a harmless way.
        detail: The exception or the responses, for the summary table. Empty for `data`.
        report: The full report text, if the finding fails a test.
        reported: The symptoms that the report covers.
    """

    kind: str
    symptoms: frozenset[Symptom]
    detail: str = ""
    report: str = ""
    reported: frozenset[Symptom] = frozenset()

    @property
    def has_two_successes(self) -> bool:
        """Whether both requests were accepted, although a serial order accepts only one."""
        return any(each.what == TWO_SUCCESSES for each in self.symptoms)

    def reporting_only(self, symptoms: frozenset[Symptom]) -> Finding:
        """Return a copy of this finding whose report will cover only *symptoms*."""
        has_right_rows = all(each.what == TWO_SUCCESSES for each in symptoms)
        return self._replace(kind="response" if has_right_rows else self.kind, reported=symptoms)

    @property
    def rank(self) -> int:
        """The sort key for the summary table. More serious findings have lower numbers."""
        has_lost_update = any("." in each.what for each in self.symptoms)
        signs = [self.has_two_successes, has_lost_update, self.kind == "data"]
        return [*signs, True].index(True)


def owners_of(symptoms: frozenset[Symptom]) -> frozenset[str]:
    """Return the endpoints and middlewares that are responsible for the symptoms."""
    return frozenset(each.owner for each in symptoms)


class KnownSymptoms(NamedTuple):
    """The symptoms that should not fail a test, because they are accepted or already reported.

    Attributes:
        accepted: The entries of `effactor_accepted_races`.
        reported: The symptoms that have already failed a test.
        reported_owners: The endpoints and middlewares that already have a report for the operations
            being raced. We report no further symptoms for them, because one bug can show different
            symptoms in different orders.
    """

    accepted: Sequence[Symptom] = ()
    reported: frozenset[Symptom] = frozenset()
    reported_owners: frozenset[str] = frozenset()

    def unaccepted(self, finding: Finding) -> frozenset[Symptom]:
        """Return the finding's symptoms that `effactor_accepted_races` does not cover."""
        return frozenset(
            symptom
            for symptom in finding.symptoms
            if not any(line.accepts(symptom) for line in self.accepted)
        )

    def to_report(self, finding: Finding) -> frozenset[Symptom]:
        """Return the finding's symptoms that are neither accepted nor part of a reported bug."""
        explained = self.reported_owners | owners_of(finding.symptoms & self.reported)
        return frozenset(each for each in self.unaccepted(finding) if each.owner not in explained)

    def with_report(self, finding: Finding, *, is_of_same_operations: bool = True) -> KnownSymptoms:
        """Return a copy in which the symptoms of *finding* count as already reported."""
        owners = self.reported_owners
        if is_of_same_operations:
            owners |= owners_of(finding.reported)
        return KnownSymptoms(self.accepted, self.reported | finding.reported, owners)
