"""Actors: spawning, stopping, supervision, watching, timers, events and virtual actors."""

import asyncio
import io
from collections import deque
from contextlib import suppress
from functools import partial
from typing import Any, override

from benchmarks.neighbors.scenes import HOUR, Count, Inside, Puppet, Scene, Step, Table
from effactor import (
    ActorRef,
    AllForOneStrategy,
    OneForOneStrategy,
    VirtualActorRegistry,
    virtual,
)
from effactor.actors import ActorContext, RestForOneStrategy, SupervisorStrategy
from effactor.errors import ActorNotFound
from effactor.events import Delivered, Restarted, Stopped

table = Table()


class Supervisor(Puppet):
    def __init__(self, strategy: SupervisorStrategy) -> None:
        self._strategy = strategy

    @override
    def supervisor_strategy(self) -> SupervisorStrategy:
        return self._strategy


async def spawn_children(scene: Scene, parent: ActorRef[Any]) -> list[ActorRef[Any]]:
    async def spawn(context: ActorContext) -> list[ActorRef[Any]]:
        return [await context.spawn(Puppet) for _ in range(scene.size)]

    children: list[ActorRef[Any]] = await parent.ask(Inside(spawn))
    return children


async def parent_of_many(scene: Scene) -> ActorRef[Any]:
    parent = await scene.system.spawn(Puppet)
    await spawn_children(scene, parent)
    return parent


async def watch(watcher: ActorRef[Any], watched: ActorRef[Any]) -> None:
    await watcher.ask(Inside(lambda context: context.watch(watched)))


async def watcher_of_many(scene: Scene) -> ActorRef[Any]:
    watcher = await scene.system.spawn(Puppet)
    for watched in await scene.spawn_many():
        await watch(watcher, watched)
    return watcher


async def crash(ref: ActorRef[Any]) -> None:
    """Let a handler raise an exception, and wait until the actor has restarted."""
    with suppress(ZeroDivisionError):
        await ref.ask(Inside(lambda _: 1 / 0))
    await ref.ask(0)


def ignore(_event: object) -> None:
    pass


@table.row("`ask`", "actors")
async def ask_among_actors(scene: Scene) -> Step:
    refs = await scene.spawn_many()
    return lambda: refs[0].ask(0)


@table.row("`tell`", "actors", for_each=True)
async def tell_each_actor(scene: Scene) -> Step:
    refs = await scene.spawn_many()

    async def step() -> None:
        for ref in refs:
            await ref.tell(0)
        await refs[-1].ask_nowait(0)

    return step


@table.row("`spawn`, `stop`", "actors")
async def spawn_among_actors(scene: Scene) -> Step:
    await scene.spawn_many()

    async def step() -> None:
        ref = await scene.system.spawn(Puppet)
        await ref.stop()

    return step


@table.row("`get_actor`", "actors")
async def look_up_an_actor(scene: Scene) -> Step:
    refs = await scene.spawn_many()
    return lambda: scene.system.get_actor(refs[-1].path)


@table.row("`get_actor` of an unknown path", "actors")
async def look_up_an_unknown_path(scene: Scene) -> Step:
    await scene.spawn_many()

    async def step() -> None:
        with suppress(ActorNotFound):
            await scene.system.get_actor("/Puppet#0")

    return step


@table.row("`tell` to a stopped actor", "actors and dead letters")
async def tell_a_stopped_actor(scene: Scene) -> Step:
    refs = await scene.spawn_many()
    await refs[0].stop()
    for number in range(scene.size):
        await refs[0].tell(number)
    return lambda: refs[0].tell(0)


@table.row("`actors`, `waiting_messages`, `dump`", "actors", for_each=True)
async def list_the_actors(scene: Scene) -> Step:
    await scene.spawn_many()

    async def step() -> None:
        scene.system.actors()
        scene.system.waiting_messages()
        scene.system.dump(io.StringIO())

    return step


@table.row("`spawn`, `shutdown`", "actors", for_each=True)
async def shut_down(scene: Scene) -> Step:
    async def step() -> None:
        other = Scene(scene.size, None)
        for ref in await other.spawn_many():
            ref.tell_nowait(0)
        await other.system.shutdown()

    return step


@table.row("messages that are passed on during `shutdown`", "actors", for_each=True)
async def pass_on_during_a_shutdown(scene: Scene) -> Step:
    async def step() -> None:
        other = Scene(scene.size, None)
        refs = await other.spawn_many()

        async def pass_on(_context: ActorContext) -> None:
            for _ in range(5):
                await asyncio.sleep(0)
            if refs:
                refs.pop().tell_nowait(Inside(pass_on))

        refs.pop().tell_nowait(Inside(pass_on))
        await other.system.shutdown(timeout=None)

    return step


