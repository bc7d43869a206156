"""The commands about the program itself: `version`, `completion`, `help` and `reference`."""

import click

from kajitori.cli.help import Command
from kajitori.cli.options.shared import output_option
from kajitori.cli.output import print_json, print_table
from kajitori.cli.reference import markdown


@click.command(cls=Command)
@output_option
def version(output: str) -> None:
    """Print the versions of Kajitori, Kubernetes and Python."""
    from kajitori.kit.version import program_versions

    found = program_versions()
    if output == "json":
        print_json(found)
    else:
        print_table((f"{name.capitalize()}:", value) for name, value in found.items())


@click.command(
    cls=Command,
    examples=(
        "source <(kajitori completion bash)    # in ~/.bashrc",
        "source <(kajitori completion zsh)     # in ~/.zshrc, after compinit",
        "kajitori completion fish > ~/.config/fish/completions/kajitori.fish",
    ),
)
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]), metavar="SHELL")
@click.pass_context
def completion(context: click.Context, shell: str) -> None:
    """Print the shell completion script for bash, zsh or fish."""
    from click.shell_completion import get_completion_class

    script = get_completion_class(shell)
    assert script is not None
    click.echo(script(context.find_root().command, {}, "kajitori", "_KAJITORI_COMPLETE").source())


@click.command(cls=Command)
@click.argument("command", nargs=-1)
@click.pass_context
def help(context: click.Context, command: tuple[str, ...]) -> None:
    """Show the help of a command."""
    shown = context.find_root()
    for name in command:
        below = shown.command.get_command(shown, name) if isinstance(shown.command, click.Group) else None
        if below is None:
            shown.fail(f"No such command {name!r}.")
        shown = click.Context(below, shown, name)
    click.echo(shown.get_help())


@click.command(cls=Command, hidden=True)
@click.pass_context
def reference(context: click.Context) -> None:
    """Print the command reference of docs/reference/configuration.md."""
    root = context.find_root().command
    assert isinstance(root, click.Group)
    click.echo(markdown(root), nl=False)
