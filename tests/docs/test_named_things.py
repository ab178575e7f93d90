"""What the docstrings and comments of the library name in backticks exists.

The library is parsed, not imported, so this needs no extra. A text in backticks is checked if it is
a file, a folder, or a name that may have dots and arguments. Other code in backticks is not.

* A file or folder must be in the repository, with a path that ends in the same way.
* `module.name` must be defined in that module, and `Class.member` in that class or a base of it.
* In `variable.member`, the member must belong to a class that the variable is called after, as
  `system` is after `ActorSystem`. If there is no such class, it may belong to any. It also counts
  if the code of the same file has this expression.
* A name without a dot must be in the library's code, or in one of `FOREIGN_SCOPES`. A local
  variable, or a name in an example, counts only in its own file.
* Anything counts that the library's code has as a string, such as the value of an option.
"""

import ast
import keyword
import pkgutil
import re
import sys
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest

pytestmark = pytest.mark.campaign

ROOT: Final = Path(__file__).parents[2]
PACKAGES: Final = (ROOT / "effactor", ROOT / "interpreters" / "effactor_interpreters")

FOREIGN_SCOPES: Final = (
    *("builtins", "asyncio", "asyncio.AbstractEventLoop", "enum", "numbers", "pathlib", "socket"),
    *("returns.future", "returns.io", "returns.result", "unittest.IsolatedAsyncioTestCase"),
)
"""Modules and classes whose members a text may name without a prefix."""

EXCEPTIONS: Final = {
    "the user's code, in an example": """
        Account.balance Agent3 Box ClassName Get Look Payments.charge Shop.charge
        Transfer.account_id Transfer.cents balance billing.Cards.charge billing.charge charge
        checkout docs league_team pay1 pay2 self.balance shop.Order shop.Shop.serve shop.carts.Cart
        steps.extend stock table.column team_id teams test_settings.py wallet.balance
        Counter.add Device.report Device.silence Seat.hold Subclass.add buy counter.ask ref.add
        self.silence Stock1 YourActor.start Cart.clear Files.delete LogIn Stock.take load_stats
        on_startd shop.Order.total shop.orders.Cart.add shop Folder key.decode stream.group_by
    """,
    "of a library that this test cannot import": """
        Agent.run AsyncToSync.executors AwareDatetime BuildContext.is_final ClientResponseError
        Consumer.position DoesNotExist Engine.raw_connection Flask.__call__ HTTPStatusError.response
        HttpUrl INSTALLED_APPS Meter.create_observable_gauge ModelError MoreQuietAction
        NoArgsIsHelpError Producer.close PydanticSerializationError QuerySet RayActorError
        RetryPromptPart RootModel TestCase ToolReturnPart _HASH_CACHE_FIELD _bind_params_regex
        _class_setstate _deliver_cancellation _django_db_helper _do_commit _get_module_attributes
        _lookup_module_and_qualname _make_skeleton_class _pgconn _serialize_secret
        _usage_attribution aget aiterator any_causes_overload_ambiguity assertNumQueries assume
        async_to_sync asyncpg.connect attr.ib autospec close_old_connections config.cache
        construct_yaml_int control.py core.py dual_schema_id_deserializer
        force_authenticate found.captured_kwargs gettext_lazy item._excinfo item.setup lib
        mail.outbox message_history model_construct num_gpus numpy.float64 orDie parametrize pgcode
        process_view ray.init ray.shutdown rename reproduce_failure request.auser request.node
        resources reverse_lazy robust run_sync runtime_env session.begin
        sqlite_sequence stale_possible_simple_keys start_blocking_portal try_issubclass
        wsgi_app CancelScope TimerContext FinishReason _llm_type with_structured_output BaseModel
        add_representer analyze_scalar create_generic_submodel redis.asyncio.Redis
        serialized_rollback
    """,
    "in the upstream source to which a comment links": """
        HasAnyType SET_LOCKTAG_INT64 Struct_vectorcall _isOverlappingOverload _load_unlocked
        _prepare_channel _prepare_id _create_slots_class visit_conditional_expr
        _run_once exit_actor preprocess_limit py_new pysqlite_connection_init_impl
        simplify_EXISTS_query sqlite3BeginTransaction transformUnionSubtype visit_callable_type
        langchain_protocol/protocol.py scanner.py constructor.py main.py isWorkflowRunning
        _from_raw_info escapeCharMap ParseSqlValue conninfo_add_defaults parseServiceInfo
        _parse_connect_dsn_and_args conninfo_uri_parse_options tcp_reset
        _concat_failable_safely acc.apply returns/iterables.py
    """,
    "of Python or `returns`, outside the scopes above": """
        Condition._waiters Condition.acquire ContainerN ContainerN.left_identity_law Fold.collect
        HTTPError Popen.returncode RLock._acquire_restore RLock.acquire StringIO _ThreadHandle
        _Framer.write_large_bytes _GatheringFuture._children _MockIter.obj __missing__
        _convert_future_exc _ensure_future asyncio.Lock._locked check_all_laws chmod
        datetime.fromtimestamp datetime.min object_hook pointfree result_to_maybe set_trace_callback
        subgroup sys.monitoring _WorkItem.run _python_exit datetime.replace NamedTemporaryFile
        Fold.collect_all FrozenInstanceError Thread._context _missing_ bind_io mock.ANY uuid6
    """,
    "the label of a line in a report": "weak",
    "an attribute of a span, whose prefix the code adds": """
        effactor.attempt effactor.run effactor.seconds_waited effactor.sender effactor.step
    """,
    "no name in Python": """
        Authorization COPY DO DataclassInfo_post_decode Date LogAppendTime NO_COLOR PR_SET_PDEATHSIG
        Py_TPFLAGS_IMMUTABLETYPE application_id assert_same_process c_headers_to_py
        cfl_exception_fetch classid coalesce deadlock_detected deadlock_timeout
        effactor_inbox_internal effactor_rounds effactor_runs effactor_runs_queued manage.py
        maxEdges maxTextSize nextval objid objsubid p2 pg_catalog pg_locks pg_temp proc
        rd_kafka_ListOffsets_response_merge rd_kafka_txn_require_states0 reportInvalidTypeVarUse
        rest_for_one search_path to_regclass traceparent validateOffsetCommit yes
        client_connection_check_interval epoll pg_stat_activity pyc
        idle_in_transaction_session_timeout pg_signal_backend
        effactor_rounds.items_at_end effactor_service effactor_signal_keys
        effactor_channels_by_expiry exception.type Traceparent
        hourly daily midnight weekly monthly yearly annually reboot
    """,
}
"""Names that are not in the library's code, by the reason why a text may use them."""

