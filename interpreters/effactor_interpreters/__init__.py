"""The interpreters of effactor: they run actors and programs. Users import `effactor.interpreters`.

Each package imports only from the packages listed before it:

* `current_test`: passes warnings and results on to the running pytest test
* `thread_basics`: the wait for another thread's event loop, and settling a future
* `fibers`: the loop that runs a program
* `storage`: SQLite and Postgres, and how values are stored
* `brokers`: transports for the messages of topics, in memory or on Kafka
* `runtime`: the actor runtime, which live and simulated runs share
* `redis`: a mailbox and a registry store on Redis
* `hosts`: runs actor objects in other processes
* `django_steps`: closes Django's connections after steps, and limits the thread pool under Django
* The four interpreters, none of which imports another: `live` takes time, randomness and delivery
  from asyncio and the machine; `simulation` does the same on virtual time, in orders that a seed
  determines; `dry_run` records what a program would do; `durable` resumes a program after a crash
* `testing`: the plugin for pytest, the crash sweep, and simulated worlds for Hypothesis

Does not belong here: the values that describe actors, programs and faults; agents, flows and the
command line (they are in the package `effactor`).
"""
