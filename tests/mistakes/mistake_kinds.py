"""The kinds of mistakes, and the places at which each can be made.

They are mistakes in the use of effactor, and slips inside actors, workflows and steps. A fault in
the logic is not among them, nor is a plain `assert` that a test lacks: no library sees those.
"""

import ast
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final, NamedTuple

from mistaken_applications import Application, Files


class Place(NamedTuple):
    """A node of a file, with the nodes around it from the outermost to the innermost."""

    file: str
    node: ast.stmt | ast.expr
    parents: tuple[ast.AST, ...]

    @property
    def functions(self) -> list[ast.FunctionDef | ast.AsyncFunctionDef]:
        functions = (ast.FunctionDef, ast.AsyncFunctionDef)
        return [each for each in self.parents if isinstance(each, functions)]

    def is_in_function_with(self, decorator: str) -> bool:
        return any(_has_decorator(function, decorator) for function in self.functions)

    @property
    def enclosing_class(self) -> ast.ClassDef | None:
        classes = (each for each in reversed(self.parents) if isinstance(each, ast.ClassDef))
        return next(classes, None)


def _has_decorator(function: ast.FunctionDef | ast.AsyncFunctionDef, name: str) -> bool:
    return name in [ast.unparse(each).partition("(")[0] for each in function.decorator_list]


def anywhere(place: Place) -> bool:
    return True


def in_tests(place: Place) -> bool:
    return place.file.startswith("test")


def outside_tests(place: Place) -> bool:
    return not in_tests(place)


def in_actor(place: Place) -> bool:
    owner = place.enclosing_class
    return owner is not None and any(ast.unparse(each).startswith("Actor") for each in owner.bases)


def is_statement_or_condition(place: Place) -> bool:
    return isinstance(place.parents[-1], ast.Expr | ast.If | ast.UnaryOp)


def in_handler(place: Place) -> bool:
    return place.is_in_function_with("handler") or place.is_in_function_with("actormethod")


def outside_handlers(place: Place) -> bool:
    return not in_handler(place)


def in_application(place: Place) -> bool:
    """Leave out the constructors, in which a typo is found by any test."""
    names = [function.name for function in place.functions]
    return bool(names) and names != ["__init__"] and not in_tests(place)


def is_decorator(place: Place) -> bool:
    return place.node in getattr(place.parents[-1], "decorator_list", [])


def calls_a_name(place: Place) -> bool:
    """Take `free_ask(...)`, but not `free_ask(...).retry(...)`, which begins with the same text."""
    return isinstance(place.node, ast.Call) and isinstance(place.node.func, ast.Name)


def is_sent(place: Place) -> bool:
    """Take an argument of an ask, a tell or a timer."""
    parent = place.parents[-1]
    if not isinstance(parent, ast.Call) or place.node not in parent.args:
        return False
    return bool(re.search(r"(ask|tell|tell_nowait|schedule_\w+)$", ast.unparse(parent.func)))


def is_sent_by_its_own_class(place: Place) -> bool:
    owner = place.enclosing_class
    if owner is None or not is_sent(place):
        return False
    return ast.unparse(place.node).startswith(f"{owner.name}.")


def calls_own_actormethod(place: Place) -> bool:
    owner = place.enclosing_class
    return owner is not None and any(
        ast.unparse(place.node).startswith(f"self.{method.name}(")
        for method in owner.body
        if isinstance(method, ast.FunctionDef | ast.AsyncFunctionDef)
        if _has_decorator(method, "actormethod")
    )


def is_last_statement(place: Place) -> bool:
    return bool(place.functions) and place.functions[-1].body[-1] is place.node


def ends_a_scenario(place: Place) -> bool:
    return is_last_statement(place) and place.functions[-1].name in {"scenario", "check"}


def concerns_effactor(place: Place) -> bool:
    """Leave out the calls that only make, reset or format an application's plain objects."""
    return not re.fullmatch(_PLAIN_CALL, ast.unparse(place.node))


def is_first_read_of_its_statement(place: Place) -> bool:
    """Take one attribute of a statement, or these typos would outnumber all other mistakes."""
    statement = next(each for each in reversed(place.parents) if isinstance(each, ast.stmt))
    reads = (
        node
        for node in ast.walk(statement)
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Load)
        if re.fullmatch(_OWN_ATTRIBUTE, ast.unparse(node))
    )
    return in_application(place) and next(reads, None) is place.node


