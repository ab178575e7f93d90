"""Collections of known bugs. Benchmarks count how soon a search finds them, and tests import them.

* `actorbugs`: small programs with a concurrency bug each
* `heartbeats`: actor systems that have periodic timers
* `clusters`: nodes on a network, whose bugs need a fault
* `raft`: a Raft on TCP with six bugs, which other simulators search too
* `large_tests`: a race among 10 to 30 workflows
* `databases`: races between a web service and its real databases
* `stacks`: one double spend, in the usual stacks of Python services
* `published_bugs`: bugs of published libraries, in their old releases
"""
