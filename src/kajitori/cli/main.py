"""The command line: it defines names and options, and leaves the work to `Application`."""

import os
import sys
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from kajitori import __version__
from kajitori.cli.apiserver_options import APISERVER
from kajitori.cli.certificates import add_certificate_commands
from kajitori.cli.controllers_options import CONTROLLERS, CONTROLLERS_OF_CLUSTER
from kajitori.cli.interface import DISABLEABLE, Application, CommandError, PartOptions, UpOptions
from kajitori.cli.joining import add_joining
from kajitori.cli.number_or_file import NumberOrFile
from kajitori.cli.proxy_options import PROXY
from kajitori.cli.reference import markdown
from kajitori.cli.repeated_options import ReportingGroup
from kajitori.cli.scheduler_options import SCHEDULER
from kajitori.cli.shared_options import (
    EXISTING_FILE,
    absolute,
    data_dir_option,
    default_data_dir,
    disable_option,
    output_option,
    tunnel_option,
    yes_option,
)
from kajitori.cli.store_commands import add_store_commands
from kajitori.cli.testing_commands import add_testing_commands

PARTS = ("apiserver", "controllers", "scheduler", "node")
HIDDEN_PARTS = ("simulator", "etcd", "switch")
"""Parts that only the supervisor starts, because they follow from the cluster's record."""


