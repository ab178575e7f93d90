"""The one reader of users' functions, for the checks that refuse a mistake. It runs no such code.

* `functions`: finds and parses the source of a function, and resolves the names that it uses
* `bytecode`: the instructions of a function, and the variables and attributes that they read
* `usages`: what a running function is going to do with the result of its current call
* `decorators`: what the wrapper of a decorator passes on and returns
"""