_QUOTED: Final = re.compile(r"(`+)([^`]+)\1")
_PATH: Final = re.compile(r"[\w.][\w./-]*(\.(py|pyi|lua|sql|md|toml)|/)")
_NAME: Final = re.compile(r"(?:await |@|\.)?([A-Za-z_]\w*(?:\.[A-Za-z_]\w*)*)(?:[(\[].*[)\]]|=)?")
_COMMENT: Final = re.compile(r"(?m)(?:^|(?<=  ))#.*(?:\n *#.*)*")  # with those on the next lines
_NEW_SCOPES: Final = (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)


@dataclass(frozen=True)
class Mention:
    """A text in backticks, and where its docstring or comment begins."""

    file: str
    line: int
    text: str

    def __str__(self) -> str:
        return f"{self.file}:{self.line}: `{self.text}`"


def defined_by(node: ast.AST) -> str | None:
    """Return the name that a node defines, imports or assigns."""
    match node:
        case ast.ClassDef() | ast.FunctionDef() | ast.AsyncFunctionDef():
            return node.name
        case ast.Name(ctx=ast.Store()):
            return node.id
        case ast.alias():
            return node.asname or node.name.partition(".")[0]
        case _:
            return None


def names_in_scope(scope: ast.AST) -> Iterator[str]:
    """List what a module or class defines, without looking into its functions and classes."""
    for node in ast.iter_child_nodes(scope):
        name = defined_by(node)
        if name is not None:
            yield name
        if not isinstance(node, _NEW_SCOPES):
            yield from names_in_scope(node)


def in_python(dotted: str) -> bool:
    """Tell whether the standard library has a name such as `asyncio.Task.cancel`."""
    if dotted.partition(".")[0] not in sys.stdlib_module_names:
        return False
    try:
        pkgutil.resolve_name(dotted)
    except ImportError, AttributeError:
        return False
    return True


def snake_case(name: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name).lower()


