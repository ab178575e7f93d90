"""All models of the benchmark. Their `depth` is only a lower bound."""

from typing import Final

from benchmarks.bugs.clusters import held_out, on_tcp, on_udp, with_actors

FOR_TUNING: Final = (*with_actors.BUGS, *on_tcp.BUGS, *on_udp.BUGS)
HELD_OUT: Final = held_out.BUGS
MODELS: Final = (*FOR_TUNING, *HELD_OUT)
