"""Sphinx configuration. The build needs no network: there is no intersphinx."""

import collections.abc
import json
import re
import shutil
import sys
import tomllib
import typing
from html import escape
from importlib import import_module
from importlib.metadata import version as installed_version
from pathlib import Path
from typing import TYPE_CHECKING, override

from docutils import nodes
from sphinx import addnodes
from sphinx.domains.python import PyFunction
from sphinx.util.docutils import SphinxDirective

if TYPE_CHECKING:
    from docutils.nodes import Element, TextElement, reference
    from sphinx.addnodes import pending_xref
    from sphinx.application import Sphinx
    from sphinx.environment import BuildEnvironment

project = "effactor"
author = "the effactor authors"
version = release = installed_version("effactor")

sys.path.append(str(Path(__file__).with_name("_links")))
extensions = [
    "first_mentions",
    "myst_nb",
    "sphinx.ext.autodoc",
    "sphinx.ext.napoleon",
    "sphinx_copybutton",
]
exclude_patterns = ["_build", "**/.ipynb_checkpoints"]
templates_path = ["_search"]

html_theme = "furo"
html_title = "effactor"
html_favicon = "_static/favicon.svg"
# `make docs` puts the libraries for diagrams and for the search into the second folder.
html_static_path = ["_static", f"{sys.prefix}/share/scripts"]
html_css_files = ["site.css"]
html_copy_source = False
html_show_copyright = False
html_theme_options = {
    "light_css_variables": {"color-input": "#f3f4f7", "color-output-line": "#b8c0d4"},
    "dark_css_variables": {"color-input": "#1f2229", "color-output-line": "#4a5268"},
}
pygments_dark_style = "github-dark-high-contrast"

# Only input has a button, which copies it without prompts and without what it printed.
copybutton_selector = ", ".join(
    f"div.highlight-{language} pre"
    for language in ("python", "pycon", "console", "sh", "yaml", "toml")
)
copybutton_prompt_text = r">>> |\.\.\. |\$ "
copybutton_prompt_is_regexp = True

myst_enable_extensions = ["colon_fence", "deflist"]
# Every heading down to this level can be linked to.
myst_heading_anchors = 3
# GitHub draws ```mermaid fences; Sphinx does too.
myst_fence_as_directive = ["mermaid"]

# The stored outputs have no diagrams. So the build runs the notebooks, which is also their test.
nb_execution_mode = "force"
nb_execution_in_temp = True
nb_execution_raise_on_error = True
nb_execution_show_tb = True
nb_execution_timeout = 300
nb_merge_streams = True

# Docstrings write code between single backticks.
default_role = "literal"
autodoc_member_order = "bysource"
autodoc_typehints_format = "short"
# The signature shows the types; a docstring does not repeat them.
autodoc_typehints = "signature"
# A longer signature gets one line for each parameter.
python_maximum_signature_line_length = 88
toc_object_entries_show_parents = "hide"
# A class whose docstring lists its attributes would else describe them twice.
napoleon_use_ivar = True

nitpicky = True
# Where two public modules have a name, the first is linked to: no reason to stop.
suppress_warnings = ["ref.python"]
# What other projects document cannot be linked to without their inventories: names
# given by their module, names that annotations give bare, type variables.
_elsewhere = [
    *sys.stdlib_module_names,
    *("hypothesis", "returns", "st", "typing_extensions"),
    *("langchain_core", "opentelemetry", "pydantic", "pydantic_ai", "sqlalchemy", "temporalio"),
]
_bare = [
    *(*vars(typing), *vars(collections.abc)),
    *("Executor", "Future", "IOResult", "Maybe", "Path", "Result", "UUID"),
    *("AbstractAgent", "AgentRunResult", "UserContent", "ContextVar", "MeterProvider"),
    *("Client", "datetime", "timedelta", "tzinfo"),
    *("CancelledError", "PathLike", "TracerProvider", "UnionType", "deque"),
    *("async_sessionmaker", "sessionmaker", "TypeForm", "futures.Future"),
]
# Private bases of public classes, and the types of what only interpreters read.
_private = [
    *("Node", "FunctionValue", "Handle", "Iterated", "Messages", "ResultLikeProgram"),
    *("DeferredState", "QueueState", "SemaphoreState", "Strategies", "Table", "_Stepper"),
    *("Pulled", "_Record", "_TypeAndKey", "Props", "System", "TaskMessage"),
    *("AppSystem", "Definition", "EventConsumer", "OwnDefinition", "Running", "TestedAgent"),
    *("TopicLike", "SubscriptionLike", "FlowLike", "Placement", "PlainTable"),
    *("CoordinationHandle", "HandledMessage", "HandlerEntry", "ProgramNode"),
    *("_NoTruthValue", "_WeaklyReferenced"),
    *(
        "MessageMetadata",
        "ReplyRules",
        "IncomingEvent",
        "OutgoingEvent",
        "Fn",
        "ActorMethod",
        "ActorMethodDecorator",
        "HandlerOf",
        "PlainHandlerOf",
        "Services",
    ),
    *("AgentOptions", "Carried", "Hosts", "Pipe", "RealServers", "RunOptions"),
    *("AgentLoop", "DurableJoinOptions", "JoinSource", "Step", "_Refusing"),
    *("AppTables", "BaseTable", "FailureDetails", "ObservedRun", "RunningHost", "TableDefinition"),
    *("_AsyncDecorator", "_Decorator"),
    *("AnyFunction", "BrokerBackend"),
]
# What constructors that users never call name, and aliases of literals.
_aliases = [
    *("World", "SimulatedWorld", "TaskOrder", "Kind", "Mode", "Unknown", "Outcome", "Partition"),
    "RunView",
    *("Items", "Permission", "Where", "Recoverable", "Anchor", "Script", "Conditions"),
    *("ScriptChooser", "AnAgent", "Names", "Catalogue", "LayerFlow", "Many", "Member", "Runnable"),
    *("StreamItem", "TaskEventType", "Literal", "Asking", "Redact", "Scenario"),
    *("Actors", "Contents", "State", "Streaming", "Built", "Method", "Sending"),
    *("VirtualAskOptions", "VirtualStreamOptions", "Headers", "Timestamp"),
    *("AskingChild", "AskingSeveral", "StreamingChild", "Times", "Target"),
    *("Key", "Plain", "GroupMember", "Sink", "LogLevel", "Published", "Duration", "StoredValue"),
]
nitpick_ignore_regex = [
    (r"py:.*", rf"({'|'.join(_elsewhere)})(\..+)?"),
    (r"py:.*", rf"({'|'.join(_bare)})"),
    (r"py:(class|obj)", rf"(.*\.)?({'|'.join(_private)})"),
    (r"py:(class|obj)", r"(.*\.)?_?([A-Z]\d?|(In|Out)\d?)(_co|_contra)?"),
    (r"py:(class|obj)", r"(.*\.)?P\.(args|kwargs)"),
    (r"py:(class|obj)", rf"(.*\.)?({'|'.join(_aliases)})"),
    (r"py:(class|obj)", r"(dict|tuple|Callable|Mapping)\[.*"),
]

