"""The repr of a program is the expression that builds it.

The generator draws source code, spelled as the manual spells it. So it has two oracles: the repr is
that very text, and it evaluates to an equal program.
"""

import inspect
import random
import re
from annotationlib import Format, get_annotations
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Literal

import pytest
from effort import SEED, scaled
from returns.result import Success

import effactor
from effactor import (
    Actor,
    ActorRef,
    Do,
    Effect,
    Program,
    actors,
    coordination,
    free_ask,
    free_call,
    free_spawn,
    gather,
    perform,
    program,
    programs,
    pure,
    schedules,
    streams,
    topics,
    zip_,
)
from effactor._internal.canonical import canonical
from effactor._internal.quoting import SharedObjects, outlined, quote_by_name, quoted, text_of
from effactor.actors import Middleware
from effactor_interpreters.fibers.fiber import describe_operation, describe_without_text


@dataclass(frozen=True)
class Price(Effect[int]):
    product: str


@dataclass(frozen=True)
class Pay(Effect[None]):
    cents: int


@dataclass(frozen=True)
class LogIn:
    user: str
    password: str = field(repr=False)


@dataclass(frozen=True)
class Job:
    work: object


@dataclass(frozen=True)
class Audit(Middleware):
    pass


class Till(Actor[Any]):
    def on_receive(self, message: object) -> None: ...


def charge(*_args: object, **_kwargs: object) -> Any: ...


@program
def buy(product: object, count: int = 1) -> Do[object]:
    return (yield from pure((product, count)))


NAMES: dict[str, Any] = {
    name: getattr(module, name)
    for module in (streams, topics, coordination, schedules, actors, programs, effactor)
    for name in module.__all__
} | {each.__name__: each for each in (Price, Pay, Job, Audit, Till, charge, buy)}
NAMES["Literal"] = Literal

