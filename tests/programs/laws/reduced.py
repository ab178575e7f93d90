"""A quick check of all laws against mutants, for test_mutants.py.

It reads the mutants as JSON. It writes a line about none, and one about each: the law that does
not hold, or null. All is imported once: a mutant is a fork whose functions get other code.
"""

import gc
import json
import logging
import multiprocessing
import sys
from collections.abc import Iterator, Sequence
from importlib import import_module
from multiprocessing.connection import Connection
from pathlib import Path
from types import CodeType, FunctionType
from typing import Final

from by_hand import stepping
from hypothesis import Phase, settings
from programs.law_suite.law import Law
from programs.law_suite.suite import program_laws

EXAMPLES: Final = (4, 16)  # most mutants are noticed in the first round
MUTANT_TIMEOUT: Final = 120  # seconds: a mutant may wait forever


def codes(code: CodeType) -> Iterator[CodeType]:
    """List the code of a module and of all functions in it."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from codes(constant)


def position(code: CodeType) -> tuple[int, bytes]:
    """Say where code is in its file: two lambdas may begin in one line."""
    return code.co_firstlineno, code.co_linetable


def change(module: str, old: str, new: str) -> None:
    """Make the functions of a module those of a source with *new* in place of *old*."""
    file = str(import_module(module).__file__)
    source = Path(file).read_text(encoding="utf-8")
    assert source.count(old) == 1, f"update the list of mutants: once in {file} must be\n{old}"
    before = codes(compile(source, file, "exec", dont_inherit=True))
    after = codes(compile(source.replace(old, new), file, "exec", dont_inherit=True))
    changed = {position(original): code for original, code in zip(before, after, strict=True)}
    for function in gc.get_objects():
        if isinstance(function, FunctionType) and function.__code__.co_filename == file:
            function.__code__ = changed[position(function.__code__)]


def broken(laws: Sequence[Law], topic: str) -> str | None:
    """Find a law that does not hold, among those about the topic first."""
    laws = sorted(laws, key=lambda law: not str(law).startswith(topic))
    for examples in EXAMPLES if topic else EXAMPLES[:1]:
        for law in laws:
            try:
                law(examples)
            except BaseException as error:  # mutants let interrupts out
                return f"{law} ({type(error).__name__})"
    return None


def check(laws: Sequence[Law], topic: str, mutation: Sequence[str], sending: Connection) -> None:
    """Become a mutant, and send the law that it breaks."""
    change(*mutation)
    sending.send(broken(laws, topic))


def main() -> None:
    """Check the laws without a mutation, and then with each."""
    logging.disable()  # of what is lost; mutants lose a great deal
    settings.register_profile(
        "reduced", derandomize=True, database=None, phases=[Phase.generate], print_blob=False
    )
    settings.load_profile("reduced")
    laws = program_laws(stepping)
    sys.stdout.write(json.dumps(broken(laws, "")) + "\n")
    fork = multiprocessing.get_context("fork")
    for topic, *mutation in json.load(sys.stdin):
        sys.stdout.flush()  # or the fork has it, too
        receiving, sending = fork.Pipe(duplex=False)
        mutant = fork.Process(target=check, args=(laws, topic, mutation, sending))
        mutant.start()
        sending.close()
        try:
            noticed = receiving.recv() if receiving.poll(MUTANT_TIMEOUT) else None
        except EOFError:  # it has died, and said why on the standard error
            noticed = None
        mutant.kill()
        mutant.join()
        sys.stdout.write(json.dumps(noticed) + "\n")


if __name__ == "__main__":
    main()
