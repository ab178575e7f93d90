"""Count the orders until each bug is found.

For example: `python -m benchmarks.bugs.clusters tuning lone_leader`.
"""

from benchmarks.bugs.clusters.catalogue import FOR_TUNING, HELD_OUT, MODELS
from benchmarks.bugs.clusters.figures import TOPIC
from benchmarks.bugs.heartbeats.__main__ import main

if __name__ == "__main__":
    each_alone = {bug.name: (bug,) for bug in MODELS}
    main(TOPIC, {"tuning": FOR_TUNING, "held-out": HELD_OUT, **each_alone})