# The first of them that has a name is linked to.
_public_modules = (
    *("programs", "schedules", "coordination", "actors", "topics", "streams", "events", "errors"),
    *("interpreters", "durable", "brokers", "redis", "hosts"),
    *("faults", "traces", "testing", "middleware", "agents"),
    *("flow", "moa", "sqlalchemy", "django", "stream_agents", "compat.messaging", "compat.autogen"),
)


def link_to_public_name(
    app: Sphinx, env: BuildEnvironment, node: pending_xref, contnode: TextElement
) -> Element | reference | None:
    """Link a name given by its private module, or by none, to where it is documented.

    Annotations may name a class by the module that defines it
    (``effactor.programs._program.Program``); the pages document it where users import it.
    """
    if node.get("refdomain") != "py":
        return None
    name = str(node["reftarget"]).rpartition(".")[2]
    python = env.domains.python_domain
    for module in (*(f"effactor.{each}" for each in _public_modules), "effactor"):
        if f"{module}.{name}" in python.objects:
            return python.resolve_xref(
                env,
                str(node["refdoc"]),
                app.builder,
                # Not the role that was asked for: a type alias is data, its users say class.
                "obj",
                f"{module}.{name}",
                node,
                contnode,
            )
    return None


class Mermaid(SphinxDirective):
    """A diagram, drawn by the browser: see `_static/diagrams.js`."""

    has_content = True

    @override
    def run(self) -> list[nodes.Node]:
        """Leave the source to the script."""
        source = escape("\n".join(self.content))
        return [nodes.raw("", f'<pre class="mermaid">{source}</pre>', format="html")]


def load_mermaid(
    app: Sphinx, page: str, template: str, context: object, doctree: nodes.document | None
) -> None:
    """Load the script, which is large, only where there are diagrams."""
    if doctree and any('class="mermaid"' in node.astext() for node in doctree.findall(nodes.raw)):
        app.add_js_file("mermaid.min.js")
        app.add_js_file("diagrams.js")


def mark_drawings(app: Sphinx, doctree: nodes.document, page: str) -> None:
    """Mark the blocks whose lines must not wrap on a small screen: see `_static/site.css`."""
    for block in doctree.findall(nodes.literal_block):
        if re.search(r"(?m)(^.*[|│├└].*\n?){2}", block.astext()):
            block["classes"].append("drawing")


def sections(doctree: nodes.document) -> list[dict[str, str]]:
    """List the sections of a page, and the names that a reference page documents."""
    found: list[dict[str, str]] = []
    for node in doctree.findall():
        if isinstance(node, (nodes.section, addnodes.desc_signature)) and node["ids"]:
            anchor = f"#{node['ids'][0]}" if found else ""
            heading = node.get("fullname") or node[0].astext()
            found.append({"id": anchor, "headings": heading, "text": ""})
        elif found and isinstance(node, (nodes.paragraph, nodes.term)):
            found[-1]["text"] += node.astext() + "\n"
    return found


def split_terms(text: str) -> list[str]:
    """Split a list of `_search/terms.toml` at its commas."""
    return re.split(r",\s+", text) if text else []


