"""The durable join, which keeps its events as a table does.

* `join`: sends both sides through one repartition topic, and hands out pairs; refuses wrong joins
* `store`: finds partners; which event is late, and when an entry ends or is paired with None

The join of two streams in memory is in `effactor/streams/_join.py`.
"""