# Each `<x>` stands for an expression that is drawn from `GRAMMAR[x]`, and each line is one choice.
GRAMMAR_TEXT = {
    "ref": "ActorRef.at('/shop') \n ActorRef.at('/shop/till')",
    "n": "2 \n 7",
    "s": "3 \n 0.25",
    "f": "charge \n buy \n str",
    "plain": "charge \n str",
    "error": "KeyError \n OSError",
    "type": "int \n Job \n list[Job] \n Job | None \n Literal['yes', 'no'] \n dict[str, int]",
    "topic": """
        topic('orders', object)
        topic('orders', object, partitions=<n>)
        topic('orders', object, key=str, compact=True)
    """,
    "subscription": "<topic> \n Subscription(<topic>, group='billing', max_attempts=<n>)",
    "schedule": "<n> \n spaced(<s>) \n exponential(1, cap=9) & recurs(<n>)",
    "value": """
        None
        <n>
        "it's"
        b'x'
        <ref>
        <f>
        (<value>,)
        [<value>, <value>]
        {'key': <value>}
        Job(work=<leaf>)
        <leaf>
    """,
    "leaf": """
        pure(<value>)
        fail(<value>)
        never()
        buy(<value>)
        buy(<value>, count=1)
        free_call(<plain>)
        free_call(charge, <value>, timeout=None)
        free_call(charge, **{'a-b': <value>})
        free_thread(charge, <value>, key=<value>)
        free_sleep(<s>)
        free_now()
        free_random()
        free_uuid()
        free_log('info', 'text', user=<value>)
        free_cron('0 9 * * *')
        free_cron('0 9 * * *', timezone='Europe/Berlin')
        free_patched('tax')
        free_progress(<value>)
        free_run_child(buy(<value>))
        free_run_child(buy(<value>), id='a')
        free_start(buy(<value>), id='a')
        free_wait_for_signal('paid')
        free_wait_for_signal('paid', <type>)
        perform(Price(product='tea'))
        service(Job)
        free_ask(<ref>, <value>)
        free_ask(<ref>, <value>, timeout=float('inf'))
        free_ask(Till, <value>, timeout=<s>)
        free_ask(<ref>, <value>, options=SendOptions(priority=<n>))
        free_ask_stream(<ref>, <value>)
        free_ask_stream(<ref>, <value>, timeout=<s>, credits=<n>)
        free_tell(<ref>, <value>)
        free_tell(<ref>, <value>, options=SendOptions(id='a', headers={'b': 1}))
        free_stop(<ref>)
        free_stop(<ref>, mode='now')
        free_join(<ref>)
        free_watch(<ref>)
        free_unwatch(<ref>)
        free_lookup('/shop')
        free_self()
        free_inbox(<type>)
        free_spawn(Till)
        free_spawn(Till, 'till', dispatcher='thread', concurrency=<n>)
        free_spawn(Till, middlewares=[Audit()], dispatcher=None, reentrant=True)
        stash()
        unstash_all()
        become(charge)
        unbecome()
        schedule_once(<s>, <value>, <ref>)
        schedule_once(<s>, <value>, <ref>, name='late')
        cancel_timer('late')
        free_publish(<topic>, <n>)
        free_publish(<topic>, <n>, key='a')
        free_subscribe(<subscription>)
        free_unsubscribe(<subscription>, <ref>)
    """,
    "source": """
        stream_of([<value>])
        stream_of(range(0, 3), ahead=<n>)
        received(<subscription>)
        replies(<ref>, <value>, credits=<n>)
    """,
    "stream": """
        <source>
        (<stream> & <source>)
        <stream>.map(<plain>)
        <stream>.filter(<plain>)
        <stream>.scan(charge, <value>)
        <stream>.take(<n>)
        <stream>.take_while(<plain>)
        <stream>.batch(<n>)
        <stream>.batch(<n>, within=<s>)
        <stream>.flat_map(charge, concurrency=<n>)
        <stream>.traverse(<f>)
        <stream>.traverse(<f>, concurrency=<n>, ordered=False)
        <stream>.throttle(<n>, <s>)
        <stream>.merge(<source>, <source>)
        <stream>.zip(<source>)
        <stream>.timeout(<s>)
        <stream>.timeout(idle=<s>)
        <stream>.refine(<error>)
        <stream>.recover_with(charge)
        <stream>.ensure(<leaf>)
        (<source> & <source>).join(charge, within=2.0, how='left')
    """,
    "p": """
        <leaf>
        <p>.map(<plain>)
        <p>.bind(<f>)
        <p>.bind_result(<f>)
        <p>.then(<p>)
        <p>.tap(<f>)
        <p>.apply(<p>)
        <p>.map_error(<plain>)
        <p>.recover_with(<f>)
        <p>.or_else(<p>)
        <p>.swap()
        <p>.attempt()
        <p>.exit()
        <p>.refine(<error>, ValueError)
        <p>.or_defect()
        <p>.ensure(<p>)
        <p>.on_error(<p>)
        <p>.on_interrupt(<p>)
        <p>.uninterruptible()
        <p>.timeout(<s>)
        <p>.fork()
        <p>.retry(<schedule>)
        <p>.retry(<schedule>, on=<error>)
        <p>.retry(<schedule>, on=(<error>, ValueError))
        <p>.repeat(<schedule>)
        <p>.delayed(<s>)
        <p>.named('order')
        zip_(<p>, <p>)
        race(<p>, <p>)
        first_success(<p>, <p>)
        at_least(1, <p>, <p>)
        gather([])
        gather([<p>, <p>], concurrency=<n>)
        gather([<p>], mode='collect')
        traverse([<value>], <f>)
        traverse([<value>, <value>], <f>, concurrency=<n>, mode='collect')
        bracket(<p>, <f>, <f>)
        acquire_release(<p>, <f>)
        scoped(<p>)
        every(<s>, <p>)
        catch(<error>, str)(<f>)(<p>)
        handle(Price)(<f>)(<p>)
        handle(on(Price)(<f>), on(Ask)(<f>))(<p>)
        handle(on(Pay)(<f>), provide(<n>), provide(str, 'a'))(<p>)
        handle(provide(<n>), provide('a'))(<p>)
        provide(int, <n>)(<p>)
        Limit('mail', <n>).with_permit(<p>)
        <stream>.to_list()
        <stream>.fold(charge, <value>)
        <stream>.for_each(<f>)
        <stream>.to(<ref>)
    """,
}
GRAMMAR = {
    name: [line.strip() for line in text.strip().splitlines()]
    for name, text in GRAMMAR_TEXT.items()
}

