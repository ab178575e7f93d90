"""Draw a small web service with one race. `service_sources` writes its two twins."""

from dataclasses import dataclass, fields
from random import Random
from typing import Final, Literal, NamedTuple, get_args

Kind = Literal["lost update", "limit", "code", "approval", "name", "place", "overlap"]
Framework = Literal["fastapi", "flask", "django"]
Database = Literal["sqlite", "postgres"]
Remedy = Literal["lock", "statement", "retry"]
Audit = Literal["none", "same transaction", "own transaction"]
Identity = Literal["header", "token", "cookie"]
Blocking = Literal["nothing", "endpoint", "endpoint and dependency"]

REDIRECT: Final = 302


@dataclass(frozen=True)
class Service:
    """All that decides the code of a service and of its tests.

    Attributes:
        seed: Names the service, and orders its tests.
        is_variant: The lost update is of a text, not of a number. The limit is a stock, not a
            count of rows. The code is deleted, not marked. The name has a unique constraint.
        remedy: That of the correct twin, if its kind leaves a choice.
        late_refusal: The status for a request that passes the check and then loses; 0 is `refusal`.
            With it, a lost update is refused instead of tried again.
        blocks_loop: What is an `async def` in FastAPI, although it uses the blocking session.
        hides_errors: A crash is logged and answered with 200.
        further_tests: So many tests get the status `refusal` for other reasons.
        has_later_writer: A test writes to another item just before its request is refused.
        commits_late: In a dependency, in `after_request`, or by `ATOMIC_REQUESTS`.
        is_atomic: Django's faulty twin has an `atomic()` block too.
        has_later_user: A test creates the user whose request is refused just before that request.
        logs_requests: A middleware adds a row for each request. A limit then has one more test, in
            which a factory has filled it.
    """

    seed: int
    kind: Kind
    framework: Framework
    database: Database
    is_variant: bool = False
    remedy: Remedy = "statement"
    reads: int = 0
    audit: Audit = "none"
    success: int = 200
    refusal: int = 409
    late_refusal: int = 0
    blocks_loop: Blocking = "nothing"
    hides_errors: bool = False
    further_tests: int = 0
    has_later_writer: bool = False
    has_foreign_keys: bool = True
    has_repository: bool = False
    commits_late: bool = False
    is_atomic: bool = False
    logs_handled: bool = False
    identity: Identity = "header"
    has_mock: bool = False
    blocks_sockets: bool = False
    has_later_user: bool = False
    logs_requests: bool = False

    @property
    def refuses_taken_names(self) -> bool:
        """Whether both twins of a limit have a second refusal, which has no race."""
        return self.kind == "limit" and not self.is_variant and self.further_tests > 0

    @property
    def has_filled_limit(self) -> bool:
        """Whether a test is refused at its first request, in which only the middleware writes."""
        return self.kind == "limit" and self.logs_requests

    def __str__(self) -> str:
        unusual = [each.name for each in fields(self) if getattr(self, each.name) != each.default]
        return " ".join(f"{name}={getattr(self, name)!r}" for name in unusual)


class Twin(NamedTuple):
    """One version of a service. A second route has the same code as the first."""

    service: Service
    is_correct: bool
    has_second_route: bool = False

    @property
    def name(self) -> str:
        """That of its module, and the prefix of its routes and tables."""
        return f"s{self.service.seed}{'b' if self.is_correct else 'a'}"


def draw_service(seed: int) -> Service:
    """Draw one. Any seven seeds in a row have all kinds."""
    random = Random(seed)

    def chance(probability: float) -> bool:
        return random.random() < probability

    kinds = get_args(Kind)
    kind = kinds[seed % len(kinds)]
    hides_errors = chance(0.5 if kind == "name" else 0.2)
    refusal = random.choice([400, 403, 409, REDIRECT])
    success = random.choice([200, REDIRECT if refusal == REDIRECT else 201])
    is_like_graphql = kind == "name" and hides_errors and chance(0.6)
    return Service(
        seed,
        kind,
        framework=random.choice(get_args(Framework)),
        database=random.choice(get_args(Database)),
        is_variant=chance(0.5),
        remedy=random.choice(get_args(Remedy)),
        reads=random.randint(0, 40 if chance(0.25) else 2),
        audit=random.choice(get_args(Audit)),
        success=200 if is_like_graphql else success,
        refusal=200 if is_like_graphql else refusal,
        late_refusal=random.choice([0, 0, 403, 409]),
        # A generator of its own keeps the other fields of each seed as they were.
        blocks_loop=Random(f"loop {seed}").choice(get_args(Blocking)),
        hides_errors=hides_errors,
        further_tests=random.randint(0, 2),
        has_later_writer=chance(0.4),
        has_foreign_keys=chance(0.5),
        has_repository=chance(0.5),
        commits_late=chance(0.3),
        is_atomic=chance(0.3),
        logs_handled=chance(0.3),
        identity=random.choice(get_args(Identity)),
        has_mock=chance(0.15),
        blocks_sockets=chance(0.15),
        has_later_user=chance(0.4) and kind in ("place", "limit", "overlap"),
        logs_requests=chance(0.5 if kind == "limit" else 0.1),
    )
