"""The dry run: record what a program would do, without doing any of it.

* `interpreter`: `dry_run`, which records the trace; ends a looping program after `limit` operations
* `operations`: what each operation records and returns
* `answers`: finds the stub of an operation in `answers=`; refuses keys that can never match
* `zero_values`: what an operation returns without a stub, by its type
* `unanswered`: the wait of a step whose answer is `never()`
* `stopped_actors`: which actors the program has stopped; all other actors are assumed to exist
* `shape_fiber`: notes which timeouts, retries, cleanups and branches enclose each record
* `sections`: collects those sections, and decides which of them are drawn
* `outline`: describes a cleanup or a handler that has not run
* `errors`: `MissingAnswer`

Does not belong here: running actors on virtual time (that is in `simulation`); printing the trace
as a tree (that is in `effactor.traces._tree`).
"""
