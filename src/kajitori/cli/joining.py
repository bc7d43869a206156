"""The commands by which a cluster gets further machines."""

import re
from pathlib import Path
from typing import Any

import click

from kajitori.api.go_durations import duration_ns
from kajitori.cli.interface import Application, JoinOptions
from kajitori.cli.shared_options import absolute, data_dir_option, disable_option, tunnel_option

_TOKEN = re.compile(r"[a-z0-9]{6}\.[a-z0-9]{16}")
_HASH = re.compile(r"sha256:[0-9a-f]{64}")


def _seconds(_context: click.Context, parameter: click.Parameter, value: str) -> float:
    try:
        seconds = duration_ns(value) / 1e9
    except ValueError as error:
        raise click.BadParameter(f"{value}: give a time such as 2h or 30m", param=parameter) from error
    if seconds < 0:
        raise click.BadParameter(f"{value}: must not be negative", param=parameter)
    return seconds


def _formed(pattern: re.Pattern[str], form: str) -> Any:
    """A check that a value has the right form."""

    def check(_context: click.Context, parameter: click.Parameter, value: str) -> str:
        if value and not pattern.fullmatch(value):
            raise click.BadParameter(f"must have the form {form}, as `kajitori token` prints it", param=parameter)
        return value

    return check


def add_joining(cli: click.Group, application: Application) -> None:
    @cli.group(invoke_without_command=True)
    @data_dir_option
    @click.option(
        "--ttl",
        default="24h",
        callback=_seconds,
        metavar="TIME",
        help="How long the line works; 0 for ever.",
        show_default=True,
    )
    @click.option(
        "--control-plane", is_flag=True, help="The machine becomes a further server. The line works for 2 hours."
    )
    @click.pass_context
    def token(context: click.Context, data_dir: Path, ttl: float, control_plane: bool) -> None:
        """Print the line that makes another machine a node of this cluster."""
        if context.invoked_subcommand is None:
            application.token(data_dir, ttl, control_plane=control_plane)

    @token.command("list")
    @data_dir_option
    def token_list(data_dir: Path) -> None:
        """List the tokens of such lines, and how long each is valid."""
        application.token_list(data_dir)

    @token.command("delete")
    @data_dir_option
    @click.argument("token")
    def token_delete(data_dir: Path, token: str) -> None:
        """Delete TOKEN, so that its line does not work any more. Machines that have joined with it stay."""
        application.token_delete(data_dir, token)

    @cli.command()
    @data_dir_option
    @click.argument("server", default="", metavar="[HOST:PORT]")
    @click.option("--token", default="", callback=_formed(_TOKEN, "ID.SECRET"), help="Allows this machine to join.")
    @click.option(
        "--ca", default="", callback=_formed(_HASH, "sha256:HASH"), help="The hash of the cluster's authority."
    )
    @click.option("--control-plane", is_flag=True, help="Become a further server of the cluster, beside the node.")
    @click.option("--key", default="", help="Opens the keys that a server gets.")
    @click.option("--name", default="", help="The node's name. [default: this machine's host name]")
    @disable_option("Parts not to run: dns, ingress, proxy.")
    @click.option("--http-port", type=click.IntRange(1, 65535), help="HTTP port of the Ingress. [default: 80]")
    @click.option("--https-port", type=click.IntRange(1, 65535), help="HTTPS port of the Ingress. [default: 443]")
    @tunnel_option
    @click.option("--kubelet-config", callback=absolute, metavar="FILE", help="KubeletConfiguration of this node.")
    @click.option("--detach", is_flag=True, help="Return and leave the node running.")
    @click.option("--wait", is_flag=True, help="Fail when the node does not become Ready.")
    def join(**options: Any) -> None:
        """Make this machine a node of the cluster whose `kajitori token` printed HOST:PORT, token and hash.

        Without arguments, start a machine that has joined before.
        """
        if options["server"] and not (options["token"] and options["ca"]):
            raise click.UsageError("give the whole line of `kajitori token`: HOST:PORT, --token and --ca")
        if options["control_plane"] != bool(options["key"]):
            raise click.UsageError("give the whole line of `kajitori token --control-plane`: it has --key too")
        application.join(JoinOptions(**options))
