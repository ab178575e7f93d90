"""Steps that commit to the user's database exactly once: `@transaction` and Django's `@atomic`.

A step commits together with the record that it has run. A repetition finds that record.

* `step`: turns a function into such a step; refuses a second call of it inside of another step
* `plain_calls`: refuses a call of such a function that nothing is going to run
* `attempts`: one transaction; which errors are retried, and for how long; refuses a result that has
  ORM objects
* `records`: the SQL of the records, and the lock against another attempt of the same step
* `pruning`: which old records may be deleted

`effactor.sqlalchemy` and `effactor.django` each have one subclass of `Attempt`, which opens, guards
and commits a transaction of that library. Nothing here imports either.
"""
