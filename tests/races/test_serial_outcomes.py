"""The oracle of races, on plain outcomes: generated values, the kinds, and their words."""

from collections.abc import Sequence
from decimal import Decimal
from typing import Any, Final

import pytest

from effactor.errors import NotComparable
from effactor_interpreters.testing.races.comparing.generated import GeneratedValues
from effactor_interpreters.testing.races.comparing.outcomes import (
    Column,
    OperationResult,
    Outcome,
    Response,
    Table,
    observed_table,
)
from effactor_interpreters.testing.races.comparing.serial_outcomes import (
    SerialOutcomes,
    check_restored,
)

type Tables = dict[str, Table]


def table(name: str, columns: str, *rows: tuple[Any, ...], is_numbered: bool = False) -> Tables:
    """A column `id` is the key, and `owner>user` refers to the table `user`."""
    made = [Column(*each.split(">")) for each in columns.split()]
    return {name: Table(name, made, rows, "id" if "id" in columns.split() else "", is_numbered)}


def result_of(answer: int | str | Exception) -> OperationResult:
    if isinstance(answer, Exception):
        return OperationResult.of_error(answer)
    response = Response(302, answer) if isinstance(answer, str) else Response(answer)
    return OperationResult.of_value(response, "")


# ---------------------------------------------------------------- kinds

START: Final = table("stock", "n", (0,))


def ended(n: int, *answers: Any, order: Sequence[int] = (0, 1)) -> Outcome:
    results = {index: result_of(answer) for index, answer in zip(order, answers, strict=False)}
    return Outcome(results, START, table("stock", "n", (n,)))


def serial(*outcomes: Outcome, are_alike: bool = True) -> SerialOutcomes:
    return SerialOutcomes([[each, each] for each in (ended(0), *outcomes)], are_alike=are_alike)


def kind_of(outcomes: SerialOutcomes, concurrent: Outcome) -> str | None:
    race = outcomes.race_in(concurrent)
    return None if race is None else race.kind


@pytest.mark.parametrize(
    ("concurrent", "kind"),
    [
        (ended(2, 200, 201), None),
        (ended(2, 201, 200), None),
        (ended(1, 201, 200), "data"),
        (ended(2, 201, 201), "response"),
        (ended(1, 201, 409), "refusal"),
        (ended(0, 409, 409), "refusal"),
        (ended(1, 200, 409), "response"),
        (ended(2, 201, 409), "response"),
        (ended(3, 201, 409), "data"),
        (ended(1, 201, 500), "error"),
        (ended(2, 201, 500), "error"),
        (ended(0, 409, 500), "error"),
        (ended(3, 201, 500), "data"),
    ],
)
def test_the_kinds_for_one_operation_that_runs_twice(concurrent: Outcome, kind: str | None) -> None:
    assert kind_of(serial(ended(1, 201), ended(2, 201, 200)), concurrent) == kind


@pytest.mark.parametrize(
    ("concurrent", "kind"),
    [
        (ended(3, 200, 201), None),
        (ended(3, 201, 200), "response"),
        (ended(4, 200, 201), "response"),
        (ended(2, 409, 201), "refusal"),
        (ended(1, 409, 201), "data"),
        (ended(4, 200, 500), "response"),
        (ended(4, 500, 500), "error"),
    ],
)
def test_the_kinds_for_two_operations(concurrent: Outcome, kind: str | None) -> None:
    other_order = ended(2, 201, order=[1]), ended(4, 201, 500, order=[1, 0])
    outcomes = serial(ended(1, 200), ended(3, 200, 201), *other_order, are_alike=False)
    assert kind_of(outcomes, concurrent) == kind


def test_a_finding_has_the_results_of_the_nearest_order_and_an_error_its_exception() -> None:
    def both(a: int, b: int, *answers: Any, order: Sequence[int] = (0, 1)) -> Outcome:
        after = table("a", "n", (a,)) | table("b", "n", (b,))
        return Outcome(ended(0, *answers, order=order).results, {}, after)

    outcomes = serial(both(1, 1, 200, 400), both(2, 2, 201, 404, order=[1, 0]), are_alike=False)
    error = OSError()
    for a, nearest in (1, "200 and 400"), (2, "404 and 201"):
        race = outcomes.race_in(both(a, 3, error, 200, order=[1, 0]))
        assert race is not None
        assert (race.results, race.serial_results) == ("200 and OSError", nearest)
        assert (race.columns, race.__cause__) == (("b.n",), None)
    for answer, cause in (error, error), (500, None):
        race = outcomes.race_in(both(1, 1, 200, answer))
        assert race is not None
        assert (race.kind, race.differences, race.__cause__) == ("error", (), cause)


