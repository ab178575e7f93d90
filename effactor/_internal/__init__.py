"""What several packages need, and no user: nothing here is public.

* `arguments`: checks of counts, durations and types; "did you mean"; the error for a missing extra
* `quoting`: how a value is shortened and redacted in errors, logs and reports; passwords in URLs
* `errors`: `EffactorError`, the base class of the errors of all packages
* `declared`: how dataclasses, attrs, pydantic, msgspec and named tuples declare their fields
* `fields`: which fields of a value count for equality, and which are hidden from people
* `attributes`: reads and sets attributes, also in slots; which names received data may not set
* `canonical`: the text of a value that is the same in each process, for the digests of traces
* `exception_parts`: takes an exception apart, and rebuilds it without its constructor
* `standard_types`: how stores and topics take apart paths, time zones, results and the like
* `subclasses`: what becomes of a subclass of `str`, `int` or the like in a store or a topic
* `type_hints`, `typevars`: reading annotations, and whether two types fit; shared type variables
* `module_names`: the public name under which a class or function is stored, also from `__main__`
* `private_names`: the check that another library has the private names that a module uses
* `lazy`: names and modules that load at their first use
* `defaults`: the five calls that load an interpreter which the user has not named

Does not belong here: what only one package uses.
"""
