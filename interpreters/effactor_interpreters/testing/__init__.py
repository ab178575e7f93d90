"""Run a user's tests in the simulator: the pytest plugin, and `worlds()` for Hypothesis.

The plugin's modules, from the highest level to the lowest:

* `plugin`: the entry point; registers the options, the marks, and the next three modules
* `hooks`: runs tests in the simulator, reports the findings, and saves tokens
* `old_pytest`: replaces `hooks` on a pytest that is too old, and refuses what needs a newer one
* `sim_fixture`: the fixture `sim`; decides which tests are explored
* `explore_marker`: sets up a test's shared fixtures, locks the servers, and runs the search
* `scenario_runs`: replays a test's saved tokens, searches, and writes the report and the HTML page
* `scenarios`: turns a pytest or unittest test into a scenario; recreates fixtures for each schedule
* `pytest_internals`: checks that pytest has the private names that the plugin uses
* `shared_loops`: detects that a test uses the real event loop of a shared fixture
* `time_limit`: enforces pytest-timeout's limit during a search, and gives the search a part of it
* `stash_keys`: the keys under which these modules share data about a test
* `options`: search settings from the command line, the mark and the configuration file; the default
  of `schedules`
* `server_options`: a test's real servers and their `reset`; hides passwords in the test's report
* `regressions`: the files in which the replay tokens of failures are saved
* `selection`: whether the session runs the whole suite
* `terminal`: writes to pytest's terminal while a test's output is captured
* `session_summary`: the progress line; findings and `sometimes` counts for the final summary

Also here:

* `hypothesis_worlds`: `worlds()`, with which Hypothesis draws schedules
* `laws`: `check_laws`, which checks programs against the laws of the `returns` library
* `addresses`: links to the documentation, for reports
* `crash_sweep`: crashes a durable run at each possible point
* `races`: `explore_races` and `pytest --races`

Does not belong here: `explore` and `replay` (they are in `simulation.exploration`); effactor's own
tests (in the folder tests/).
"""
