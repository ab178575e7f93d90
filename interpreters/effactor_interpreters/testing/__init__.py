"""Run a user's tests in the simulator: the plugin for pytest, and worlds for Hypothesis.

Belongs here: the fixture `sim` and its options, the files of tokens that failed, `worlds()`,
`check_laws`.
Does not belong here: `explore` and `replay` (they are in `simulation.exploration`); the tests of
effactor itself (in the folder `tests`).
"""
