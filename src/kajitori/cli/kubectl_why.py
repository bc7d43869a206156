"""The console script `kubectl-why`, which kubectl runs as `kubectl why`."""

import sys
from pathlib import Path
from typing import Any

import click

from kajitori.app.commands.options import Target, WhyOptions
from kajitori.cli.commands.why import EXAMPLES, print_response, why
from kajitori.cli.help import Command
from kajitori.cli.main import run
from kajitori.cli.options.connection import normalize_switches
from kajitori.cli.options.selection import kubectl_target, selection
from kajitori.kit.system.console import use_utf8

_IGNORED_VALUES = ("-v --v", "--vmodule", "--log-flush-frequency", "--kuberc", "--profile", "--profile-output")
_IGNORED_SWITCHES = ("--match-server-version", "--warnings-as-errors")


def _declare_ignored(flags: str) -> click.Option:
    """A global flag of kubectl that concerns only kubectl itself."""

    def warn(_context: click.Context, _parameter: click.Parameter, value: object) -> None:
        if value:
            click.echo(f"warning: {flags.split()[0]} has no effect on kubectl why", err=True)

    is_flag = flags in _IGNORED_SWITCHES
    return click.Option(flags.split(), is_flag=is_flag, hidden=True, expose_value=False, callback=warn)


@click.command(
    "kubectl why",
    cls=Command,
    help=why.help,
    params=[
        *(each for each in why.params if not {"--data-dir", "--name"} & set(each.opts)),
        *map(_declare_ignored, (*_IGNORED_VALUES, *_IGNORED_SWITCHES)),
    ],
    examples=[each.replace("kajitori", "kubectl") for each in EXAMPLES],
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 120},
)
def plugin(*, user: str, namespace: str, **flags: Any) -> None:
    given = selection()
    context = given.context_name or ""
    target = Target(Path(), (given.kubeconfig,), context) if given.kubeconfig else kubectl_target(Path(), context)
    print_response(WhyOptions(target, user, namespace), **flags)


def main() -> None:
    use_utf8()
    sys.argv[1:] = normalize_switches(sys.argv[1:], *_IGNORED_SWITCHES)
    sys.exit(run(plugin))