def write_search_data(app: Sphinx, exception: Exception | None) -> None:
    """Write what `_static/search.js` searches: a script, which also loads from a file."""
    if exception or app.builder.name != "html":
        return
    terms = tomllib.loads(
        Path(__file__).with_name("_search").joinpath("terms.toml").read_text("utf-8")
    )
    pages = [
        {
            "id": page,
            "title": app.env.titles[page].astext(),
            "first": split_terms(terms.get(page, {}).get("first", "")),
            "terms": split_terms(", ".join(terms.get(page, {}).values())),
            "sections": sections(app.env.get_doctree(page)),
        }
        for page in sorted(app.env.found_docs)
    ]
    script = f"const PAGES = {json.dumps(pages, separators=(',', ':'))};\n"
    (Path(app.outdir) / "_static/search-data.js").write_text(script, "utf-8")


def leave_out_rules(
    _app: Sphinx, what: str, _name: str, _value: object, _options: object, lines: list[str]
) -> None:
    """Leave out of a module's docstring what is for contributors: which code belongs there."""
    if what == "module":
        starts = [number for number, line in enumerate(lines) if line.startswith("Belongs here:")]
        del lines[min(starts, default=len(lines)) :]


# The modules before a name, as in `effactor.actors._ref.ActorRef`.
_modules_of_a_name = re.compile(r"~?\b(effactor\w*|collections|concurrent|typing)(\.[a-z_]\w*)*\.")


def shorten_types_of_attributes(
    _app: Sphinx, _what: str, _name: str, _value: object, _options: object, lines: list[str]
) -> None:
    """Leave out the modules that napoleon writes in the types of attributes; most are private."""
    for number, line in enumerate(lines):
        if line.startswith(":vartype "):
            lines[number] = _modules_of_a_name.sub("", line)


def shorten_signatures(
    _app: Sphinx,
    _what: str,
    _name: str,
    _value: object,
    _options: object,
    signature: str | None,
    result: str | None,
) -> tuple[str, str | None] | None:
    """Leave out private parameters, and values such as `<factory>` that Sphinx cannot parse."""
    if signature is None:
        return None
    signature = re.sub(r", _\w+: [^=]+ = (None|\(\)|''|<factory>)", "", signature)
    signature = re.sub(r"<class '(\w+)'>", r"\1", signature)
    return re.sub(r"<.*?>(?=[],)])", "...", signature), result


class FunctionWithParamSpec(PyFunction):
    """Repairs `P.args` and `P.kwargs`, which autodoc writes as the unparsable `~typing.~P`.

    The event `autodoc-process-signature` cannot do that, because it does not see overloads. Delete
    this class when the test of signatures in `tests/docs/test_pages.py` passes without it.
    """

    @override
    def get_signatures(self) -> list[str]:
        """Return the signature of each overload."""
        return [
            re.sub(r"(args|kwargs): ~typing\.~P", r"\1: P.\1", signature).replace("[~P]", "P")
            for signature in super().get_signatures()
        ]


def keep_out_of_sidebar(app: Sphinx, _doctree: nodes.document) -> None:
    """Let these pages be in no table of contents: other pages link to them."""
    pages = r"api/|examples/|notebooks/|[A-Z]+$"
    if re.match(pages, app.env.docname):
        app.env.metadata[app.env.docname]["orphan"] = True


def copy_notebooks(app: Sphinx) -> None:
    """Put the notebooks among the pages, because Sphinx reads nothing outside of its folder."""
    copies = Path(app.srcdir, "notebooks")
    shutil.rmtree(copies, ignore_errors=True)
    shutil.copytree(Path(app.srcdir).parent / "notebooks", copies)


def link_to_copies_of_notebooks(_app: Sphinx, _page: str, source: list[str]) -> None:
    """Let a link that works in the repository lead to the notebook's page."""
    source[0] = source[0].replace("](../../notebooks/", "](../notebooks/")


def load_lazy_names(app: Sphinx) -> None:
    """Load all names of the public modules, because autodoc finds only those that `dir` lists."""
    for page in Path(app.srcdir, "api").glob("*.md"):
        for name in re.findall(r"automodule:: (\S+)", page.read_text(encoding="utf-8")):
            module = import_module(name)
            for public_name in getattr(module, "__all__", ()):
                getattr(module, public_name)


def setup(app: Sphinx) -> None:
    """Register what is above."""
    app.connect("builder-inited", copy_notebooks)
    app.connect("builder-inited", load_lazy_names)
    app.connect("source-read", link_to_copies_of_notebooks)
    app.connect("missing-reference", link_to_public_name)
    app.connect("autodoc-process-docstring", leave_out_rules)
    app.connect("autodoc-process-docstring", shorten_types_of_attributes, priority=600)
    app.connect("autodoc-process-signature", shorten_signatures)
    app.add_directive_to_domain("py", "function", FunctionWithParamSpec, override=True)
    app.add_directive("mermaid", Mermaid)
    app.connect("html-page-context", load_mermaid)
    app.connect("doctree-read", keep_out_of_sidebar)
    app.connect("doctree-resolved", mark_drawings)
    app.connect("build-finished", write_search_data)