@dataclass(frozen=True)
class Kind:
    """A mistake, as a substitution in the text of a node.

    Attributes:
        right: A regular expression for the beginning of the node's text.
        wrong: Its replacement.
        named_by: A regular expression for output that tells the user what the mistake is. It is
            not searched in the source lines that pytest quotes.
    """

    name: str
    node: type[ast.AST]
    right: str
    wrong: str
    named_by: str
    applies: Callable[[Place], bool] = anywhere


_OWN_ATTRIBUTE: Final = r"((?:self|message|order|claim|shop|payments)\.\w+)"
_PLAIN_CALL: Final = r"(Fake\w+|\w+Error|Bank|Post|heading|.*\.reset|.*\.clear)\(\)"
_METHOD_MESSAGE: Final = r"(?!ActorRef)([A-Z]\w*)\.([a-z]\w*)"
_UNUSED: Final = "no run has used the answer"
_NOT_RUN: Final = r"yield from|never (run|ran)|not run"
_IN_A_BODY: Final = r"free_now|free_uuid|free_sleep"
_CONDITION: Final = r"(sim\.(?:always|goal|eventually)\()lambda: (.*?)(, name=.*)"
_VERDICT: Final = r"assert ((?:verdict|run)\.ok).*"

# fmt: off
KINDS: Final = [
    # Programs
    Kind("forgotten yield from", ast.YieldFrom, "yield from ", "", _NOT_RUN),
    Kind("return for the last yield from", ast.Expr, "yield from ", "return ", _NOT_RUN,
         is_last_statement),
    Kind("forgotten @program", ast.Name, "program$", "(lambda f: f)", "@program", is_decorator),
    Kind("map for bind", ast.Attribute, r"(.*)\.bind$", r"\1.map", "bind in place of map"),
    Kind("bind for map", ast.Attribute, r"(.*)\.map$", r"\1.bind", "map in place of bind"),
    Kind("then for bind", ast.Attribute, r"(.*)\.bind$", r"\1.then", r"\bbind\b"),
    Kind("bind for then", ast.Attribute, r"(.*)\.then$", r"\1.bind", r"\.then\b"),
    Kind("value for a program", ast.Call, r"pure\((.*)\)$", r"\1", r"\bpure\b"),
    Kind("call inside free_call", ast.Call, r"free_call\(([\w.]+), ([^()]*)\)$",
         r"free_call(\1(\2))", r"free_call.*(function|callable)"),
    Kind("forgotten free_call", ast.Call, r"free_call\(([\w.]+), (.*)\)$", r"\1(\2)",
         r"free_call|never awaited", calls_a_name),
    Kind("forgotten refine", ast.Call, r"(.*)\.refine\([\w, ]*\)$", r"\1", "refine|is a defect"),
    Kind("tell for ask", ast.Call, r"free_ask\((.*?)(, timeout=\d+)?\)$",
         r"__import__('effactor').free_tell(\1)", "free_ask", calls_a_name),
    Kind("iterator for a list", ast.Call, r"list\((\w+\(\))\)$", r"\1", "already used",
         in_application),
    Kind("async predicate", ast.FunctionDef, "def is_", "async def is_", "coroutine",
         outside_tests),
    # Plain Python
    Kind("forgotten return of a reply", ast.Return, "return ", "", r"(repl|return)\w* None",
         in_handler),
    Kind("forgotten return", ast.Return, "return ", "",
         r"^E .*\bNone(Type)?\b", outside_handlers),
    Kind("forgotten await", ast.Await, "await ", "", r"never awaited|\bawait\b|'coroutine' object"),
    Kind("forgotten parentheses", ast.Call, r"(.*)\(\)$", r"\1",
         r"parenthes|is a class|the class|call sim\.settle\(\)", concerns_effactor),
    Kind("typo in an attribute", ast.Attribute, _OWN_ATTRIBUTE + "$", r"\1z", r"attribute '\w+z'",
         is_first_read_of_its_statement),
    Kind("typo in an assignment", ast.Assign, r"(self\.\w+) = ", r"\1z = ", r"'\w+z'",
         in_application),
    # Actors
    Kind("forgotten @handler", ast.Name, "handler$", "(lambda f: f)", "@handler|no handler",
         is_decorator),
    Kind("undeclared failure", ast.Subscript, r"Message\[(\w+), \w+\]", r"Message[\1]",
         r"declare|Message\["),
    Kind("hook of another library", ast.FunctionDef, r"def on_(start|stop)p?ed", r"def on_\1",
         "on_started|on_stopped"),
    Kind("typo in a hook", ast.FunctionDef, r"def (on_\w+|\w+_sta|stop_poli)\w(\w\()", r"def \1\2",
         r"\b(on_receive|on_started|on_stopped|save_state|load_state|stop_policy)\b"),
    Kind("near name of a hook", ast.FunctionDef, "def supervisor_", "def supervision_",
         "supervisor_strategy"),
    Kind("list in the class", ast.FunctionDef, r"def __init__\(self\):\s+self\.(\w+ = \[.*\])$",
         r"\1\n", r"share|ClassVar", in_actor),
    Kind("typo in a path", ast.Call, r'(ActorRef\.at\("/\w+)', r"\1z",
         r"no actor.*/\w+z|/\w+z.*mean", in_application),
    Kind("actor for its class", ast.Call, r"[\w.]+\.spawn\(\w+(?=,)", r"\g<0>()", "lambda|factory"),
    Kind("actor for its factory", ast.Call, r"([\w.]+\.spawn\()lambda: ", r"\1", "lambda|factory"),
    # Methods as messages
    Kind("method call for its message", ast.Call, _METHOD_MESSAGE, r"self.\2", "runs the method",
         is_sent_by_its_own_class),
    Kind("message for a method call", ast.Call, r"self\.(\w+)\(", r"type(self).\1(self, ",
         r"write self\.", calls_own_actormethod),
    Kind("message for an ask", ast.YieldFrom,
         rf"yield from free_ask\(\w+, ({_METHOD_MESSAGE}.*\))\)$", r"\1",
         "never sends it|is a message|yield from", is_statement_or_condition),
    Kind("method of a ref", ast.Call, rf"free_ask\((\w+), {_METHOD_MESSAGE}(\([^()]*\))\)$",
         r"\1.\3\4", r"ref\.ask\("),
    # Without arguments, this is among the forgotten parentheses.
    Kind("method for its message", ast.Call, rf"{_METHOD_MESSAGE}\(.+\)$", r"\1.\2",
         r"parenthes|is a class|the class", is_sent),
    Kind("forgotten @actormethod", ast.expr, r"actormethod(\(.*\))?$", "(lambda f: f)",
         "@actormethod", is_decorator),
    Kind("forgotten raises", ast.Call, r"actormethod\(raises=.*\)$", "actormethod", "raises="),
    # Durable workflows
    Kind("clock in a body", ast.YieldFrom, r"yield from free_now\(\)",
         "__import__('datetime').datetime.now(__import__('datetime').UTC)", _IN_A_BODY),
    Kind("uuid4 in a body", ast.YieldFrom, r"yield from free_uuid\(\)",
         "__import__('uuid').uuid4()", _IN_A_BODY),
    Kind("time.sleep in a body", ast.YieldFrom, "yield from free_sleep", "__import__('time').sleep",
         _IN_A_BODY),
    Kind("limit inside itself", ast.Call, r"(\w+\.with_permit)(.*)", r"\1(\1\2)", "own permit"),
    Kind("typo in a signal", ast.Call, r'(free_wait_for_signal\(|durable\.signal\(.*, )"(\w+)"\)$',
         r'\1"\2z")', r"without receiving|latest signal|answer for Signal"),
    Kind("unlisted workflow", ast.Call, r"(Durable\(.*\[(?:\w+, )?)[\w.]+\]", r"\1]",
         r"programs|not (listed|registered)"),
    # Tests
    Kind("forgotten sim.run", ast.Expr, r"sim\.run\(", "(", _NOT_RUN),
    Kind("forgotten sim.settle", ast.Expr, r"sim\.settle\(\)", "pass", r"sim\.settle\(\)"),
    Kind("forgotten world.run", ast.Expr, r"world\.run.*", "pass", r"world\.run"),
    Kind("forgotten mark", ast.Call, r"pytest\.mark\.explore\([^F]*\)$", "(lambda f: f)",
         r"mark\.explore", is_decorator),
    Kind("typo in the target of a fault", ast.Call, r'(Faults\(\w+=\["/\w+)', r"\1z",
         r"/\w+z|no target"),
    Kind("forgotten observe", ast.Call, r"(explore_races\(.*), observe=\w+", r"\1", "observe="),
    Kind("unread verdict", ast.Assert, _VERDICT, "pass", r"assert.*\.ok"),
    Kind("forgotten assert", ast.Assert, _VERDICT, r"\1", 'write "assert"'),
    Kind("result as a condition", ast.Assert, r"(assert \w+)\.(ok|outcome == Succeeded\(None\))",
         r"\1", r"\.ok|\.outcome"),
    Kind("exit as a condition", ast.Assert, r"(assert [^=]*) == Succeeded\(.*\)$", r"\1",
         "neither true nor false"),
    Kind("return for assert", ast.Assert, "assert ", "return ", "returned", ends_a_scenario),
    Kind("value for a condition", ast.Call, _CONDITION, r"\1\2\3", "lambda|function"),
    Kind("pair as a condition", ast.Call, _CONDITION, r'\1lambda: (\2, "broken")\3', "tuple|pair"),
    Kind("iterator as a condition", ast.Lambda, "lambda: all", "lambda: ", r"all\(", in_tests),
    Kind("async condition", ast.FunctionDef, "def is_", "async def is_", "async|coroutine",
         in_tests),
    Kind("function for a value", ast.Call, r"sim\.sometimes\(", r"\g<0>lambda: ", "function"),
    Kind("class as an answer", ast.Call, r"(sim\.answer\(.*Error)\(\)", r"\1", r"class|instance"),
    Kind("answer for another object", ast.Call, r"sim\.answer\(shop\.bank", "sim.answer(Bank()",
         _UNUSED),
    Kind("name as the key of an answer", ast.Dict, r"(.*?)(?:Bank\.)?charge:", r'\1"charge":',
         _UNUSED, in_tests),
    Kind("typo in a signal of a sweep", ast.Dict, r'(\{"\w+)(": None\})', r"\1z\2",
         "no run has waited for", in_tests),
]
# fmt: on


