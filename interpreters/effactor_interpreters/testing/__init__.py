"""Run a user's tests in the simulator: the plugin for pytest, and worlds for Hypothesis.

The modules of the plugin, from the top:

* `plugin`: the hooks and the fixtures; which tests are explored
* `explore_marker`: the stages of one test: shared fixtures, servers, the search
* `scenario_runs`: the search of one test: kept tokens first; its report and its HTML page
* `scenarios`: a test as a scenario; which fixtures are made anew for each schedule; unittest
* `pytest_internals`: the check of the private names of pytest that this needs
* `shared_loops`: whether a test uses the real event loop of a shared fixture
* `time_limit`: the limit of pytest-timeout during a search, and the budget that follows from it
* `options`: the settings of a search from command line, mark and file; the default of `schedules`
* `server_options`: the real servers of a test and their `reset`; hides passwords in its report
* `regressions`: the files that keep the tokens of failures
* `session_summary`: the progress line; findings and the hits of `sometimes`, for the summary

Also here:

* `hypothesis_worlds`: `worlds()`, with which Hypothesis draws schedules
* `laws`: `check_laws`, the laws of `returns` for programs
* `crash_sweep`: crashes a durable run at each of its points
* `races`: `explore_races` and `pytest --races`

Does not belong here: `explore` and `replay` (they are in `simulation.exploration`); the tests of
effactor itself (in the folder tests/).
"""