OTHER_SPELLINGS = {
    "pure(1).flatMap(buy)": "pure(1).bind(buy)",
    "pure(1).lash(buy)": "pure(1).recover_with(buy)",
    "pure(1).alt(str)": "pure(1).map_error(str)",
    "pure(1).retry(recurs(2))": "pure(1).retry(2)",
    "pure(1).pipe(scoped)": "scoped(pure(1))",
    "Program.from_value(1)": "pure(1)",
    "Program.from_failure(1)": "fail(1)",
    "Program.from_result(Success(1))": "pure(1)",
    "gather((), None, mode='fail_fast')": "gather([])",
    "ActorRef.at('/a').free_stop('graceful')": "free_stop(ActorRef.at('/a'))",
    "handle(on(Price)(str))(never())": "handle(Price)(str)(never())",
}

# These hold a lambda, a bound method, or another object that equals only itself.
WITHOUT_EQUAL_COPY = [
    "pure(1).map(<lambda>)",
    "pure(1).bind(ActorRef.at('/shop').free_tell)",
    "free_publish_gather(topic('orders', int), 1, timeout=2)",
    "Queue(name='jobs').put(1).then(Queue().get()).then(Queue().done()).then(Queue().join())",
    "zip_(Queue(order='priority').put(1, priority=2), Queue().size(), Queue().process(buy))",
    "zip_(Deferred().get(), Deferred().succeed(1), Deferred().fail(1), Deferred().is_done())",
    "Semaphore(2).with_permit(Semaphore(3).with_permits(2)(Semaphore(4).available()))",
    "(stream_of([]) & stream_of([])).join(('a', 'b'), within=1.0, time='at', late=2.0).to_list()",
]


def build(source: str) -> Any:
    return eval(source.replace("<lambda>", "lambda x: x"), NAMES | {"Success": Success})  # noqa: S307


def expand(text: str, draw: random.Random, depth: int) -> str:
    def choose(hole: re.Match[str]) -> str:
        choices = GRAMMAR[hole[1]]
        return expand(draw.choice(choices) if depth > 0 else choices[0], draw, depth - 1)

    return re.sub(r"<(\w+)>", choose, text)


def check_spelling(source: str) -> None:
    value = build(source)
    assert build(repr(value)) == value
    assert repr(value) == source


def test_each_builder_prints_as_it_was_written() -> None:
    draw = random.Random(0)
    for name, context in {"leaf": "{}", "p": "{}", "stream": "{}.to_list()"}.items():
        for choice in GRAMMAR[name]:
            check_spelling(context.format(expand(choice, draw, depth=1)))


@pytest.mark.search
def test_a_random_program_prints_as_it_was_written() -> None:
    draw = random.Random(SEED)
    for _ in range(scaled(1_000)):
        check_spelling(expand("<p>", draw, depth=5))


def test_the_generator_has_each_public_builder_and_method() -> None:
    builders = {
        name
        for name, value in NAMES.items()
        if inspect.isfunction(value) and re.search(r"-> '?(Program|Stream)\[", _result_of(value))
    }
    methods = {name for cls in (Program, streams.Stream) for name in vars(cls) if name[0] != "_"}
    sources = [*GRAMMAR_TEXT.values(), *OTHER_SPELLINGS, *WITHOUT_EQUAL_COPY]
    used = set(re.findall(r"(\w+)\(", " ".join(sources)))
    assert "free_sleep" in builders
    # `do` always raises, and the conversions build a `pure` or a `fail`.
    assert (builders | methods) - used == {"do", "from_io_result", "from_maybe"}


