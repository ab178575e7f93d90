"""The choices of a run: how they are recorded, written as a token, and followed again.

* `conditions`: what may vary in a run, such as order, delivery, faults; the defaults of `max_delay`
  and `jitter`
* `script`: records all choices, extracts the deviations and faults, and replays them
* `ranking`: keeps the ranks that a chooser has given to the options that wait
* `token`: the text of a token, its version and checksum; refuses invalid tokens
* `servers`: checks the arguments `servers` and `reset`

Does not belong here: new schedules (they are in `strategies`); `replay` (that is in
`exploration.replay`); carrying out faults (that is in `faults`).
"""