class _Verbatim(click.Command):
    """Passes on everything after our own leading options exactly as typed, including `--` and `--help`."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        own = 0
        if args and args[0] == "--data-dir":
            own = 2
        elif args and args[0].startswith("--data-dir="):
            own = 1
        return super().parse_args(ctx, [*args[:own], "--", *args[own:]])


def build_cli(application: Application) -> click.Group:
    """The commands, connected to their implementation."""

    @click.group(cls=ReportingGroup, context_settings={"help_option_names": ["-h", "--help"]})
    @click.version_option(__version__, prog_name="kajitori")
    def cli() -> None:
        """Kubernetes, whole, written in Python."""

    @cli.command()
    @data_dir_option
    @click.option("--port", type=click.IntRange(1, 65535), help="Port of the API server. [default: 6443]")
    @click.option(
        "--nodes",
        type=click.IntRange(0, 64),
        help="Number of real nodes; 0 for the control plane alone. Also changes a running cluster. [default: 1]",
    )
    @click.option(
        "--simulated-nodes",
        type=NumberOrFile(10_000),
        metavar="N|FILE",
        help="Number of simulated nodes, which run no containers, or a YAML file with node groups. [default: 0]",
    )
    @click.option(
        "--store", help="sqlite, etcd (for several servers), memory or etcd://HOST:PORT,... [default: sqlite]"
    )
    @disable_option(f"Parts not to run: {', '.join(DISABLEABLE)}.")
    @click.option("--http-port", type=click.IntRange(1, 65535), help="HTTP port of the Ingress. [default: 80]")
    @click.option("--https-port", type=click.IntRange(1, 65535), help="HTTPS port of the Ingress. [default: 443]")
    @click.option(
        "--node-network",
        "--node-cidr",
        "node_network",
        metavar="CIDR,...",
        help="Address range of this machine's nodes, or one for each address family. [default: 10.89.0.0/24]",
    )
    @tunnel_option
    @click.option(
        "--tls-san",
        multiple=True,
        metavar="NAME",
        help="A further name or address of the API server, for its certificate. With `--nodes 0` the server answers "
        "other machines only if there is one. May be repeated; an empty one forgets.",
    )
    @click.option(
        "--scheduler-config",
        callback=absolute,
        metavar="FILE",
        help="KubeSchedulerConfiguration: profiles with their plugins. An empty FILE forgets it.",
    )
    @click.option(
        "--kubelet-config",
        callback=absolute,
        metavar="FILE",
        help="KubeletConfiguration of every real node. An empty FILE forgets it.",
    )
    @click.option(
        "--secure-defaults/--no-secure-defaults",
        default=None,
        help="Audit log, encrypted Secrets, no anonymous access, administrators by RBAC. [default: for new clusters]",
    )
    @click.option(
        "--service/--no-service",
        default=None,
        help="Let systemd run the cluster, now and whenever this machine starts. [default: as before]",
    )
    @click.option("--detach", is_flag=True, help="Return and leave the cluster running.")
    @click.option("--wait", is_flag=True, help="Report when every node is Ready and the system parts answer.")
    @APISERVER
    @CONTROLLERS_OF_CLUSTER
    @PROXY
    def up(**options: Any) -> None:
        """Start a cluster on this machine: the control plane and its nodes.

        A cluster that existed before keeps the values of all options that are not given.
        """
        application.up(UpOptions(**APISERVER.collected(CONTROLLERS_OF_CLUSTER.collected(PROXY.collected(options)))))

    add_joining(cli, application)

    @cli.command()
    @data_dir_option
    @click.option("--purge", is_flag=True, help="Also delete data, containers, images and network.")
    @click.option("--force", is_flag=True, help="Purge a server even if the others then cannot go on.")
    @click.option("--keep-volumes", is_flag=True, help="With --purge, keep the data of PersistentVolumes.")
    @yes_option
    def down(data_dir: Path, purge: bool, force: bool, keep_volumes: bool, yes: bool) -> None:
        """Stop everything that `up` started.

        --purge lists the PersistentVolumes that it deletes, and asks for confirmation on a terminal.
        """
        application.down(data_dir, purge, force=force, yes=yes, keep_volumes=keep_volumes)

    @cli.command()
    @data_dir_option
    def restart(data_dir: Path) -> None:
        """Start the cluster's own processes on this machine again, with the version that is installed now.

        Containers, Services and the Ingress go on meanwhile.
        """
        application.restart(data_dir)

    @cli.command()
    @data_dir_option
    @click.argument("archive", type=click.Path(path_type=Path, dir_okay=False))
    def backup(data_dir: Path, archive: Path) -> None:
        """Save objects, keys and settings of a running or stopped cluster in the new file ARCHIVE."""
        application.backup(data_dir, archive)

    @cli.command()
    @data_dir_option
    @click.argument("archive", type=EXISTING_FILE)
    @click.option("--force", is_flag=True, help="Replace a cluster whose CA differs from the backup's.")
    @yes_option
    def restore(data_dir: Path, archive: Path, force: bool, yes: bool) -> None:
        """Restore ARCHIVE into a stopped cluster or a new data directory. Volumes and images are kept."""
        application.restore(data_dir, archive, force=force, yes=yes)

    @cli.command()
    @data_dir_option
    @output_option
    def status(data_dir: Path, output: str) -> None:
        """Show what runs, where, since when, and whether it is healthy."""
        sys.exit(application.status(data_dir, output))

    @cli.command()
    @data_dir_option
    def doctor(data_dir: Path) -> None:
        """Check whether this host can run nodes, and show the commands that install what is missing."""
        sys.exit(application.doctor(data_dir))

    @cli.command()
    @data_dir_option
    @click.option(
        "--server",
        default="",
        metavar="URL",
        help="Address of the API server in the kubeconfig. [default: this machine's address]",
    )
    def kubeconfig(data_dir: Path, server: str) -> None:
        """Print the administrator's kubeconfig, for use on another machine."""
        click.echo(application.kubeconfig(data_dir, server), nl=False)

    add_certificate_commands(cli, application)
    add_store_commands(cli, application)

    @cli.command(cls=_Verbatim)
    @data_dir_option
    @click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
    def kubectl(data_dir: Path, arguments: tuple[str, ...]) -> None:
        """Run the bundled kubectl with this cluster's kubeconfig."""
        application.kubectl(data_dir, arguments)

    @cli.group()
    def image() -> None:
        """Build and load container images without a registry."""

    @image.command("build")
    @click.argument("definition", type=EXISTING_FILE)
    @click.option(
        "-o",
        "--output",
        type=click.Path(path_type=Path, dir_okay=False),
        help="The archive to write. [default: a cache]",
    )
    def image_build(definition: Path, output: Path | None) -> None:
        """Build an OCI archive from Debian packages and files, as the TOML file DEFINITION says, and print its path."""
        click.echo(application.image_build(definition, output))

    @image.command("load")
    @data_dir_option
    @click.argument(
        "archives",
        nargs=-1,
        required=True,
        type=click.Path(path_type=Path, exists=True, dir_okay=False, allow_dash=True),
    )
    def image_load(data_dir: Path, archives: tuple[Path, ...]) -> None:
        """Load OCI or Docker archives into every node of the cluster; - reads one from standard input."""
        application.image_load(data_dir, archives)

    @cli.command(hidden=True)
    def reference() -> None:
        """Print all commands and options as docs/configuration.md shows them."""
        click.echo(markdown(cli), nl=False)

    add_testing_commands(cli, application, default_data_dir)
    for part in (*PARTS, *HIDDEN_PARTS):
        cli.add_command(_part_command(part, application))
    _add_node_commands(cli.commands["node"], application)
    return cli


