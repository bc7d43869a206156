"""`kajitori token` and `join`, which add machines to a cluster."""

import re
import sys
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path
from typing import Any

import click

from kajitori.api.values.go_durations import duration_ns
from kajitori.app.commands.options import JoinOptions
from kajitori.app.flags.table import OwnOptions
from kajitori.cli.help import Command, Group, help_all_option
from kajitori.cli.options.cluster_choice import Use
from kajitori.cli.options.selection import find_target
from kajitori.cli.options.shared import (
    cluster_options,
    data_dir_option,
    detach_option,
    only_data_dir_option,
    output_option,
    wait_option,
)
from kajitori.cli.output import print_json, print_table
from kajitori.cluster.datadir.options import Scope, in_scope, sections
from kajitori.cluster.host.linux_features import require_linux
from kajitori.kit.console import warn

_TOKEN = re.compile(r"[a-z0-9]{6}\.[a-z0-9]{16}")
_HASH = re.compile(r"sha256:[0-9a-f]{64}")
_OF_WORKERS = OwnOptions(
    {title: [each for each in rows if each.key not in in_scope(Scope.SERVER)] for title, rows in sections().items()}
)


def _seconds(_context: click.Context, parameter: click.Parameter, value: str | None) -> float | None:
    if value is None:
        return None
    try:
        seconds = duration_ns(value) / 1e9
    except ValueError as error:
        raise click.BadParameter(f"{value}: must be a duration such as 2h or 30m", param=parameter) from error
    if seconds < 0:
        raise click.BadParameter(f"{value}: must not be negative", param=parameter)
    return seconds


def _matching(pattern: re.Pattern[str], form: str) -> Callable[[click.Context, click.Parameter, str], str]:
    def check(_context: click.Context, parameter: click.Parameter, value: str) -> str:
        if value and not pattern.fullmatch(value):
            raise click.BadParameter(
                f"must have the form {form}, as `kajitori token create` prints it", param=parameter
            )
        return value

    return check


@click.group(
    cls=Group,
    examples=("sudo kajitori token create --ttl 1h", "sudo kajitori token create --control-plane"),
)
@cluster_options
def token() -> None:
    """Manage the bootstrap tokens with which machines join."""


@token.command()
@data_dir_option(Use.CHANGES)
@click.option(
    "--ttl", callback=_seconds, metavar="DURATION", help="Lifetime of the token; 0 for no expiry. [default: 24h]"
)
@click.option("--control-plane", is_flag=True, help="Let the machine join as a server. The token expires in 2 hours.")
@output_option
def create(data_dir: Path, ttl: float | None, control_plane: bool, output: str) -> None:
    """Create a token and print the join command for another machine."""
    if control_plane and ttl is not None:
        warn("--ttl is ignored with --control-plane: the token expires in 2 hours")
    from kajitori.app.commands.joining.tokens import create_token

    created = create_token(data_dir, 24 * 3600.0 if ttl is None else ttl, control_plane=control_plane)
    if output == "json":
        print_json(asdict(created))
    else:
        click.echo(created.command)


@token.command("list")
@data_dir_option(Use.READS)
@output_option
def list_tokens(data_dir: Path, output: str) -> None:
    """List tokens with their expiry."""
    from kajitori.app.commands.joining.tokens import list_tokens as run_list_tokens

    tokens = run_list_tokens(data_dir)
    if output == "json":
        print_json({"tokens": [asdict(each) for each in tokens]})
        return
    rows = [
        (
            each.id,
            "expired" if each.expired else f"until {each.expires}" if each.expires else "for ever",
            each.description,
        )
        for each in tokens
    ]
    # Scripts read one token from each line, so only a terminal gets the header.
    print_table([("ID", "VALID", "DESCRIPTION"), *rows] if sys.stdout.isatty() else rows)


@token.command()
@data_dir_option(Use.DELETES)
@click.argument("token")
def delete(data_dir: Path, token: str) -> None:
    """Delete a token. Machines that joined with it stay in the cluster."""
    from kajitori.app.commands.joining.tokens import delete_token

    delete_token(data_dir, token)


@click.command(
    cls=Command, examples=("sudo kajitori join 192.168.1.10:6443 --token ID.SECRET --ca sha256:HASH --detach",)
)
@only_data_dir_option
@click.argument("server", default="", metavar="[HOST:PORT]")
@click.option("--token", default="", callback=_matching(_TOKEN, "ID.SECRET"), help="Bootstrap token.")
@click.option("--ca", default="", callback=_matching(_HASH, "sha256:HASH"), help="Hash of the cluster CA's public key.")
@click.option("--control-plane", is_flag=True, help="Join as a server, which also runs a node.")
@click.option("--key", default="", help="With --control-plane, the key that decrypts the cluster's keys.")
@click.option("--name", "--node-name", default="", help="Node name. [default: this machine's host name]")
@detach_option
@wait_option
@help_all_option
def join(**options: Any) -> None:
    """Join this machine to a cluster, as a worker or a server.

    Run the join command that `kajitori token create` prints on a server. Without arguments, start a machine that has
    already joined.
    """
    if options["server"] and not (options["token"] and options["ca"]):
        raise click.UsageError("use the whole join command from `kajitori token create`: HOST:PORT, --token and --ca")
    if options["control_plane"] != bool(options["key"]):
        raise click.UsageError("use the whole join command from `kajitori token create --control-plane`, with --key")
    given = _OF_WORKERS.take(options)
    require_linux("join")
    from kajitori.app.commands.joining.join import join as run_join

    run_join(JoinOptions(data_dir=find_target(Use.CREATES).data_dir, given=given, **options))


_OF_WORKERS.add_to(join)