def _result_of(function: Any) -> str:
    return f"-> {get_annotations(function, format=Format.STRING).get('return')}"


def test_of_two_spellings_the_one_of_the_manual_is_printed() -> None:
    assert {source: repr(build(source)) for source in OTHER_SPELLINGS} == OTHER_SPELLINGS


def test_a_program_without_an_equal_copy_prints_as_it_was_written_too() -> None:
    assert [repr(build(source)) for source in WITHOUT_EQUAL_COPY] == WITHOUT_EQUAL_COPY


def test_a_program_of_ordinary_size_is_printed_whole() -> None:
    check_spelling("pure(0)" + ".map(str)" * 200)
    check_spelling("free_wait_for_signal('go', tuple[int, ...])")
    check_spelling("scoped(" * 30 + "never()" + ")" * 30)
    check_spelling(f"traverse({list(range(300))}, buy)")
    check_spelling(f"pure('{'x' * 1_000}')")


def test_a_message_of_ordinary_size_is_printed_whole() -> None:
    check_spelling(f"pure(Job(work={list(range(50))}))")
    check_spelling("pure(Job(work={'order': {'items': [{'tags': [('a', 1)]}]}}))")
    check_spelling("pure(Job(work=charge))")
    for ids in set(range(50)), frozenset(range(50)):
        assert build(repr(pure(Job(ids)))) == pure(Job(ids))


def test_a_very_large_program_is_shortened() -> None:
    chain: Program[Any] = pure(0)
    doubled: Program[Any] = pure(0)
    in_values: Program[Any] = pure(0)
    for _ in range(2_000):
        chain = chain.map(str)
        doubled = zip_(doubled, doubled)
        in_values = pure(Job([in_values, in_values]))
    cycle: list[object] = []
    cycle.append(cycle)
    for value in chain, doubled, in_values, pure(cycle), pure("x" * 100_000):
        assert "..." in repr(value)
        assert len(repr(value)) < 1_500
    wide = pure(0).then(gather([pure(1)] * 10_000))
    assert repr(wide) == f"pure(0).then(gather([{'pure(1), ' * 10}...]))"


def test_secrets_stay_hidden() -> None:
    @dataclass
    class Factory:
        key: str

        def __call__(self) -> Till:
            return Till()

    settings = {"key": "hunter2"}
    value = zip_(
        free_ask(ActorRef[Any].at("/a"), [LogIn("ann", "hunter2")]),
        free_call(partial(charge, "hunter2"), "postgres://ann:hunter2@db/shop"),
        free_call(charge, {"Authorization": "hunter2"}, settings),
        free_spawn(Factory("hunter2")),
        actors.OpenInbox[Any](str).new_inbox("hunter2").receive(),
    )
    with quote_by_name(SharedObjects({"settings": settings})):
        text = repr(value)
    assert "hunter2" not in text
    assert text.endswith("free_spawn(Factory(...)), <inbox of str>.receive())")


def test_texts_that_are_stored_or_hashed_are_those_of_earlier_releases() -> None:
    inner = pure("tea").timeout(3)
    fields = "TimedOut(seconds=3, source=Pure(value='tea'))"
    assert describe_operation(perform(Price("tea"))) == "Perform(effect=Price(product='tea'))"
    assert describe_operation(free_call(charge, inner)) == f"call charge({fields})"
    assert quoted(Success(inner)) == f"<Success: {fields}>"
    assert text_of(ValueError(inner)) == fields
    assert canonical(programs.Succeeded(inner)).startswith("Succeeded(value=TimedOut(seconds=3, ")


def test_live_output_has_no_text_of_an_argument() -> None:
    assert describe_without_text(perform(Price("tea"))) == "Perform(effect=Price(product=<str>))"
    assert "tea" not in outlined(buy("tea").or_else(pure(["tea"])))
