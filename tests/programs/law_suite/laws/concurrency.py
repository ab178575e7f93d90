"""Laws of programs that run at once: branches, races, timeouts, forks, queues."""

from collections.abc import Callable
from typing import Any

from programs.law_suite.blocks import binding, in_turn
from programs.law_suite.effects import Add, Broken, Ledger, Take, elsewhere
from programs.law_suite.functions import AnyProgram, Raises, after_cleanup_died
from programs.law_suite.law import Same, law
from programs.law_suite.waiting import HOUR, later, stuck

from effactor import (
    Interrupted,
    at_least,
    fail,
    free_sleep,
    gather,
    perform,
    pure,
    race,
    scoped,
    traverse,
    zip_,
)
from effactor.coordination import Deferred, Queue
from effactor.errors import Timeout
from effactor.programs import Quorum, first_success, never

type Step = Callable[[Any], AnyProgram]


def apart(programs: list[AnyProgram]) -> list[AnyProgram]:
    """Let programs act on accounts of their own."""
    return [elsewhere(number, program) for number, program in enumerate(programs)]


def plain(failure: Any) -> Any:
    """Forget which program was timed out: it may be written in another way."""
    return Timeout if isinstance(failure, Timeout) else failure


# ------------------------------------------------------------ several at once


@law("concurrency", "zip_(p, pure(b)) ~ p.map(lambda x: (x, b)), and the other way round")
def zip_with_pure_returns_a_pair(same: Same, p: AnyProgram, b: Any) -> None:
    same(zip_(p, pure(b)), p.map(lambda x: (x, b)))
    same(zip_(pure(b), p), p.map(lambda x: (b, x)))


@law("concurrency", "gather([p]) ~ p.map(lambda x: [x]), and zip_(p) ~ p.map(lambda x: (x,))")
def gather_of_one_program_equals_the_program(same: Same, p: AnyProgram) -> None:
    same(gather([p]), p.map(lambda x: [x]))
    same(zip_(p), p.map(lambda x: (x,)))


@law("concurrency", 'gather([p], mode="collect") ~ p.exit().map(lambda x: [x])')
def gather_in_collect_mode_returns_exits(same: Same, p: AnyProgram) -> None:
    same(gather([p], mode="collect"), p.exit().map(lambda x: [x]))


@law("concurrency", "traverse(ns, pure) ~ pure(ns)")
def traverse_with_pure_returns_the_items(same: Same, ns: list[Any]) -> None:
    same(traverse(ns, pure), pure(ns))


@law("concurrency", "traverse([a, b], k, concurrency=1) ~ k(a), then k(b)")
def traverse_with_concurrency_1_is_sequential(same: Same, k: Step, a: Any, b: Any) -> None:
    def waiting(item: Any) -> AnyProgram:
        return later(pure(item).bind(k))

    same(traverse([a, b], waiting, concurrency=1), in_turn(parts=(waiting(a), waiting(b))))


@law("concurrency", "gather(us, concurrency=n) ~ gather(us), if they do not interact")
def a_concurrency_limit_does_not_change_the_results(
    same: Same, us: list[AnyProgram], n: int
) -> None:
    limited = gather(apart(us), mode="collect", concurrency=n + 1)
    same(limited, gather(apart(us), mode="collect"))


@law("concurrency", "gather(ps, concurrency=n): never more than n have begun and not ended")
def gather_never_runs_more_programs_than_its_limit(same: Same, n: int, m: int) -> None:
    one = perform(Add(1)).then(later(perform(Take(1)), turns=2))
    ledger = Ledger()
    same.run(ledger.handling(gather([one] * (n + m + 1), concurrency=n + 1)))
    running = 0
    most = 0
    for effect in ledger.entries:
        running += 1 if isinstance(effect, Add) else -1
        most = max(most, running)
    assert most <= n + 1, f"{most} ran at once, and the limit was {n + 1}"


@law("concurrency", "gather of pure(0), pure(1) ..., each after some turns ~ pure([0, 1 ...])")
def gather_returns_results_in_the_order_of_the_programs(same: Same, ns: list[int]) -> None:
    branches = [later(pure(index), turns) for index, turns in enumerate(ns)]
    same(gather(branches), pure(list(range(len(ns)))))


