"""`kajitori dashboard`."""

from pathlib import Path

import click

from kajitori.app.commands.options import WhyOptions
from kajitori.cli.help import Command
from kajitori.cli.options.cluster_choice import Use
from kajitori.cli.options.selection import find_target
from kajitori.cli.options.shared import cluster_options, lessons_option, user_kubeconfig_options

_EXAMPLES = (
    "kajitori dashboard                                   # open the dashboard in a browser",
    "kajitori dashboard --context production --read-only  # look, but change nothing",
    "kajitori test --nodes 3 -- kajitori dashboard        # a temporary cluster for the lessons (no root)",
    "kajitori test --etcd 3 -- kajitori dashboard         # one with three etcd members, for the lesson on Raft",
)


@click.command(cls=Command, examples=_EXAMPLES)
@click.option(
    "--port", type=click.IntRange(0, 65535), default=0, metavar="PORT", help="Port on 127.0.0.1. [default: a free one]"
)
@click.option("--no-browser", is_flag=True, help="Only print the URL.")
@click.option("--read-only", is_flag=True, help="Reject all changes, terminals in pods and port forwarding.")
@lessons_option
@user_kubeconfig_options
@cluster_options
def dashboard(
    *,
    port: int,
    no_browser: bool,
    read_only: bool,
    lessons: tuple[Path, ...],
    user: str,
) -> None:
    """Serve the web dashboard on loopback, until Ctrl-C.

    Every request runs as the user of the kubeconfig, which may be that of any cluster. The printed URL signs in one
    browser; after that, a new URL is printed.
    """
    access = WhyOptions(find_target(Use.READS, needs_data_dir=False), user)
    from kajitori.app.commands.dashboard import serve_dashboard

    serve_dashboard(access, port, click.echo, browser=not no_browser, read_only=read_only, lessons=lessons)