@pytest.mark.parametrize(
    ("sequential", "concurrent", "has_two"),
    [
        ((200, 400), (200, 200), True),
        ((399, 400), (399, 399), True),
        ((400, 404), (400, 400), False),
        (("/in", "/out"), ("/in", "/in"), True),
        (("/in", "/out"), ("/out", "/in"), False),
        (("/in", "/out"), ("/out", "/out"), False),
        ((201, 200), (201, 201), False),
        ((201, 204), (201, 201), True),
        ((200, 200), (200, 200), False),
        ((200, 400), (200, OSError()), False),
    ],
)
def test_two_successes(
    sequential: tuple[Any, Any], concurrent: tuple[Any, Any], has_two: bool
) -> None:
    outcomes = serial(ended(1, sequential[0]), ended(1, *sequential))
    assert outcomes.has_two_successes(ended(1, *concurrent)) is has_two


@pytest.mark.parametrize("answer", [400, OSError(), "no status"])
def test_two_successes_need_two_successful_responses(answer: Any) -> None:
    def outcome(*indexes: int) -> Outcome:
        other = OperationResult() if answer == "no status" else result_of(answer)
        return Outcome({index: other if index else result_of(200) for index in indexes}, {}, {})

    second_succeeds = Outcome({0: result_of(200), 1: result_of(204)}, {}, {})
    outcomes = serial(outcome(0), outcome(1), second_succeeds, are_alike=False)
    assert not outcomes.has_two_successes(outcome(0, 1))


def test_the_class_of_an_exception_and_the_path_of_a_redirect_are_compared() -> None:
    outcomes = serial(ended(1, 200), ended(1, 200, OSError()))
    assert kind_of(outcomes, ended(1, 200, KeyError())) == "response"
    small_numbers = [Outcome({0: OperationResult.of_value(n, "")}, {}, {}) for n in (1, 2)]
    for runs in [ended(1, 200, OSError()), ended(1, 200, KeyError())], small_numbers:
        with pytest.raises(NotComparable, match="the results are"):
            SerialOutcomes([runs], are_alike=True)


def test_whether_any_order_has_changed_a_row() -> None:
    assert [serial(ended(n, 200)).has_changes for n in (0, 1)] == [False, True]


@pytest.mark.parametrize(
    ("runs", "reason"),
    [
        ([ended(1, 200), ended(1, 429)], "the results are 200 in one run, and 429 in another"),
        ([ended(1, 200), ended(2, 200)], "stock.n is 1 in one run, and 2 in another"),
        ([ended(0, 500, order=[1])] * 2, "the second operation ends with 500 in each serial order"),
    ],
)
def test_what_is_not_comparable(runs: list[Outcome], reason: str) -> None:
    with pytest.raises(NotComparable, match=reason):
        SerialOutcomes([[ended(0)] * 2, runs], are_alike=True)


def test_an_operation_that_fails_only_as_the_second_is_comparable() -> None:
    serial(ended(1, 200), ended(1, 200, 500))
    error = OSError()
    with pytest.raises(NotComparable) as raised:
        serial(ended(1, error))
    assert raised.value.__cause__ is error


def test_a_run_must_not_begin_with_what_the_one_before_has_left() -> None:
    earlier = Outcome({}, {}, table("a", "n", (1,)) | table("b", "n", (1,)) | START)
    check_restored(earlier, Outcome({}, {}, {}))
    with pytest.raises(NotComparable, match="had left in a, stock"):
        check_restored(earlier, Outcome({}, earlier.after | table("b", "n"), {}))


# ---------------------------------------------------------------- words


def written(after: Tables, before: Tables | None = None) -> Outcome:
    return Outcome({0: result_of(200)}, before or {}, after)


def differences(sequential: Sequence[Outcome], concurrent: Outcome) -> dict[str, str]:
    race = SerialOutcomes([sequential], are_alike=True).race_in(concurrent)
    if race is None:
        return {}
    texts = (text.replace(" when run sequentially", "") for text in race.differences)
    return dict(zip(race.columns, texts, strict=True))


def row(value: object, column: str = "n") -> Tables:
    return table("t", column, (value,))


