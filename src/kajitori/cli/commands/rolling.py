"""`kajitori rolling`."""

from typing import Any

import click

from kajitori.app.commands.options import WhyOptions
from kajitori.cli.help import Command
from kajitori.cli.options.cluster_choice import Use
from kajitori.cli.options.selection import find_target
from kajitori.cli.options.shared import cluster_options, user_kubeconfig_options

EXAMPLES = (
    "kajitori rolling --dry-run -- ssh {} kajitori restart",
    "kajitori rolling --drain --expect-reboot -- ssh {} 'apt-get -y upgrade && reboot'",
)
_SECONDS: dict[str, Any] = {"type": click.IntRange(0, 86_400), "metavar": "SECONDS", "show_default": True}


@click.command(cls=Command, examples=EXAMPLES, context_settings={"allow_interspersed_args": False})
@click.argument("command", nargs=-1, required=True)
@click.option("--dry-run", is_flag=True, help="Check the cluster and print the commands, but change nothing.")
@click.option("--drain", is_flag=True, help="Evict each machine's pods first, within their disruption budgets.")
@click.option("--force", is_flag=True, help="Drain even if pods cannot leave or return, or a Job would fail.")
@click.option("--expect-reboot", is_flag=True, help="Wait until each machine has a new boot ID.")
@click.option(
    "--expect-version", default="", metavar="VERSION", help="Wait until each runs this version; `new` for any other."
)
@click.option(
    "--only", multiple=True, metavar="MACHINE", help="Take only this machine, even if it is unhealthy. Repeatable."
)
@click.option(
    "--skip", multiple=True, metavar="MACHINE", help="Leave out this machine, even if it is down. Repeatable."
)
@click.option("--allow-downtime", is_flag=True, help="Also take a server without which the API is unavailable.")
@click.option("--start-over", is_flag=True, help="Forget which machines an unfinished run has done.")
@click.option("--timeout", "timeout_s", default=900, help="Limit for a drain, and for a machine's return.", **_SECONDS)
@click.option("--command-timeout", "command_limit_s", default=3600, help="Limit for the command.", **_SECONDS)
@click.option("--settle", "settle_s", default=15, help="How long a machine must stay healthy afterwards.", **_SECONDS)
@user_kubeconfig_options
@cluster_options
def rolling(
    *,
    dry_run: bool,
    command_limit_s: int,
    user: str,
    **given: Any,
) -> None:
    """Run a command for one machine at a time, while the cluster stays available.

    The command runs here, with {} replaced by the machine's name and {address} by its IP. Servers come first. The run
    stops at the first failure, and the same command continues it.
    """
    from kajitori.app.commands.rolling import preview, roll
    from kajitori.machines.rolling.plan import RollingOptions

    if given["force"] and not given["drain"]:
        raise click.UsageError("--force applies only to a drain: add --drain")
    access, options = WhyOptions(find_target(Use.CHANGES, needs_data_dir=False), user), RollingOptions(**given)
    if dry_run:
        for line in preview(access, options):
            click.echo(line)
    elif unfinished := roll(access, options, command_limit_s):
        click.echo(f"the selected machines are done, but the run has not finished {', '.join(unfinished)}")
    else:
        click.echo("all machines are done")