class Module:
    """One file of the library.

    Attributes:
        name: Its dotted name.
        top_level: What it defines or imports outside of functions and classes.
        variables: All names that it assigns or reads, also in functions and in examples.
        attributes: Each `variable.member` in its code.
        nodes: The other nodes of its syntax tree.
        mentions: Its texts in backticks.
    """

    def __init__(self, file: str, source: str) -> None:
        self.file = file
        path = file.removeprefix("interpreters/").removesuffix(".py").removesuffix("/__init__")
        self.name = path.replace("/", ".")
        tree = ast.parse(source)
        self.top_level = set(names_in_scope(tree))
        self.variables: set[str] = set()
        self.attributes: set[str] = set()
        self.nodes: list[ast.AST] = []
        self.mentions: list[Mention] = []
        for node in ast.walk(tree):
            match node:
                case ast.Name():
                    self.variables.add(node.id)
                case ast.Expr(value=ast.Constant(value=str(docstring))):
                    self._read_text(node.lineno, docstring)
                case ast.Attribute(value=ast.Name(id=variable)):
                    self.attributes.add(f"{variable}.{node.attr}")
                    self.nodes.append(node)
                case ast.Load() | ast.Store():
                    pass
                case _:
                    self.nodes.append(node)
        for comment in _COMMENT.finditer(source):
            line = source.count("\n", 0, comment.start()) + 1
            self._read_text(line, comment[0].replace("#", ""))

    def _read_text(self, line: int, text: str) -> None:
        for _, quoted in _QUOTED.findall(text):
            self.mentions.append(Mention(self.file, line, " ".join(quoted.split())))
        for example in re.findall(r"(?m)^\s*(?:>>>|\.\.\.) ([^#\n]*)", text):
            self.variables.update(re.findall(r"\w+", example))


class Library:
    """The names in the library's code."""

    def __init__(self, modules: list[Module], paths: set[str]) -> None:
        self.modules = modules
        self._paths = paths
        self._members: dict[str, set[str]] = defaultdict(set)  # by the name of a class
        self._bases: dict[str, set[str]] = defaultdict(set)
        self._imported: dict[str, str] = {}  # the full names of what comes from other packages
        self._strings: set[str] = set()
        self._names = {*keyword.kwlist, *keyword.softkwlist}
        for scope in FOREIGN_SCOPES:
            self._names.update(dir(pkgutil.resolve_name(scope)))
        for module in modules:
            self._names.update(module.name.split("."), module.top_level)
            for node in module.nodes:
                self._learn(node)

    def _learn(self, node: ast.AST) -> None:
        match node:
            case ast.ClassDef():
                self._learn_class(node)
            case ast.Import():
                for alias in node.names:
                    package = alias.name.partition(".")[0]
                    self._learn_import(package, package)
            case ast.ImportFrom(module=str(module)):
                package = module.partition(".")[0]
                self._learn_import(package, package)
                for alias in node.names:
                    self._learn_import(alias.name, f"{module}.{alias.name}")
            case ast.Attribute(attr=name) | ast.arg(arg=name) | ast.keyword(arg=str(name)):
                self._names.add(name)
            case ast.Constant(value=str(text)):
                self._strings.add(text)
            case _:
                pass

    def _learn_import(self, name: str, origin: str) -> None:
        if not origin.startswith("effactor"):
            self._imported[name] = origin
            self._names.add(name)

    def _learn_class(self, cls: ast.ClassDef) -> None:
        members = self._members[cls.name]
        members.update(names_in_scope(cls))
        for node in ast.walk(cls):
            match node:
                case ast.Attribute(value=ast.Name(id="self")):
                    members.add(node.attr)
                case _:
                    pass
        for base in cls.bases:
            without_arguments = ast.unparse(base).partition("[")[0]
            self._bases[cls.name].add(without_arguments)
        self._names.update(members, [cls.name])

    def missing(self, module: Module) -> list[Mention]:
        """List the mentions in a module that name nothing."""
        return [mention for mention in module.mentions if not self._exists(mention.text, module)]

    def _exists(self, text: str, module: Module) -> bool:
        if _PATH.fullmatch(text):
            return any(path.endswith(f"/{text}") for path in self._paths)
        named = _NAME.fullmatch(text)
        if named is None or named[1] in self._strings or named[1] in module.attributes:
            return True
        head, *rest = named[1].split(".")
        if not rest:
            return head in self._names or head in module.variables or in_python(head)
        return (
            self._in_a_module([head, *rest])
            or self._in_a_class(head, rest)
            or self._in_another_package(head, rest)
            or self._in_a_variable(head, rest, module)
        )

    def _modules_called(self, ending: str) -> list[Module]:
        return [module for module in self.modules if f".{module.name}".endswith(f".{ending}")]

    def _in_a_module(self, parts: list[str]) -> bool:
        if self._modules_called(".".join(parts)):
            return True
        for length in range(1, len(parts)):
            name, *rest = parts[length:]
            modules = self._modules_called(".".join(parts[:length]))
            is_defined = any(name in module.top_level for module in modules)
            if is_defined and (not rest or self._in_a_class(name, rest)):
                return True
        return False

    def _in_a_class(self, cls: str, parts: list[str]) -> bool:
        if cls not in self._members:
            return False
        member, *rest = parts
        if member in self._members[cls] or hasattr(object, member):
            return self._names.issuperset(rest)
        for base in self._bases[cls] - {cls}:
            if self._in_a_class(base, parts) or self._in_standard_library(base, parts):
                return True
        return False

    def _in_standard_library(self, name: str, parts: list[str]) -> bool:
        origin = self._imported.get(name, name)
        candidates = (origin, f"builtins.{name}", f"asyncio.{name}")
        return any(in_python(".".join([candidate, *parts])) for candidate in candidates)

    def _in_another_package(self, name: str, parts: list[str]) -> bool:
        package = self._imported.get(name, "").partition(".")[0]
        if package and package not in sys.stdlib_module_names:
            return name not in self._members  # a dependency may not be installed: no closer check
        return self._in_standard_library(name, parts)

    def _in_a_variable(self, variable: str, parts: list[str], module: Module) -> bool:
        if variable == "self":  # often the user's actor, so its class is not known
            return self._names.issuperset(parts)
        if not variable.islower():
            return False
        classes = [cls for cls in self._members if f"_{snake_case(cls)}".endswith(f"_{variable}")]
        if any(self._in_a_class(cls, parts) for cls in classes):
            return True
        if self._in_standard_library(variable.title(), parts):  # such as `task.cancel`
            return True
        if classes or self._modules_called(variable) or variable in sys.stdlib_module_names:
            return False
        is_known = variable in self._names or variable in module.variables
        return is_known and self._names.issuperset(parts)


