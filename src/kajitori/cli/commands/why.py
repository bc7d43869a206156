"""`kajitori why`."""

import re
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
    "kajitori why http://shop.test/api  # follow a URL to its pods",
    "kajitori why pod/web-0 --to db/pg-0:5432   # does a NetworkPolicy block this?",
)


@click.command(cls=Command, examples=_EXAMPLES)
@click.argument("words", nargs=-1, metavar="[KIND/NAME | URL]")
@click.option(
    "-f",
    "--filename",
    "files",
    multiple=True,
    type=click.Path(path_type=Path, exists=True, allow_dash=True),
    metavar="FILE",
    help="Manifest or directory to try out; - for standard input. Repeatable.",
)
@click.option("--to", default="", metavar="[NAMESPACE/]POD:PORT", help="Explain a connection from the pod to this one.")
@click.option(
    "--protocol",
    type=click.Choice(("TCP", "UDP", "SCTP"), case_sensitive=False),
    metavar="NAME",
    help="Protocol of --to: TCP, UDP or SCTP. [default: TCP]",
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
    to: str,
    protocol: str | None,
    namespace: str,
    output: str,
    kubeconfig: Path | None,
    context_name: str,
    user: str,
    data_dir: Path,
) -> None:
    """Explain why a pod is pending or not running, or whether a manifest would fit.

    KIND is pod, deployment, replicaset, statefulset, daemonset, job, cronjob, replicationcontroller or service. A name
    without a kind is that of a pod. With a URL or --to, explain where traffic goes and what blocks it.
    """
    from kajitori.why.text import render

    application: Application = context.obj
    is_explicit = context.get_parameter_source("data_dir") is ParameterSource.COMMANDLINE
    options = WhyOptions(data_dir, is_explicit, kubeconfig, context_name, user, namespace)
    if bool(words) == bool(files):
        raise click.UsageError("give either KIND/NAME or -f FILE")
    if protocol and not to:
        raise click.UsageError("--protocol needs --to")
    if to or (len(words) == 1 and "://" in words[0]):
        if to:
            chain = application.why_connection(options, *_connection(words, to), protocol or "TCP")
        else:
            chain = application.why_url(options, words[0])
        if output == "text":
            click.echo(chain.text())
        else:
            print_json(chain.document())
        return
    found = application.why_manifests(options, files) if files else [application.why(options, *_kind_and_name(words))]
    if output == "text":
        click.echo("\n\n".join(map(render, found)))
    elif files:
        print_json({"ok": all(each.ok for each in found), "items": [each.document() for each in found]})
    else:
        print_json(found[0].document())


def _connection(words: tuple[str, ...], to: str) -> tuple[str, tuple[str, str], str]:
    """The source's name, the target's namespace and name, and the port."""
    kind, source = _kind_and_name(words) if words else ("", "")
    if kind.lower() not in ("pod", "pods", "po"):
        raise click.UsageError("--to needs a pod as the source: give pod/NAME")
    if (target := re.fullmatch(r"(?:([^/:]+)/)?([^/:]+):([^/:]+)", to)) is None:
        raise click.UsageError(f"--to {to}: must be POD:PORT or NAMESPACE/POD:PORT")
    return source, (target[1] or "", target[2]), target[3]


def _kind_and_name(words: tuple[str, ...]) -> tuple[str, str]:
    parts = "/".join(words).split("/")
    if len(parts) > 2 or not all(parts):
        raise click.UsageError(f"{' '.join(words)!r}: give one object as KIND/NAME, and its namespace with -n")
    return parts[0] if len(parts) == 2 else "pod", parts[-1]
