"""The user-facing classes: the app, its agents, their streams, and timers.

* `app`: `App`, its decorators and their defaults; choosing the broker from the environment
* `system`: starting and stopping an app in this process, and which tasks get time to finish
* `agents`: `StreamAgent` with `ask`, `cast`, `map`, `test_context`; detects code that needs order
* `streams`: `StreamT` with `group_by`, `through`, `batch` and the like; refuses the steps of
  `Stream`
* `table_options`: checks the options of `App.Table`, and chooses the kind of table
* `owners`: finds the agent that owns a table, from `tables=` or from the agent's code
* `timers`: `app.timer` and `app.crontab`; leader election for `on_leader`
"""