@law("concurrency", "gather([u, v]) ~ gather([v, u]).map(reversed), if they do not interact")
def the_order_of_independent_programs_in_gather_does_not_matter(
    same: Same, u: AnyProgram, v: AnyProgram
) -> None:
    first, second = apart([u, v])
    same(
        gather([first, second], mode="collect"),
        gather([second, first], mode="collect").map(lambda both: both[::-1]),
    )


@law("concurrency", "gather([s, then never(), finally q; fail(e)]) ~ s, q, fail(e)")
def gather_interrupts_the_other_programs_before_it_fails(
    same: Same, s: AnyProgram, q: AnyProgram, e: Any
) -> None:
    same(gather([stuck(s, q), later(fail(e))]), s.exit().then(q.exit()).then(fail(e)))
    same(zip_(stuck(s, q), fail(e)), s.exit().then(q.exit()).then(fail(e)))


# ------------------------------------------------------------ races


@law("concurrency", "race(p, never()) ~ p ~ race(never(), p)")
def a_race_with_a_program_that_never_ends_equals_the_other_program(
    same: Same, p: AnyProgram
) -> None:
    same(race(p, never()), p)
    same(race(never(), p), p)
    same(race(p), p)


@law("concurrency", "race(pure(a), p) ~ pure(a), and race(fail(e), p) ~ fail(e)")
def race_does_not_start_programs_after_the_first_result(
    same: Same, a: Any, e: Any, p: AnyProgram
) -> None:
    same(race(pure(a), p), pure(a))
    same(race(fail(e), p), fail(e))


@law("concurrency", "race(s, then never(), finally q; p) ~ s, p.exit(), q, then as p ended")
def race_runs_the_finalizers_of_interrupted_programs_before_it_returns(
    same: Same, s: AnyProgram, q: AnyProgram, p: AnyProgram
) -> None:
    after = perform(Add(1, "after the race"))
    same(
        race(stuck(s, later(q)), p).ensure(after),
        s.exit().then(p.ensure(q.exit())).ensure(after),
    )


@law("concurrency", "race(never().ensure(dying), pure(a)) ~ dying, as a CleanupFailed")
def race_raises_the_defect_of_an_interrupted_program(same: Same, a: Any) -> None:
    dying = pure(a).map(Raises("dying"))
    expected = after_cleanup_died(Interrupted(), Broken("dying", a))
    same(race(never().ensure(dying), pure(a)), expected)


@law("concurrency", "race(race(never().ensure(p), never()), pure(a)) ~ p, then pure(a)")
def an_interrupt_also_interrupts_nested_races(same: Same, p: AnyProgram, a: Any) -> None:
    inner = gather([never().ensure(p.exit()), never()])
    # A turn later, so that the inner branches have started.
    same(race(inner, later(pure(a), turns=3)), p.exit().then(pure(a)))


@law("concurrency", "first_success(fail(e), pure(a), p) ~ pure(a)")
def first_success_ignores_earlier_failures(same: Same, a: Any, e: Any, p: AnyProgram) -> None:
    same(first_success(fail(e), pure(a), p), pure(a))


@law("concurrency", "at_least(2, pure(a), fail(e), pure(b), p) ~ pure(Quorum((a, b), (e,)))")
def at_least_returns_successes_and_failures(
    same: Same, a: Any, b: Any, e: Any, p: AnyProgram
) -> None:
    answered = at_least(2, pure(a), fail(e), pure(b), p)
    same(answered, pure(Quorum(succeeded=(a, b), failed=(e,))))


# ------------------------------------------------------------ timeouts


@law("concurrency", "p.timeout(an hour) ~ p")
def a_timeout_that_does_not_expire_changes_nothing(same: Same, p: AnyProgram) -> None:
    same(p.timeout(HOUR), p)


@law("concurrency", "s.timeout(0) ~ s")
def a_program_that_never_waits_does_not_time_out(same: Same, s: AnyProgram) -> None:
    same(s.timeout(0), s)