@dataclass(frozen=True)
class Mutant:
    """An application with one mistake.

    Attributes:
        lines: The lines that count as the place of the mistake.
        source: The changed file, in which each line has kept its number.
    """

    application: Application
    kind: Kind
    place: Place
    lines: range
    source: str

    @property
    def files(self) -> Files:
        return {**self.application.files, self.place.file: self.source}


def _places(file: str, node: ast.AST, parents: tuple[ast.AST, ...] = ()) -> Iterator[Place]:
    if isinstance(node, ast.stmt | ast.expr):
        yield Place(file, node, parents)
    for child in ast.iter_child_nodes(node):
        yield from _places(file, child, (*parents, node))


def _lines_of(place: Place) -> range:
    node = place.node
    if is_decorator(place):
        definition = place.parents[-1]
        assert isinstance(definition, ast.stmt)
        return range(node.lineno, definition.lineno + 1)
    if isinstance(node, ast.FunctionDef):
        return range(node.lineno, node.lineno + 1)
    assert node.end_lineno is not None
    return range(node.lineno, node.end_lineno + 1)


def _planted(kind: Kind, place: Place, source: str) -> str | None:
    """Return the source with the mistake, or None if it cannot be made at this place."""
    if not isinstance(place.node, kind.node) or not kind.applies(place):
        return None
    lines = source.splitlines(keepends=True)
    assert place.node.end_lineno is not None
    assert place.node.end_col_offset is not None
    start = len("".join(lines[: place.node.lineno - 1])) + place.node.col_offset
    end = len("".join(lines[: place.node.end_lineno - 1])) + place.node.end_col_offset
    match = re.match(kind.right, source[start:end])  # `ast.get_source_segment` is slow
    if match is None:
        return None
    return source[:start] + match.expand(kind.wrong) + source[start + match.end() :]


def mutants_of(application: Application, kinds: list[Kind]) -> Iterator[Mutant]:
    """Plant each mistake at each place where it applies."""
    for file in application.targets:
        source = application.files[file]
        assert source.isascii(), "the columns of `ast` count bytes"
        for place in _places(file, ast.parse(source)):
            for kind in kinds:
                if changed := _planted(kind, place, source):
                    compile(changed, file, "exec")  # a SyntaxError would be too easy to notice
                    yield Mutant(application, kind, place, _lines_of(place), changed)
