"""One simulated run: `simulate`, the `Simulation` that a scenario uses, and its properties.

* `run`: `simulate`, `SimulatedRun`, and the default of `max_steps`; fails a run that drops a
  program
* `simulation`: the methods of `sim`, such as `spawn`, `settle`, `advance`, `answer` and `crash`
* `oracles`: the checks of `sim`, namely `always`, `eventually`, `sometimes`, `no_leaks`, `allow`
  and others
* `ending`: after the test has returned, lets running handlers finish, and stops the actors
* `answered_keys`: which keys `sim.answer` refuses
* `arguments`: checks scenarios, counts and seeds; the name of a scenario in its tokens
* `recording`: records the operations of programs in the trace; lists and describes a run's
  deviations
* `server_setup`: before a run on real servers, calls `reset`, sets the clock, and keeps other
  searches out of the database
* `plain_tests`: the thread in which a `def` test without `sim` runs
* `real_clock`: notices that a test reads the real clock
* `truth_values`: reads the value of a condition, and refuses one that cannot be false

Does not belong here: many runs (they are in `exploration`); virtual time (that is in `world`);
steps (they are in `stepping`); what `sim.crash` and other faults do (that is in `faults`); pytest
tests as scenarios (they are in `testing.scenarios`).
"""
