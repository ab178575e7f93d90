"""Run a schedule once more, and look at the state of its actors after each step."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypeAlias

from typing_extensions import override

from effactor._quoting import class_of, quoted, repr_fields
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script_chooser import Retracing
from effactor_interpreters.simulation.choices.token import decode
from effactor_interpreters.simulation.events.events import short
from effactor_interpreters.simulation.sandbox.active_world import latest_world
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, repeat

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.simulation.choices.script import Script
    from effactor_interpreters.simulation.events.events import Event
    from effactor_interpreters.simulation.scenario.run import Run

Watched: TypeAlias = "tuple[Run[Any], Sequence[Mapping[str, str]]]"
"""A run; and for each of its records the state after that step, by name of the attribute."""

_WIDTH: Final = 60  # of a value, in characters


class _Looking(Retracing):
    """Follows a script, and looks at actors before each step."""

    sees_all = True

    def __init__(self, script: Script, paths: Iterable[str]) -> None:
        super().__init__(script, "strict")
        self.states: list[dict[str, str]] = []  # after each record
        self._paths = paths
        self._cells: dict[str, Cell] = {}

    @override
    def __call__(self, position: int, options: Sequence[Event]) -> int:
        world = latest_world()
        assert world is not None
        found = ((path, world.cell_at(path)) for path in self._paths)
        self._cells |= {path: cell for path, cell in found if cell is not None}
        self.look(len(world.records))
        return super().__call__(position, options) if len(options) > 1 else 0

    def look(self, records: int) -> None:
        """Note the state that the latest of so many records have led to."""
        state = dict(pair for path in self._cells for pair in _state(path, self._cells[path].actor))
        self.states += [state] * (records - len(self.states))


def _state(path: str, actor: Any) -> Iterator[tuple[str, str]]:
    """Name and quote the attributes of an actor, but for those that its repr keeps out."""
    name = short(path)
    fields = repr_fields(actor)
    if fields is None and class_of(actor).__repr__ is not object.__repr__:
        yield name, quoted(actor, _WIDTH)
        return
    own = getattr(actor, "__dict__", {})
    for attribute, value in own.items() if fields is None else fields:
        yield f"{name}.{attribute}", quoted(value, _WIDTH)


def watch(program: Any, token: str, paths: Iterable[str]) -> Watched:
    """Run a schedule again, and look at the state of actors."""
    recording = decode(token, None)
    chooser = _Looking(recording.script, paths)
    with guarded():
        run = repeat(
            program,
            recording.script,
            "strict",
            seed=recording.seed,
            time=recording.time,
            max_steps=MAX_STEPS,
            conditions=Conditions(recording.delivery, jitter=recording.jitter),
            chooser=chooser,
        )
    chooser.look(len(run.trace))
    return run, chooser.states
