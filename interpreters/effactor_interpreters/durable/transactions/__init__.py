"""Steps that commit to the user's database exactly once: `@transaction` and Django's `@atomic`.

A step commits together with the record that it has run. A repetition finds that record.

- `step` turns a function into such a step, and repeats its `attempts`.
- `records` has the SQL of the records, and `pruning` deletes old ones.

`effactor.sqlalchemy` and `effactor.django` each have one subclass of `Attempt`, which opens, guards
and commits a transaction of that library. Nothing here imports either.
"""
