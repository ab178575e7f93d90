"""Helpers that several packages share. Nothing here is public.

* `arguments`: checks of counts, durations and types; "did you mean"; the error for a missing extra
* `predicates`: refuses an awaitable as the answer of a user's predicate
* `durable_advice`: the part of an error that only a process with a `Durable` gets
* `input_limits`: the limits of names and keys that come from outside
* `sizes`: finds out that a value is too large, without encoding it
* `quoting`: how a value is shortened and redacted in errors, logs and reports; passwords in URLs
* `shown_errors`: removes secrets from tracebacks; the loggers of effactor
* `output_encoding`: escapes the characters of a trace or report that stdout cannot encode
* `annotated_text`: strings that also keep the values from which they were formatted
* `errors`: `EffactorError`, the base class of the errors of all packages
* `declared`: how dataclasses, attrs, pydantic, msgspec and named tuples declare their fields
* `fields`: which fields of a value count for equality, and which are hidden from its repr
* `attributes`: reads and sets attributes and slots; rejects unsafe names from untrusted data
* `canonical`: formats a value identically in every process, for trace digests
* `exception_parts`: takes an exception apart, and rebuilds it without its constructor
* `standard_types`: helpers to serialize paths, time zones, `Result` values and the like
* `unix_time`: converts a Unix timestamp to a `datetime`, also where Windows cannot
* `subclasses`: how stores and topics encode subclasses of builtin types such as `str` and `int`
* `context_managers`: `contextmanager` for blocks through which a frozen exception may pass
* `anyio_shield`: lets a cleanup wait although anyio has cancelled its task
* `typevars`: shared type variables
* `type_aliases`: replaces a `type` alias by its value
* `module_names`: the public name under which a class or function is stored, even from `__main__`
* `applications`: the modules that define workflows, actors or a web application
* `private_names`: checks that another library still has the private names that a module uses
* `lazy`: names and modules that load on first use
* `extra_types`: what type checkers see in place of the classes of extras
* `lazy_imports`: reads the variables of a module that has `lazy import` statements
* `lazy_annotations`: signatures and annotations with names that exist only for type checkers
* `reader`: reads the source and the bytecode of users' functions
* `defaults`: the five calls that load a default interpreter when the user has not chosen one

Does not belong here: code that only one package uses, or that imports another package of effactor.
"""
