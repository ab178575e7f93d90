"""What we tell users about their programs: mistakes, the texts of errors, and source lines.

* `discarded_programs`: notices a forgotten `yield from`, and a result that is a program
* `yield_from_errors`: the errors for a `yield from` of something that is not a program
* `unretried`: the note that says why a `retry` has let an exception pass
* `exception_notes`: other notes, contexts and groups; the log of errors that reach no caller
* `endless_waits`: who waits for what in a `Deadlock`, as records
* `phrases`: texts that remember which tasks they mention, so that reports can rename the tasks
* `stub_keys`: the keys of `answers=` and `sim.answer` that can never match a call
* `source_lines`, `fiber_watcher`: the line at which code waits; the frames of a running fiber
* `user_code`: which files are the user's, also if the application is installed

Does not belong here: what a program does after an error (that is in `frames` and `cleanups`).
"""
