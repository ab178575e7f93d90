"""How well the simulator finds the bugs of actor systems that have periodic timers.

* `with_timers`, `with_programs`, `with_tasks`: models of protocols, by how their heartbeats are
  written. Each has a race that comes after several ticks, and a fixed twin.
* `held_out`: two more models, on which the search was not tuned
* `bystanders`: bugs of `actorbugs`, beside three heartbeats that have nothing to do with them
* `small_tests`: passing tests that have few orders
* `figures`: the searches, and the rows of the table
"""
