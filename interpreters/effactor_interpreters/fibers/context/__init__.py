"""Context variables and OpenTelemetry. Interpreters add them; the engine imports none of this.

* `variables`: which variables are the application's; the private context of a handler
* `new_threads`: keeps effactor's variables out of threads that inherit their context
* `propagation`: how they follow messages (`propagate=`)
* `tracing_fiber`: the spans of programs
* `spans`, `operation_spans`, `topic_spans`: the tracer; the spans of asks and calls; of topics
"""