@table.row("`context.spawn`, `stop`", "children")
async def spawn_among_children(scene: Scene) -> Step:
    parent = await parent_of_many(scene)

    async def step() -> None:
        child = await parent.ask(Inside(lambda context: context.spawn(Puppet)))
        await child.stop()

    return step


@table.row("`context.ask` of a new child", "children")
async def ask_a_new_child(scene: Scene) -> Step:
    parent = await parent_of_many(scene)
    return lambda: parent.ask(Inside(lambda context: context.ask(Puppet, 0)))


@table.row("`context.children.get`", "children")
async def find_a_child(scene: Scene) -> Step:
    parent = await parent_of_many(scene)
    return lambda: parent.ask(Inside(lambda context: context.children.get("Puppet#1")))


@table.row("`context.traverse`", "children", for_each=True)
async def traverse_children(scene: Scene) -> Step:
    parent = await scene.system.spawn(Puppet)

    async def traverse(context: ActorContext) -> None:
        await context.traverse(range(scene.size), Puppet)

    return lambda: parent.ask(Inside(traverse))


@table.row("`stop` of a parent", "children", for_each=True)
async def stop_a_parent(scene: Scene) -> Step:
    async def step() -> None:
        parent = await parent_of_many(scene)
        await parent.stop("now")
        await parent.join()

    return step


@table.row("restart, one for one", "siblings and restarts")
async def restart_one(scene: Scene) -> Step:
    strategy = OneForOneStrategy(max_restarts=10**9)
    parent = await scene.system.spawn(partial(Supervisor, strategy))
    children = await spawn_children(scene, parent)
    for _ in range(scene.size):
        await crash(children[0])
    return lambda: crash(children[0])


@table.row("restart of the last, rest for one", "siblings")
async def restart_the_last(scene: Scene) -> Step:
    parent = await scene.system.spawn(partial(Supervisor, RestForOneStrategy()))
    children = await spawn_children(scene, parent)
    return lambda: crash(children[-1])


@table.row("restart, all for one", "siblings", for_each=True)
async def restart_all(scene: Scene) -> Step:
    parent = await scene.system.spawn(partial(Supervisor, AllForOneStrategy()))
    children = await spawn_children(scene, parent)

    async def step() -> None:
        await crash(children[0])
        await children[-1].ask_nowait(0)  # its turn comes after those of its siblings

    return step


@table.row("`watch`, `unwatch`", "watchers")
async def watch_among_watchers(scene: Scene) -> Step:
    watched = await scene.system.spawn(Puppet)
    watchers = await scene.spawn_many()
    for watcher in watchers:
        await watch(watcher, watched)

    async def step() -> None:
        await watchers[0].ask(Inside(lambda context: context.unwatch(watched)))
        await watch(watchers[0], watched)

    return step


@table.row("`watch`, `Terminated`", "watched actors")
async def watch_among_watched(scene: Scene) -> Step:
    watcher = await watcher_of_many(scene)

    async def step() -> None:
        watched = await scene.system.spawn(Puppet)
        await watch(watcher, watched)
        await watched.stop()
        await watched.join()

    return step


@table.row("`unwatch` of an actor that is not watched", "watched actors")
async def unwatch_a_stranger(scene: Scene) -> Step:
    watcher = await watcher_of_many(scene)
    stranger = await scene.system.spawn(Puppet)
    return lambda: watcher.ask(Inside(lambda context: context.unwatch(stranger)))


@table.row("`Terminated`", "watchers", for_each=True)
async def notify_watchers(scene: Scene) -> Step:
    watchers = await scene.spawn_many()

    async def step() -> None:
        watched = await scene.system.spawn(Puppet)
        for watcher in watchers:
            await watch(watcher, watched)
        await watched.stop()
        await watched.join()
        await watchers[-1].ask_nowait(0)

    return step


@table.row("`join`, cancelled", "joiners")
async def cancel_a_join(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet)
    joiners = deque(scene.start_task(ref.join()) for _ in range(scene.size))

    async def step() -> None:
        joiners.popleft().cancel()
        joiners.append(scene.start_task(ref.join()))
        await asyncio.sleep(0)

    return step


@table.row("`schedule_once`, `every`, `cancel`", "timers")
async def set_a_timer(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet)
    for _ in range(scene.size):
        await ref.ask(Inside(lambda context: context.every(HOUR, 0)))

    def set_and_cancel(context: ActorContext) -> None:
        context.schedule_once(HOUR, 0).cancel()
        context.every(HOUR, 0).cancel()

    return lambda: ref.ask(Inside(set_and_cancel))