@law("concurrency", "(s, then never(), finally q).timeout(0) ~ s, q, fail(Timeout)")
def a_timeout_interrupts_the_program_and_then_fails(
    same: Same, s: AnyProgram, q: AnyProgram
) -> None:
    same(stuck(s, q).timeout(0).alt(plain), s.exit().then(q.exit()).then(fail(Timeout)))


@law("concurrency", "race(never().timeout(2), sleep 1, then s) ~ s", needs_time=True)
def a_timeout_does_not_expire_early(same: Same, s: AnyProgram, n: int) -> None:
    timed = never().timeout(n + 1).alt(plain)
    same(race(timed, free_sleep(n).then(s)), s)
    same(race(timed, free_sleep(n + 2).then(s)), fail(Timeout))


# ------------------------------------------------------------ forks


@law("concurrency", "p.fork().bind(join) ~ p, and p.fork().bind(wait) ~ p.exit()")
def fork_and_join_equals_the_program(same: Same, p: AnyProgram) -> None:
    same(p.fork().bind(lambda fiber: fiber.join()), p)
    same(p.fork().bind(lambda fiber: fiber.wait()), p.exit())


@law("concurrency", "(s, then never(), finally q).fork().bind(interrupt) ~ s, q, pure(Interrupted)")
def interrupt_waits_for_the_finalizers_of_the_fork(
    same: Same, s: AnyProgram, q: AnyProgram
) -> None:
    begun: Deferred[None] = Deferred()
    forked = stuck(s.exit().then(begun.succeed(None)), q).fork()
    interrupted = forked.bind(lambda fiber: begun.get().then(fiber.interrupt()))
    same(interrupted, s.exit().then(q.exit()).then(pure(Interrupted())))


@law("concurrency", "scoped((s, then never(), finally q).fork().then(p)) ~ s, p.exit(), q")
def a_scope_interrupts_its_forks_at_its_end_and_waits_for_them(
    same: Same, s: AnyProgram, q: AnyProgram, p: AnyProgram
) -> None:
    begun: Deferred[None] = Deferred()
    forked = stuck(s.exit().then(begun.succeed(None)), later(q)).fork()
    after = perform(Add(1, "after the scope"))
    same(
        scoped(forked.then(begun.get()).then(p)).ensure(after),
        s.exit().then(p.ensure(q.exit())).ensure(after),
    )


@law("concurrency", "scoped(dying.fork().then(p)) ~ p.exit(), then dying")
def a_scope_raises_the_defects_of_its_forks(same: Same, p: AnyProgram, a: Any) -> None:
    ended: Deferred[None] = Deferred()
    dying = pure(a).map(Raises("dying"))
    forked = dying.ensure(ended.succeed(None)).fork()
    same(scoped(forked.then(ended.get()).then(p.exit())), p.exit().then(dying))


# ------------------------------------------------------------ what is given and not taken


@law("concurrency", "race(queue.get(), queue.put(a)), then queue.get() ~ pure(a)")
def an_interrupted_get_does_not_lose_the_item_of_the_queue(same: Same, a: Any) -> None:
    queue: Queue[Any] = Queue()
    same(race(queue.get(), queue.put(a)).then(queue.get()), pure(a))


@law("concurrency", "queue.put(a), queue.put(b), queue.get(), queue.get() ~ pure(a), pure(b)")
def a_queue_returns_items_in_order(same: Same, a: Any, b: Any) -> None:
    queue: Queue[Any] = Queue()
    taking = in_turn(parts=(queue.get(), queue.get()))
    same(queue.put(a).then(queue.put(b)).then(taking), pure([a, b]))


@law("concurrency", "a deferred's get() in one branch ~ what another branch gave it")
def a_deferred_returns_the_value_that_was_set(same: Same, a: Any, k: Step) -> None:
    deferred: Deferred[Any] = Deferred()
    waiting = binding(deferred.get(), k)
    both = gather([waiting, later(deferred.succeed(a))], mode="collect")
    same(both.map(lambda exits: exits[0]), pure(a).bind(k).exit())