def paths_in_repository() -> set[str]:
    """List files and folders; each begins with a slash, and a folder also ends with one."""
    files = [entry for entry in ROOT.iterdir() if entry.is_file()]
    for folder in ("effactor", "interpreters", "tests", "docs", "benchmarks"):
        files += (ROOT / folder).rglob("*.*")
    paths: set[str] = set()
    for file in files:
        relative = file.relative_to(ROOT)
        if "__pycache__" not in relative.parts:  # which stays behind when a package is moved
            paths.add(f"/{relative.as_posix()}")
            paths.update(f"/{folder.as_posix()}/" for folder in relative.parents)
    return paths


@pytest.fixture(scope="module")
def library() -> Library:
    files = [file for package in PACKAGES for file in sorted(package.rglob("*.py"))]
    modules = [Module(file.relative_to(ROOT).as_posix(), file.read_text("utf-8")) for file in files]
    return Library(modules, paths_in_repository())


def name_in(text: str) -> str:
    """Leave out the arguments and the like."""
    named = _NAME.fullmatch(text)
    return text if named is None else named[1]


def excepted_names() -> set[str]:
    return {name for names in EXCEPTIONS.values() for name in names.split()}


def test_each_name_in_a_docstring_or_comment_exists(library: Library) -> None:
    excepted = excepted_names()
    missing = [mention for module in library.modules for mention in library.missing(module)]
    stale = [str(mention) for mention in missing if name_in(mention.text) not in excepted]
    assert not stale, "\n".join(["these name nothing:", *stale])


def test_each_exception_is_still_mentioned(library: Library) -> None:
    mentioned = {name_in(mention.text) for module in library.modules for mention in module.mentions}
    assert excepted_names() - mentioned == set()


RIGHT_AND_STALE: Final[Mapping[str, tuple[str, str]]] = {
    "module": ("effactor.errors", "effactor.mistakes"),
    "module by its last parts": ("strategies.exhaustive", "world.exhaustive"),
    "file": ("exhaustive.py", "exhausting.py"),
    "file in a folder": ("strategies/exhaustive.py", "world/exhaustive.py"),
    "folder": ("strategies/", "tactics/"),
    "function of a module": ("explore.explore", "explore.simulate"),
    "member of a class": ("Simulation.settle", "Simulation.to_json"),
    "inherited member": ("Exhaustive.done", "Exhaustive.settle"),
    "member of a variable": ("system.spawn()", "system.to_json()"),
    "class": ("Simulation", "Simulacrum"),
    "function": ("free_ask(ref, message)", "free_request(ref, message)"),
    "parameter": ("max_delay=", "longest_lateness="),
    "name in the standard library": ("asyncio.sleep", "asyncio.slumber"),
}


@pytest.mark.parametrize(
    "template", ['"""See `{}`."""', "# See\n# `{}`.\n"], ids=["doc", "comment"]
)
@pytest.mark.parametrize("kind", RIGHT_AND_STALE)
def test_a_planted_stale_name_is_found(library: Library, kind: str, template: str) -> None:
    right, stale = RIGHT_AND_STALE[kind]
    file = "effactor/planted.py"
    assert library.missing(Module(file, template.format(right))) == []
    assert library.missing(Module(file, template.format(stale))) == [Mention(file, 1, stale)]