@table.row("a timer fires", "timers")
async def fire_a_timer(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet)
    for _ in range(scene.size):
        await ref.ask(Inside(lambda context: context.schedule_once(HOUR, 0)))

    async def step() -> None:
        fired = asyncio.Event()
        message = Inside(lambda _: fired.set())
        await ref.ask(Inside(lambda context: context.schedule_once(0, message)))
        await fired.wait()

    return step


@table.row("`ask_stream`, `aclose`", "open streams of the asker")
async def open_a_stream(scene: Scene) -> Step:
    asker = await scene.system.spawn(Puppet)
    counter = await scene.system.spawn(Puppet, concurrency=2 * scene.size)
    streams = [counter.ask_stream(Count(), credits=1) for _ in range(scene.size)]

    async def open_all(_context: ActorContext) -> None:
        for stream in streams:
            await anext(stream)

    async def replace_the_newest(_context: ActorContext) -> None:
        await streams.pop().aclose()
        streams.append(counter.ask_stream(Count(), credits=1))
        await anext(streams[-1])

    await asker.ask(Inside(open_all))
    return lambda: asker.ask(Inside(replace_the_newest))


@table.row("an item of `ask_stream`", "tasks that read it")
async def share_a_stream(scene: Scene) -> Step:
    counter = await scene.system.spawn(Puppet)
    permits = asyncio.Semaphore(0)
    stream = counter.ask_stream(Count(permits.acquire))
    items: asyncio.Queue[int] = asyncio.Queue()

    async def read() -> None:
        async for item in stream:
            items.put_nowait(item)

    for _ in range(scene.size):
        scene.start(read())

    async def step() -> None:
        permits.release()
        await items.get()

    return step


@table.row("`events.subscribe`, `cancel`", "listeners")
async def listen_among_listeners(scene: Scene) -> Step:
    for _ in range(scene.size):
        scene.system.events.subscribe(ignore, Restarted)

    async def step() -> None:
        scene.system.events.subscribe(ignore, Restarted).cancel()

    return step


@table.row("`events.stream`, `close`", "actors")
async def listen_among_actors(scene: Scene) -> Step:
    await scene.spawn_many()
    return lambda: scene.system.events.stream(Delivered).aclose()


@table.row("an event", "listeners", for_each=True)
async def emit_an_event(scene: Scene) -> Step:
    for _ in range(scene.size):
        scene.system.events.subscribe(ignore, Stopped)

    async def step() -> None:
        ref = await scene.system.spawn(Puppet)
        await ref.stop()
        await ref.join()

    return step


@table.row("`ask` of a virtual actor", "virtual actors")
async def ask_a_virtual_actor(scene: Scene) -> Step:
    registry = VirtualActorRegistry(scene.system, idle_seconds=HOUR)
    for number in range(scene.size):
        await registry.ask(Puppet, str(number), 0)
    return lambda: scene.system.ask(virtual(Puppet, "0"), 0)


@table.row("activation, `deactivate`", "virtual actors")
async def activate_a_virtual_actor(scene: Scene) -> Step:
    registry = VirtualActorRegistry(scene.system, idle_seconds=HOUR)
    for number in range(scene.size):
        await registry.ask(Puppet, str(number), 0)

    async def step() -> None:
        await registry.ask(Puppet, "new", 0)
        await registry.deactivate(Puppet, "new")

    return step


@table.row("`ask` of a virtual actor that stops, cancelled", "waiting askers")
async def cancel_an_ask_for_the_next_activation(scene: Scene) -> Step:
    class SlowToStop(Puppet):
        @override
        async def on_stopped(self) -> None:
            await stopped.wait()

    async def let_it_stop_at_the_end() -> None:
        try:
            await asyncio.sleep(HOUR)
        finally:
            stopped.set()

    stopped = asyncio.Event()
    scene.start(let_it_stop_at_the_end())
    registry = VirtualActorRegistry(scene.system)
    await registry.ask(SlowToStop, "one", 0)
    scene.start(registry.deactivate(SlowToStop, "one"))
    await scene.settle()
    askers = deque(scene.start_task(registry.ask(SlowToStop, "one", 0)) for _ in range(scene.size))

    async def step() -> None:
        askers.popleft().cancel()
        askers.append(scene.start_task(registry.ask(SlowToStop, "one", 0)))
        await asyncio.sleep(0)

    return step
