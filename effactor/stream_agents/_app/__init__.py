"""What a user writes: the app, its agents, their streams, and timers.

* `app`: `App`, its decorators and their defaults; the broker that the environment names
* `system`: the start and stop of an app in this process: who may finish, and for how long
* `agents`: `StreamAgent`: `ask`, `cast`, `map`, `test_context`; whether its code needs order
* `streams`: `StreamT`: `group_by`, `through`, `batch` and the like; refuses the steps of `Stream`
* `table_options`: checks the options of `App.Table`, and chooses the kind of table
* `owners`: finds the agent to which a table belongs, from `tables=` or from its code
* `timers`: `app.timer` and `app.crontab`; the election of the leader, for `on_leader`
"""
