"""`PausedCollector`: keeps the automatic garbage collection off during a run.

A collection begins at any allocation, also in the middle of the simulator's own code, and at
another one in each run. It closes dropped sockets, and calls the `__del__` of objects that earlier
runs have left. If such a method sleeps or joins a thread, events happen while the simulator is
choosing one, or while it hands control to a thread.

`gc.disable` is not enough, because some libraries call `gc.enable` after their own `gc.disable`
without asking whether the collector was on. One is serpent, the serializer of Pyro5:
https://github.com/irmen/Serpent/blob/master/serpent.py
So we also set the threshold to zero, which has the same effect:
https://docs.python.org/3/library/gc.html#gc.set_threshold
"""

import gc


class PausedCollector:
    """Turns the automatic collection off until `resume` restores the earlier settings."""

    def __init__(self) -> None:
        self._was_enabled = gc.isenabled()
        self._thresholds = gc.get_threshold()
        gc.disable()
        gc.set_threshold(0)

    def resume(self) -> None:
        gc.set_threshold(*self._thresholds)
        if self._was_enabled:
            gc.enable()
        else:
            gc.disable()
