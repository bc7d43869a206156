"""`kajitori why`."""

from pathlib import Path

import click
from click.core import ParameterSource

from kajitori.cli.help import Command
from kajitori.cli.interface import Application, WhyOptions
from kajitori.cli.options.shared import data_dir_option, output_option, user_kubeconfig_options
from kajitori.cli.output import print_json

_EXAMPLES = (
    "kajitori why pod/web-0 -n shop     # why is it pending, or why does it run on this node?",
    "kajitori why deployment/web        # follow a workload down to the cause",
    "kajitori why -f app.yaml           # would this fit? Nothing is created",
)


@click.command(cls=Command, examples=_EXAMPLES)
@click.argument("words", nargs=-1, metavar="[KIND/NAME]")
@click.option(
    "-f",
    "--filename",
    "files",
    multiple=True,
    type=click.Path(path_type=Path, exists=True, allow_dash=True),
    metavar="FILE",
    help="Manifest or directory to try out; - for standard input. Repeatable.",
)
@click.option("-n", "--namespace", default="", metavar="NAME", help="Namespace. [default: that of the context]")
@output_option
@user_kubeconfig_options
@data_dir_option
@click.pass_context
def why(
    context: click.Context,
    *,
    words: tuple[str, ...],
    files: tuple[Path, ...],
    namespace: str,
    output: str,
    kubeconfig: Path | None,
    context_name: str,
    user: str,
    data_dir: Path,
) -> None:
    """Explain why a pod is pending or not running, or whether a manifest would fit.

    KIND is pod, deployment, replicaset, statefulset, daemonset, job, cronjob or replicationcontroller. A name without
    a kind is that of a pod.
    """
    from kajitori.why.text import render

    application: Application = context.obj
    is_explicit = context.get_parameter_source("data_dir") is ParameterSource.COMMANDLINE
    options = WhyOptions(data_dir, is_explicit, kubeconfig, context_name, user, namespace)
    if bool(words) == bool(files):
        raise click.UsageError("give either KIND/NAME or -f FILE")
    found = application.why_manifests(options, files) if files else [application.why(options, *_kind_and_name(words))]
    if output == "text":
        click.echo("\n\n".join(map(render, found)))
    elif files:
        print_json({"ok": all(each.ok for each in found), "items": [each.document() for each in found]})
    else:
        print_json(found[0].document())


def _kind_and_name(words: tuple[str, ...]) -> tuple[str, str]:
    parts = "/".join(words).split("/")
    if len(parts) > 2 or not all(parts):
        raise click.UsageError(f"{' '.join(words)!r}: give one object as KIND/NAME, and its namespace with -n")
    return parts[0] if len(parts) == 2 else "pod", parts[-1]
