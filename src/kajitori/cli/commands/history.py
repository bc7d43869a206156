"""`kajitori history`."""

from dataclasses import asdict
from pathlib import Path

import click
from click.core import ParameterSource

from kajitori.cli.help import Command
from kajitori.cli.interface import Application, HistoryQuery, WhyOptions
from kajitori.cli.options.shared import data_dir_option, output_option, user_kubeconfig_options
from kajitori.cli.output import print_json

_EXAMPLES = (
    "kajitori history deployment/web -n shop    # who changed what, and when",
    "before=$(kajitori history)",
    'kajitori history --since "$before" deployments',
)
_OF_ONE_OBJECT = ("namespace", "limit", "status", "user")


@click.command(cls=Command, examples=_EXAMPLES)
@data_dir_option
@click.option("--since", default="", metavar="REVISION", help="Revision (resourceVersion) to compare from.")
@click.option("--until", default="", metavar="REVISION", help="Revision to compare to. [default: the current one]")
@click.option("-n", "--namespace", default="", metavar="NAME", help="Namespace. [default: that of the context]")
@click.option(
    "--limit", type=click.IntRange(1, 10_000), default=50, metavar="N", help="Most changes to show. [default: 50]"
)
@click.option("--status", is_flag=True, help="Also show updates of the object's status.")
@user_kubeconfig_options
@output_option
@click.argument("kinds", nargs=-1, metavar="[KIND/NAME | KINDS...]")
@click.pass_context
def history(
    context: click.Context,
    *,
    data_dir: Path,
    since: str,
    until: str,
    namespace: str,
    limit: int,
    status: bool,
    kubeconfig: Path | None,
    context_name: str,
    user: str,
    output: str,
    kinds: tuple[str, ...],
) -> None:
    """Show who changed an object and when, or compare objects at two revisions.

    With KIND/NAME, list the object's changes from the API server's journal. Otherwise compare KINDS, or all kinds
    except Leases and Events, with their state at --since; without --since, print the current revision. The values of
    Secrets are redacted.
    """
    application: Application = context.obj
    source = context.get_parameter_source
    is_explicit = source("data_dir") is ParameterSource.COMMANDLINE
    options = WhyOptions(data_dir, is_explicit, kubeconfig, context_name, user, namespace)
    if any("/" in word for word in kinds):
        query = HistoryQuery(*_object(kinds), _revision("--since", since), _revision("--until", until), limit, status)
        _print_history(application, options, query, output)
    elif any(source(name) is ParameterSource.COMMANDLINE for name in _OF_ONE_OBJECT):
        raise click.UsageError("-n, --limit, --status and --as need an object: give KIND/NAME")
    elif not since:
        revision = application.revision(options)
        if output == "json":
            print_json({"revision": revision})
        else:
            click.echo(revision)
    elif output == "json":
        changes = application.history(options, since, until, kinds)
        print_json({"changes": [asdict(change) for change in changes]})
    else:
        for change in application.history(options, since, until, kinds):
            click.echo(change.diff, nl=False)


def _print_history(application: Application, options: WhyOptions, query: HistoryQuery, output: str) -> None:
    from kajitori.history.text import render

    found = dict(application.object_history(options, query))
    if output == "json":
        print_json(found)
    else:
        click.echo(render(found, with_status=query.with_status))


def _object(words: tuple[str, ...]) -> tuple[str, str]:
    kind, _, name = words[0].partition("/")
    if len(words) > 1 or not kind or not name or "/" in name:
        raise click.UsageError(f"{' '.join(words)!r}: give one object as KIND/NAME, and its namespace with -n")
    return kind, name


def _revision(option: str, text: str) -> int:
    if text and not (text.isascii() and text.isdigit() and len(text) < 19):
        raise click.UsageError(f"{option} {text}: must be a revision, as `kajitori history` prints it")
    return int(text or 0)
