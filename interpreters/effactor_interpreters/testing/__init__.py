"""Run a user's tests in the simulator: the plugin for pytest, and worlds for Hypothesis.

The modules of the plugin, from the top:

* `plugin`: the hooks and the fixtures; which tests are explored
* `explore_marker`: the stages of one test: shared fixtures, servers, the search
* `scenario_runs`: the search of one test, and the report of its failure
* `scenarios`: a test with its fixtures as a scenario
* `pytest_internals`: the check of the private names of pytest that this needs
* `shared_loops`: whether a test uses the real event loop of a shared fixture
* `time_limit`: the limit of pytest-timeout during a search
* `options`, `server_options`: the settings of a search; its real servers
* `regressions`, `session_summary`: the files of tokens that failed; the end of a session

Also here: `worlds()`, `check_laws`, `crash_sweep`; and `races`, with `explore_races` and
`pytest --races`.
Does not belong here: `explore` and `replay` (they are in `simulation.exploration`); the tests of
effactor itself (in the folder tests/).
"""
