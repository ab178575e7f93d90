"""Wrong input gets one line on stderr and exit status 2, never a traceback."""

import pytest
from shell import Shell

STALL = """
    from effactor import program
    from effactor import free_sleep
    from effactor.flow import pure

    trimmed = pure(str.strip)
    STOCK = {"tea": 1}


    class Inventory:
        sold = free_sleep(1)


    @program
    def checkout(shop, order):
        yield from free_sleep(1)


    @program
    def nap():
        yield from free_sleep(1)


    def per_line(lines):
        yield from lines


    async def with_system(system):
        return 1


    def scenario(sim):
        pass


    def two(sim, other):
        pass
"""


@pytest.fixture(autouse=True)
def files(shell: Shell) -> None:
    shell.write("stall.py", STALL)
    shell.write("orders.jsonl", "{}\n")
    shell.write("unclosed.py", "x = 1\ndef f(:\n")
    shell.write("raising.py", 'import json\n\nx = json.loads("{")\n')
    shell.write("needing.py", "import raising\n")
    shell.write("lacking.py", "import no_such_thing\n")
    shell.write("leaving.py", 'raise SystemExit("bye\\nbye")\n')
    (shell.folder / "latin.txt").write_bytes(b"tea\ncaf\xe9\n")
    (shell.folder / "little.txt").write_bytes("tea\n".encode("utf-16-le"))
    (shell.folder / "big.txt").write_bytes("tea\n".encode("utf-16-be"))


@pytest.mark.search
@pytest.mark.parametrize(
    ("arguments", "line"),
    [
        # names
        ("run", "effactor run: missing argument 'MODULE:NAME' (see effactor run --help)"),
        ("run stall", "effactor: 'stall' must have the form MODULE:NAME, such as "),
        ("run stall:", "effactor: 'stall:' must have the form MODULE:NAME, such as "),
        ("run ./stall.py:nap", "effactor: ./stall.py is a file; name its module: stall:nap"),
        ("run my-shop:x", "effactor: 'my-shop' cannot be the name of a module, such as "),
        ("run stlal:nap", "effactor: there is no module 'stlal' in "),
        ("run stall.till:nap", "effactor: there is no module 'stall.till' in "),
        ("run stall:chekout", "effactor: stall has no 'chekout'; did you mean 'checkout'?"),
        ("run stall:zzz", "effactor: stall has no 'zzz'"),
        (
            "run stall:Inventory.sodl",
            "effactor: stall.Inventory has no 'sodl'; did you mean 'sold'?",
        ),
        # modules that cannot be imported
        ("run unclosed:x", "effactor: cannot import unclosed: SyntaxError: "),
        ("run raising:x", "effactor: cannot import raising: JSONDecodeError: Expecting "),
        (
            "run lacking:x",
            "effactor: cannot import lacking: ModuleNotFoundError: No module named 'no_such_th",
        ),
        ("run leaving:x", "effactor: cannot import leaving: SystemExit: bye (leaving.py, line 1)"),
        # what cannot be run
        ("run stall:STOCK", "effactor: stall:STOCK must be a program or a function that "),
        (
            "run stall:Inventory",
            "effactor: stall:Inventory must be a program or a function that ",
        ),
        ("run stall:trimmed", "effactor: stall:trimmed is a flow, which needs an input; name a "),
        ("run stall:checkout", "effactor: stall:checkout has the unknown parameters 'shop', "),
        ("run stall:per_line", "effactor: stall:per_line needs input lines; add --input FILE"),
        # input
        (
            "run stall:per_line --input order.jsonl",
            "effactor: there is no file order.jsonl; did you mean 'orders.jsonl'?",
        ),
        ("run stall:per_line --input no/such", "effactor: there is no file no/such"),
        ("run stall:per_line --input .", "effactor: cannot read .: Is a directory"),
        (
            "run stall:per_line --input latin.txt",
            "effactor: latin.txt, line 2: not UTF-8 (byte 4); save the file as UTF-8",
        ),
        (
            "run stall:per_line --input little.txt",
            "effactor: little.txt, line 1: has a NUL byte, as UTF-16 does; save the file as UTF-8",
        ),
        ("run stall:per_line --input big.txt", "effactor: big.txt, line 1: has a NUL byte"),
        ("run stall:nap --input orders.jsonl", "effactor: stall:nap has no parameter 'lines' for "),
        # scenarios
        ("simulate stall:STOCK", "effactor: stall:STOCK must be a scenario, got {'tea': 1}; "),
        ("simulate stall:Inventory", "effactor: stall:Inventory must be a scenario, got <class "),
        ("simulate stall:trimmed", "effactor: stall:trimmed is a flow, which needs an input; "),
        ("simulate stall:two", "effactor: stall:two: two must have no arguments besides `s"),
        ("simulate stall:nap", "effactor: stall:nap: nap is a function that returns a progr"),
        ("simulate stall:scenari", "effactor: stall has no 'scenari'; did you mean 'scenario'?"),
        ("simulate stall:scenario --schedules 0", "effactor simulate: invalid value for '--sched"),
        ("simulate stall:scenario --schedules few", "effactor simulate: invalid value for '--sch"),
        ("simulate stall:scenario --seed -1", "effactor simulate: invalid value for '--seed': -1 "),
        ("simulate stall:scenario --strategy luck", "effactor: simulate: strategy must be one of "),
        ("simulate stall:scenario --order now", "effactor simulate: invalid value for '--order': "),
        # tokens
        ("replay stall:scenario", "effactor replay: missing argument 'TOKEN' (see effactor repla"),
        ("replay stall:scenario tea", "effactor: bad token 'tea': a token starts with 'ef6:'"),
        ("replay stall:scenario ef6:A", "effactor: bad token 'ef6:A': it is damaged; copy the co"),
        (
            "replay stall:scenario ef6:AGQBMDUgAAAAAADcyg",
            "effactor: bad token 'ef6:AGQBMDUgAAAAAADcyg': it doe",
        ),
        # dry runs
        ("dry-run stall:with_system", "effactor: stall:with_system needs an actor system, and a "),
        ("dry-run stall:nap --format svg", "effactor dry-run: invalid value for '--format': 'svg"),
        # commands and options
        ("simulat stall:scenario", "effactor: no such command 'simulat'"),
        ("prune shop.db", "effactor: no such command 'prune'; use `effactor runs prune`"),
        ("run stall:nap --inptu orders.jsonl", "effactor run: no such option"),
        ("run stall:nap twice", "effactor run: got unexpected extra argument (twice)"),
    ],
)
def test_wrong_input_gets_one_line_and_exit_status_2(
    shell: Shell, arguments: str, line: str
) -> None:
    result = shell.effactor(*arguments.split())
    assert result.err.startswith(line)
    assert result.status == 2
    assert result.out == ""
    assert result.err.count("\n") == 1


def test_the_nearest_module_in_the_folder_is_suggested(shell: Shell) -> None:
    result = shell.effactor("run", "stlal:nap")
    assert result.err.endswith(" or in Python's search path; did you mean 'stall'?\n")


def test_an_import_that_fails_further_down_names_the_line_that_raised(shell: Shell) -> None:
    result = shell.effactor("run", "needing:x")
    assert result.err.startswith("effactor: cannot import needing: JSONDecodeError: ")
    assert result.err.endswith(" (raising.py, line 3)\n")
