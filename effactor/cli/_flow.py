"""`effactor flow`: check and draw YAML or JSON flow files, and print their schema."""

import json
from functools import partial
from pathlib import Path

import click

import effactor.cli._console as console
from effactor.cli._console import FAILURE, SUCCESS, WrongInput

_FILE = click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
_REGISTRY = click.option(
    "--registry",
    "modules",
    metavar="MODULE",
    multiple=True,
    help="Module with the agents and functions of the flow. It can be given several times.",
)


@click.group(
    # We print the help ourselves. Click would raise it as a `NoArgsIsHelpError`, which our `main`
    # would squeeze into one line. This can be removed if click stops treating the help as an error:
    # https://github.com/pallets/click/blob/8.5.1/src/click/core.py
    no_args_is_help=False,
    invoke_without_command=True,
    # Spell out the usage line, because older click releases do not show COMMAND as optional. This
    # argument can be removed once we require a release that does, such as:
    # https://github.com/pallets/click/blob/8.5.1/src/click/core.py
    subcommand_metavar="[COMMAND] [ARGS]...",
)
@click.pass_context
def flow(context: click.Context) -> None:
    """Check and draw flows in YAML or JSON.

    \b
    effactor flow validate pipeline.yaml --registry shop.agents
    effactor flow draw pipeline.yaml --registry shop.agents > pipeline.mmd
    effactor flow schema --registry shop.agents > flow.schema.json
    """  # noqa: D301 - \b is click's mark for lines to keep
    if context.invoked_subcommand is None:
        click.echo(context.get_help())


@flow.command(short_help="Check a flow without running it.")
@_FILE
@_REGISTRY
@console.json_option
def validate(file: Path, modules: tuple[str, ...], *, as_json: bool) -> int:
    """Check the syntax, the names and the types of a flow.

    The flow does not run. Exit status 1 means that the flow has an error.
    """
    from effactor.cli._flow_files import is_json, read_file
    from effactor.flow import BadFlow
    from effactor.flow._serialization.json_yaml import check_text

    check = partial(check_text, is_json=is_json(file))
    try:
        problems = [str(problem) for problem in read_file(file, modules, check)]
    except BadFlow as error:
        problems = list(error.problems)
    if as_json:
        console.text(json.dumps({"file": str(file), "ok": not problems, "problems": problems}))
    elif problems:
        console.text("\n".join(f"{file}: {problem}" for problem in problems))
    else:
        console.text(f"{file}: no problems")
    return FAILURE if problems else SUCCESS


@flow.command(short_help="Draw a flow.")
@_FILE
@_REGISTRY
def draw(file: Path, modules: tuple[str, ...]) -> None:
    """Draw a flow as a Mermaid diagram."""
    from effactor.cli._flow_files import is_json, read_file
    from effactor.flow import BadFlow, to_mermaid
    from effactor.flow._serialization.json_yaml import from_json, from_yaml

    read = from_json if is_json(file) else from_yaml
    try:
        flow = read_file(file, modules, read)
    except BadFlow as error:
        raise WrongInput(f"{file}: {error.problems[0]}") from None
    console.document(to_mermaid(flow).rstrip("\n"))


@flow.command("schema", short_help="Print the JSON Schema of flows.")
@_REGISTRY
def print_schema(modules: tuple[str, ...]) -> None:
    """Print the JSON Schema of flow files, for editors."""
    from effactor.cli._flow_files import registry_of
    from effactor.flow._serialization.schema import schema

    registry = registry_of(modules) if modules else None
    console.text(json.dumps(schema(registry), indent=2))