@pytest.mark.parametrize(
    ("concurrent", "sequential", "words"),
    [
        (row(1.5), row(Decimal(2)), {"t.n": "t.n is 1.5 when run concurrently, and 2"}),
        (row("a"), row(None), {"t.n": "t.n is a text when run concurrently, and null"}),
        (row("a"), row("b"), {"t.n": "t.n is a text when run concurrently, and another"}),
        (row("[1]"), row("[1, 2]"), {"t.n": "t.n[1] is missing when run concurrently, and 2"}),
        (row("[1, 2]"), row("[1]"), {"t.n": "t.n[1] is 2 when run concurrently, and missing"}),
        (
            row('{"password": 1}'),
            row('{"password": 2}'),
            {"t.n": "t.n.password is a hidden value when run concurrently, and another"},
        ),
        (
            table("t", "n", (1,), (1,), (1,)),
            row(1),
            {"t": "t has 2 rows more when run concurrently than"},
        ),
        (table("t", "n"), row(1), {"t": "t has 1 row less when run concurrently than"}),
        (
            table("t", "n", (1,)),
            table("t", "n"),
            {"t": "t has 1 row more when run concurrently than"},
        ),
        (
            table("a", "n", (1,)) | row(1),
            row(2),
            {
                "a": "a has 1 row more when run concurrently than",
                "t.n": "t.n is 1 when run concurrently, and 2",
            },
        ),
        (
            table("t", "a b c", (1, 7, 7), (4, 8, 8)),
            table("t", "a b c", (5, 7, 7), (4, 8, 9)),
            {
                "t.a": "t.a is 1 when run concurrently, and 5",
                "t.c": "t.c is 8 when run concurrently, and 9",
            },
        ),
        (
            {"observe": observed_table("a")},
            {"observe": observed_table("b")},
            {"observe.": "the observed value is 'a' when run concurrently, and 'b'"},
        ),
    ],
)
def test_a_difference_in_words(
    concurrent: Tables, sequential: Tables, words: dict[str, str]
) -> None:
    assert differences([written(sequential)] * 2, written(concurrent)) == words


# ---------------------------------------------------------------- generated values


@pytest.mark.parametrize(
    ("values", "is_generated"),
    [
        (("a", "b"), True),
        (("a", "a"), False),
        ((1, 1000), True),
        ((-1000, 1), True),
        ((-999, 999), False),
        ((1.5, 2.5), True),
        ((None, True), False),
    ],
)
def test_what_counts_as_generated(values: tuple[Any, Any], is_generated: bool) -> None:
    places = GeneratedValues([[written(row(each)) for each in values]]).places
    assert list(places) == [("t", "n")] * is_generated


def test_what_one_order_shows_counts_for_all() -> None:
    first_order = [written(table("t", "n", (time,), ("constant",))) for time in "ab"]
    other_order = [written(row("other", "m"), table(name, "n")) for name in "uv"]
    outcomes = SerialOutcomes([first_order, other_order], are_alike=True)
    assert list(outcomes.generated.places) == [("t", "n")]
    assert outcomes.race_in(written(table("t", "n", ("c",), ("d",)))) is not None


def test_a_row_that_is_deleted_at_random_shows_a_generated_place() -> None:
    runs = [written(row(left), table("t", "n", ("a",), ("b",))) for left in "ab"]
    assert list(GeneratedValues([runs]).places) == [("t", "n")]


def test_a_result_can_be_generated() -> None:
    runs = [Outcome({0: result_of(path)}, {}, {}) for path in ("/a", "/b", "/c")]
    assert SerialOutcomes([runs[:2]], are_alike=True).race_in(runs[2]) is None


@pytest.mark.parametrize("other", [None, True])
def test_a_null_or_a_boolean_in_place_of_a_generated_value_is_not_comparable(other: object) -> None:
    with pytest.raises(NotComparable):
        SerialOutcomes([[written(row("a")), written(row(other))]], are_alike=True)


@pytest.mark.parametrize(
    ("concurrent", "words"),
    [
        (("third", 1), {}),
        (
            ("old", 1),
            {"t.stamp": "t.stamp is its old value when run concurrently, and a new value"},
        ),
        ((None, 1), {"t.stamp": "t.stamp is null when run concurrently, and a new value"}),
        (("third", 2), {"t.n": "t.n is 2 when run concurrently, and 1"}),
    ],
)
def test_a_generated_value_is_compared_as_changed_or_not(
    concurrent: tuple[Any, ...], words: dict[str, str]
) -> None:
    def changed(values: tuple[Any, ...]) -> Outcome:
        return written(table("t", "stamp n", values), table("t", "stamp n", ("old", 0)))

    assert (
        differences([changed(("first", 1)), changed(("second", 1))], changed(concurrent)) == words
    )


def test_a_constant_in_a_generated_column_is_compared_as_itself() -> None:
    def values(time: str, counter: str) -> Outcome:
        return written(table("t", "name value", ("time", time), ("counter", counter)))

    sequential = [values("first", "2"), values("second", "2")]
    assert differences(sequential, values("third", "2")) == {}
    assert list(differences(sequential, values("third", "1"))) == ["t.value"]


