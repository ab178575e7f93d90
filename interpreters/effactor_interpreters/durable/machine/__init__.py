"""One run, without I/O: decides which steps it takes next, and whether it is stuck.

* `state_machine`: events go in, and steps come out; replay, cancellation, the end of a run
* `requests`: what each operation does in a run, and which operations are refused; how a step's key
  is built; time, random numbers, UUIDs and `free_patched`
* `journal_comparison`: whether changed code still matches the journal, or the run is stuck
* `texts_with_values`: matches a stored step that has got an error's text with the values in it
* `former_arguments`: keeps the keys inside an open step whose arguments now have another digest
* `timers`: when sleeps and timeouts are due, even after a code change or a repair
* `repeatable_steps`: since when a run has had steps that it may perform again, for `prune`
* `signal_values`: whether a signal of the wrong type is set aside, or makes the run stuck
* `inboxes`: `free_inbox` in a run; which messages become events, and which become dead letters
* `uncaught`: detects that nothing will catch an exception, and stops the run before any cleanup
* `points`: lets a replay find the place where a bug raised, even after the bug is fixed
* `stuck_reasons`: the cause and the advice in a stuck run's status; what `resume` repeats
* `held_exceptions`: how an uncaught exception is stored; when `resume`, `fail` and `cancel` work
* `plain_answers`: refuses an effect handler that returns no program, and does not call it again
* `python_cleanup`: finds steps in `finally`, and `with` blocks around steps, which a run refuses
* `late_imports`: checks a run that has read an exception before its module was imported
* `positions`: how steps and branches are numbered, and which operations get no number
* `key_numbers`: what the key of a step and a random draw depend on
* `run_programs`: what `free_run_child`, `free_start` and `Limit` do in a run, and on an interrupt
* `own_permits`: notices a run that may be waiting for its own permit
* `environment`: what all runs of one `Durable` share; the hooks of the crash sweep
"""
