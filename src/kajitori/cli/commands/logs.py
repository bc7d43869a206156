"""`kajitori logs`."""

import sys
from pathlib import Path

import click

from kajitori.app.commands.entering import enter_sandbox
from kajitori.cli.help import Command
from kajitori.cli.options.cluster_choice import Use
from kajitori.cli.options.selection import find_target
from kajitori.cli.options.shared import NEW_FILE, data_dir_option
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError


def _complete(context: click.Context, _parameter: click.Parameter, typed: str) -> list[str]:
    try:
        from kajitori.app.commands.logs import log_names

        with context.scope(cleanup=False):
            names = log_names(find_target(Use.READS).data_dir)
    except (CommandError, OSError, click.UsageError):
        return []
    return [name for name in names if name.startswith(typed)]


@click.command(
    cls=Command,
    examples=(
        "kajitori logs --tail 50",
        "kajitori logs apiserver --follow",
        "kajitori logs --bundle report.tar.gz",
    ),
)
@data_dir_option(Use.READS)
@click.argument("component", default="", shell_complete=_complete)
@click.option("-f", "--follow", is_flag=True, help="Keep printing new lines.")
@click.option("--tail", type=click.IntRange(0), metavar="N", help="Print only the last N lines. [default: all]")
@click.option(
    "--bundle",
    type=NEW_FILE,
    help="Write logs, status and settings to a .tar.gz file for a bug report, without keys, tokens or Secret data.",
)
def logs(data_dir: Path, component: str, follow: bool, tail: int | None, bundle: Path | None) -> None:
    """Print component logs, or collect them for a bug report.

    COMPONENT is supervisor, a component that `kajitori status` lists, audit, NODE/containerd or NODE/envoy. Without it,
    the logs of the supervisor and all components are merged by time. For pods, use `kajitori kubectl logs`.
    """
    if bundle is not None:
        if component or follow or tail is not None:
            raise click.UsageError("--bundle collects all logs: omit COMPONENT, --follow and --tail")
        enter_sandbox(data_dir, writes=bundle)
        from kajitori.app.commands.log_bundle import write_bundle

        write_bundle(data_dir, bundle)
        progress(f"wrote {bundle}; it contains host names, IP addresses and object names: review it before sharing")
        return
    from kajitori.app.commands.logs import logs as run_logs

    for line in run_logs(data_dir, component, tail=tail, follow=follow):
        sys.stdout.write(line)
        if follow:
            sys.stdout.flush()
    sys.stdout.flush()