def test_what_reset_generates_is_compared_as_changed_or_not() -> None:
    def changed(old: str, new: str) -> Outcome:
        untouched = table("u", "token", (old,))
        before = table("t", "stamp n", (old, 0))
        return written(table("t", "stamp n", (new, 1)) | untouched, before | untouched)

    sequential = [changed("first", "first"), changed("second", "second")]
    assert list(GeneratedValues([sequential]).places).count(("u", "token")) == 1
    assert differences(sequential, changed("third", "third")) == {}
    assert list(differences(sequential, changed("third", "other"))) == ["t.stamp"]


def carts(ann: object, bob: object, owner: object, *, column: str, **options: bool) -> Outcome:
    users = table("user", "id name", (ann, "ann"), (bob, "bob"), **options)
    return written(users | table("cart", column, (owner,)), table("user", "id name", **options))


@pytest.mark.parametrize(
    ("column", "is_numbered", "moved"),
    [("owner>user", True, 0), ("owner>user", False, 1000), ("owner", False, 1000)],
)
def test_an_id_is_compared_by_its_row(column: str, is_numbered: bool, moved: int) -> None:
    def run(*ids: object) -> Outcome:
        return carts(*ids, column=column, is_numbered=is_numbered)

    sequential = [run(1, 2, 1), run(moved + 1, moved + 2, moved + 1)]
    assert differences(sequential, run(2, 1, 2)) == {}
    for owner, text in (1, "the id of a row"), (9, "a new value"), (None, "null"):
        other = "another" if owner == 1 else "the id of a row"
        words = {"cart.owner": f"cart.owner is {text} when run concurrently, and {other}"}
        assert differences(sequential, run(2, 1, owner)) == words


@pytest.mark.parametrize("moved", [0, 1000])
def test_an_old_id_is_compared_as_itself_unless_reset_generates_it(moved: int) -> None:
    def run(first: int, owner: int) -> Outcome:
        users = table("user", "id name", (first, "ann"), (first + 1, "bob"), is_numbered=True)
        return written(users | table("cart", "owner>user", (first + owner,)), users)

    sequential = [run(1, 0), run(1 + moved, 0)]
    assert differences(sequential, run(1 + 2 * moved, 0)) == {}
    words = (
        "the id of a row when run concurrently, and another"
        if moved
        else "2 when run concurrently, and 1"
    )
    assert differences(sequential, run(1 + 2 * moved, 1)) == {
        "cart.owner": f"cart.owner is {words}"
    }


@pytest.mark.parametrize(("depth", "is_seen"), [(1, True), (2, True), (3, False)])
def test_two_references_in_a_row_are_followed(depth: int, is_seen: bool) -> None:
    def run(last: int) -> Outcome:
        ends = [(1, "a"), (2, "b")]
        tables = table(f"t{depth}", "id name", *ends, is_numbered=True)
        for level in range(1, depth):
            tables |= table(f"t{level}", f"id next>t{level + 1}", (1, 1), (2, 2), is_numbered=True)
        return written(tables | table("t0", "next>t1", (last,)))

    assert bool(differences([run(1)] * 2, run(2))) is is_seen


def test_small_ids_that_differ_between_serial_runs_are_comparable() -> None:
    runs = [carts(n, n + 1, n, column="owner>user", is_numbered=True) for n in (1, 5)]
    assert differences(runs, runs[0]) == {}


def test_an_id_refers_to_its_table_and_not_to_one_whose_key_only_repeats_it() -> None:
    def run(ann: int, bob: int, owner: int) -> Outcome:
        profiles = {"profile": Table("profile", [Column("id", "user")], ((ann,), (bob,)), "id")}
        return written(carts(ann, bob, owner, column="owner").after | profiles | logs(ann))

    def logs(ann: int) -> Tables:
        return table("log", "about>cart", (1,)) | table("named", "id", (f"user {ann}",))

    sequential = [run(1, 2, 1), run(1001, 1002, 1001)]
    assert differences(sequential, run(2, 1, 2)) == {}
    assert list(differences(sequential, run(2, 1, 1))) == ["cart.owner"]


def test_an_id_that_reset_generates_is_compared_by_its_row_after_that_is_deleted() -> None:
    def run(first: int, owner: int) -> Outcome:
        users = table("user", "id name", (first, "ann"), (first + 1, "bob"), is_numbered=True)
        nobody = table("user", "id name", is_numbered=True)
        return written(nobody | table("cart", "owner>user", (first + owner,)), users)

    assert list(differences([run(1, 0), run(1001, 0)], run(2001, 1))) == ["cart.owner"]


def test_a_key_that_is_not_generated_is_compared_as_itself() -> None:
    def run(owner: str) -> Outcome:
        return carts("a", "b", owner, column="owner>user")

    words = "cart.owner is a text when run concurrently, and another"
    assert differences([run("a")] * 2, run("b")) == {"cart.owner": words}