def _add_node_commands(node: click.Command, application: Application) -> None:
    assert isinstance(node, click.Group)

    @node.command("add")
    @data_dir_option
    def node_add(data_dir: Path) -> None:
        """Add a node to the running cluster."""
        application.node_add(data_dir)

    @node.command("remove")
    @data_dir_option
    @click.argument("name")
    @click.option(
        "--force",
        is_flag=True,
        help="Skip draining: delete the node's pods at once, whatever their disruption budgets say.",
    )
    def node_remove(data_dir: Path, name: str, force: bool) -> None:
        """Drain the node NAME and remove it from the running cluster."""
        application.node_remove(data_dir, name, force=force)


def _part_command(part: str, application: Application) -> click.Command:
    """The command that runs one part. `node` also has subcommands; without one it runs the part like the others."""
    kind: dict[str, Any] = {"cls": click.Group, "invoke_without_command": True} if part == "node" else {}
    table = {"apiserver": APISERVER, "controllers": CONTROLLERS, "scheduler": SCHEDULER}.get(part)
    help_text = "Add or remove nodes; without a command, run one alone." if kind else f"Run the {part} alone."

    declare: Callable[..., click.Command] = click.command(part, help=help_text, hidden=part in HIDDEN_PARTS, **kind)

    @declare
    @data_dir_option
    @click.option("--kubeconfig", type=EXISTING_FILE, help="Kubeconfig for the API server.")
    @disable_option("Parts not to run in this process.", default=frozenset())
    @click.option("--node", default="", help="Name of the node to run (for `node` only).")
    @click.pass_context
    def command(context: click.Context, /, **options: Any) -> None:
        if context.invoked_subcommand is None:
            application.run_part(part, PartOptions(**(table.collected(options) if table else options)))

    if table is not None:
        table(command)
    if part in ("controllers", "scheduler"):
        name = "--config" if part == "scheduler" else "--scheduler-config"
        click.option(name, "scheduler_config", type=EXISTING_FILE, help="KubeSchedulerConfiguration of the scheduler.")(
            command
        )
        click.option(
            "--master",
            default="",
            metavar="URL",
            help="Address of the API server, instead of the one in the kubeconfig.",
        )(command)
        click.option(
            "--leader-elect",
            type=click.BOOL,
            is_flag=False,
            flag_value="true",
            default=None,
            help="Act only while holding a lease. [default: true with --kubeconfig or an etcd store]",
        )(command)
    return command


def run(application: Application) -> int:
    """Run a command. Returns the exit code: 0 success, 1 a failure with one clear line on stderr, 2 wrong usage."""
    try:
        build_cli(application).main(prog_name="kajitori", standalone_mode=False)
    except CommandError as error:
        click.echo(f"kajitori: {error}", err=True)
        return error.exit_code
    except click.UsageError as error:
        error.show()
        return 2
    except click.ClickException as error:
        error.show()
        return 1
    except (click.Abort, KeyboardInterrupt):
        return 130
    except BrokenPipeError:
        # The reader has closed the pipe; Python must not report an error when it flushes the rest.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 1
    except Exception as error:
        if isinstance(error, OSError) and error.filename:
            click.echo(f"kajitori: {error.filename}: {error.strerror}", err=True)
            return 1
        traceback.print_exc()
        what = f"{type(error).__name__}: {error}"
        click.echo(f"kajitori: {what}: this is a bug in Kajitori; report it with the lines above", err=True)
        return 1
    return 0
