"""`kajitori why`."""

import sys
from dataclasses import replace
from pathlib import Path

import click

from kajitori.cli.help import Command
from kajitori.cli.options.selection import select_access
from kajitori.cli.options.shared import data_dir_option, output_option, user_kubeconfig_options
from kajitori.cli.output import print_json

_EXAMPLES = (
    "kajitori why -A                    # everything that is broken, by root cause",
    "kajitori why pod/web-0 -n shop     # why is it pending, or why does it run on this node?",
    "kajitori why deployment/web        # follow a workload down to the cause",
    "kajitori why -f app.yaml           # would this fit? Nothing is created",
    "kajitori why http://shop.test/api  # follow a URL to its pods",
    "kajitori why pod/web-0 --to db/pg-0:5432   # does a NetworkPolicy block this?",
    "kajitori why can-i list pods --as jane     # which binding is missing?",
)


@click.command(cls=Command, examples=_EXAMPLES)
@click.argument("words", nargs=-1, metavar="[KIND/NAME | URL | can-i VERB RESOURCE]")
@click.option(
    "-f",
    "--filename",
    "files",
    multiple=True,
    type=click.Path(path_type=Path, exists=True, allow_dash=True),
    metavar="FILE",
    help="Manifest or directory to try out; - for standard input. Repeatable.",
)
@click.option(
    "--to",
    default="",
    metavar="[NAMESPACE/]NAME:PORT",
    help="Explain a connection from the pod to this pod or Service.",
)
@click.option(
    "--protocol",
    type=click.Choice(("TCP", "UDP", "SCTP"), case_sensitive=False),
    metavar="NAME",
    help="Protocol of --to: TCP, UDP or SCTP. [default: TCP]",
)
@click.option("-n", "--namespace", default="", metavar="NAME", help="Namespace. [default: that of the context]")
@click.option("-A", "--all-namespaces", is_flag=True, help="Scan the whole cluster.")
@click.option("--exit-code", is_flag=True, help="Exit with 1 unless the result is ok, as a scan always does.")
@click.option("--no-exec", is_flag=True, help="Do not run cat in containers to read their listening ports.")
@output_option
@user_kubeconfig_options
@data_dir_option
def why(
    *,
    words: tuple[str, ...],
    files: tuple[Path, ...],
    to: str,
    protocol: str | None,
    namespace: str,
    all_namespaces: bool,
    exit_code: bool,
    no_exec: bool,
    output: str,
    kubeconfig: Path | None,
    context_name: str,
    user: str,
    data_dir: Path,
) -> None:
    """Find the root cause of what is broken, and a fix.

    Without an argument, list the findings of a namespace; the exit code is then 1 if there are any, or if not all could
    be checked. KIND is any kind, as for kubectl; a name without a kind is that of a pod. With a URL or --to, explain
    where traffic goes and what blocks it. With can-i, or with the text of a Forbidden error, explain a denied request.
    """
    from kajitori.why.arguments import BadArguments, checked_request, connection, kind_and_name
    from kajitori.why.text import render, render_scan

    options = replace(select_access(data_dir, kubeconfig, context_name, user, namespace), may_exec=not no_exec)
    try:
        request = checked_request(
            words,
            has_files=bool(files),
            to=to,
            protocol=protocol or "",
            user=user,
            namespace=namespace,
            all_namespaces=all_namespaces,
        )
        route = connection(words, to) if to else None
        is_url = len(words) == 1 and "://" in words[0] and not request
        subject = kind_and_name(words) if words and not (request or is_url) else ("", "")
    except BadArguments as error:
        raise click.UsageError(str(error)) from None
    if route or is_url:
        if route:
            from kajitori.app.commands.why import why_connection

            chain = why_connection(options, *route, protocol or "TCP")
        else:
            from kajitori.app.commands.why import why_url

            chain = why_url(options, words[0])
        text, document = chain.text(), chain.document()
    elif files:
        from kajitori.app.commands.why import why_manifests

        found = why_manifests(options, files)
        text = "\n\n".join(map(render, found))
        document = {"ok": all(each.ok for each in found), "items": [each.document() for each in found]}
    elif words:
        if request:
            from kajitori.app.commands.why import why_denied

            one = why_denied(options, request, all_namespaces=all_namespaces)
        else:
            from kajitori.app.commands.why import why as run_why

            one = run_why(options, *subject)
        text, document = render(one), one.document()
    else:
        from kajitori.app.commands.why import why_scan

        scan = why_scan(options, all_namespaces=all_namespaces)
        text, document, exit_code = render_scan(scan), scan.document(), True
    if output == "text":
        click.echo(text)
    else:
        print_json(document)
    if exit_code and not document["ok"]:
        sys.exit(1)
