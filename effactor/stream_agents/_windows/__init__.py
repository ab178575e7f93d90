"""Tables whose entries are removed over time: keys that expire, and windows that close.

* `kinds`: `tumbling` and `hopping`, with their options, the windows of an event, and which are open
* `table`: `WindowedTable` as users see it; an event without an open window is late
* `store`: keeps the windows of a partition, closes them, and calls `on_window_close`
* `event_time`: the watermark of a partition; refuses an event that is too far in the future
* `watermarks`: advances that watermark while a source is idle
* `expiry`: tables whose keys expire
* `dead_letters`: the dead letter for a window whose `on_window_close` has failed
* `resent`: handles that dead letter when an operator resends it
"""
