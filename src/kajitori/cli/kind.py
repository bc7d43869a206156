"""kind's commands, flags, standard output and exit codes."""

import contextlib
import io
import re
import sys
import tempfile
from collections.abc import Callable, Iterator
from itertools import islice
from pathlib import Path
from typing import Any

import click

from kajitori import __version__
from kajitori.api.values.go_durations import duration_ns
from kajitori.app.kind import KIND_VERSION, clusters
from kajitori.cli.help import Group
from kajitori.cluster.host.linux_features import require_linux
from kajitori.kit.console import progress, warn
from kajitori.kit.errors import CommandError
from kajitori.kit.terminal import printable
from kajitori.kubelet.runtime.pause_image import host_architecture

_VERSION = f"kind v{KIND_VERSION} Kajitori/{__version__} linux/{host_architecture()}"
_TRUE, _FALSE = ("1", "t", "true"), ("0", "f", "false")


def _name_option(default: str = clusters.DEFAULT_NAME) -> Callable[[Callable[..., None]], Callable[..., None]]:
    return click.option(
        "-n",
        "--name",
        default="",
        envvar="KIND_CLUSTER_NAME",
        callback=lambda _context, _option, name: name or default,
        help="Name of the cluster. [default: $KIND_CLUSTER_NAME, or kind]",
    )


_kubeconfig = click.option("--kubeconfig", default="", help="File to edit. [default: $KUBECONFIG, or ~/.kube/config]")
_internal = click.option("--internal", is_flag=True, help="Use the address for the pods of your other clusters.")
_nodes = click.option("--nodes", multiple=True, metavar="NODE,...", help="Nodes to load into. [default: all]")


@click.group(cls=Group, invoke_without_command=True, context_settings={"help_option_names": ["-h", "--help"]})
@click.option("--version", is_flag=True, help="Print the version.")
@click.pass_context
def kind(context: click.Context, version: bool) -> None:
    """This is Kajitori with the command line of kind. The cluster NAME is Kajitori's named cluster kind-NAME."""
    if version:
        progress(f"This is Kajitori {__version__} with the command line of kind.")
        click.echo(f"kind version {KIND_VERSION}")
    elif context.invoked_subcommand is None:
        click.echo(context.get_help())


def _group(name: str, help_text: str) -> click.Group:
    @kind.group(name, cls=Group, help=help_text, invoke_without_command=True)
    @click.pass_context
    def group(context: click.Context) -> None:
        if context.invoked_subcommand is None:
            click.echo(context.get_help())
            raise CommandError("Subcommand is required")

    return group


create = _group("create", "Create a cluster.")
delete = _group("delete", "Delete clusters.")
get = _group("get", "Print clusters, nodes or a kubeconfig.")
export = _group("export", "Export a kubeconfig or logs.")
build = _group("build", "Build nothing: Kajitori has no node images.")
load = _group("load", "Load images into nodes.")


@create.command("cluster")
@_name_option("")
@_kubeconfig
@click.option("--config", default="", help="kind's configuration file; - for standard input.")
@click.option("--image", default="", help="Node image. Only its tag is used, as the Kubernetes version.")
@click.option("--retain", is_flag=True, help="Keep a cluster that fails to start.")
@click.option("--wait", type=duration_ns, metavar="DURATION", expose_value=False, help="Nodes are always waited for.")
@click.option("--local-registry", default="", metavar="HOST:PORT", help="Not in kind: as for `kajitori up`.")
@click.option("--forward-ports", is_flag=True, help="Not in kind: forward the ports of all Services and pods.")
@click.pass_context
def create_cluster(context: click.Context, /, **options: Any) -> None:
    """Create a cluster, and make its context the current one."""
    require_linux("a real node")
    try:
        clusters.create_cluster(clusters.CreateOptions(**options, is_verbose="verbosity" in context.meta))
    except CommandError as error:
        raise CommandError(f"failed to create cluster: {error}") from error


@delete.command("cluster")
@_name_option()
@_kubeconfig
def delete_cluster(name: str, kubeconfig: str) -> None:
    """Delete a cluster with its data and its context, if it exists."""
    progress(f'Deleting cluster "{name}" ...')
    clusters.delete_cluster(name, kubeconfig)


@delete.command("clusters")
@click.argument("names", nargs=-1)
@click.option("-A", "--all", "deletes_all", is_flag=True, help="Delete all clusters that kind has created.")
@_kubeconfig
def delete_clusters(names: tuple[str, ...], deletes_all: bool, kubeconfig: str) -> None:
    """Delete several clusters."""
    if not names and not deletes_all:
        raise CommandError("no cluster names provided")
    deleted = []
    for name in clusters.cluster_names() if deletes_all else names:
        try:
            clusters.delete_cluster(name, kubeconfig)
            deleted.append(name)
        except (CommandError, OSError) as error:  # kind continues too, and exits with 0
            progress(f'failed to delete cluster "{name}": {error}')
    progress(f"Deleted clusters: {clusters.quoted_list(deleted)}")


@get.command("clusters")
def get_clusters() -> None:
    """List the clusters."""
    if not (names := clusters.cluster_names()):
        progress("No kind clusters found.")
    for name in names:
        click.echo(name)
        clusters.warn_if_stopped(name)


@get.command("nodes")
@_name_option()
@click.option("-A", "--all-clusters", is_flag=True, help="List the nodes of all clusters.")
def get_nodes(name: str, all_clusters: bool) -> None:
    """List a cluster's nodes."""
    names = clusters.cluster_names() if all_clusters else [name]
    if nodes := [node for each in names for node in clusters.node_names(each)]:
        click.echo("\n".join(nodes))
    else:
        progress("No kind nodes for any cluster." if all_clusters else f'No kind nodes found for cluster "{name}".')


@get.command("kubeconfig")
@_name_option()
@_internal
def get_kubeconfig(name: str, internal: bool) -> None:
    """Print a cluster's kubeconfig."""
    click.echo(clusters.kubeconfig_of(name, internal=internal))


@export.command("kubeconfig")
@_name_option()
@_kubeconfig
@_internal
def export_kubeconfig(name: str, kubeconfig: str, internal: bool) -> None:
    """Add a cluster's context to your kubeconfig, and make it the current one."""
    clusters.export_kubeconfig(name, kubeconfig, internal=internal)


@export.command("logs")
@click.argument("directory", default="")
@_name_option()
def export_logs(directory: str, name: str) -> None:
    """Copy the logs to DIRECTORY, or to a temporary one."""
    from kajitori.app.kind import logs

    layout = clusters.require_cluster(name)
    directory = directory or tempfile.mkdtemp()
    progress(f'Exporting logs for cluster "{name}" to:')
    click.echo(directory)
    logs.export_logs(layout, Path(directory), _VERSION)


@load.command("docker-image")
@click.argument("images", nargs=-1, required=True)
@_name_option()
@_nodes
def load_docker_image(images: tuple[str, ...], name: str, nodes: tuple[str, ...]) -> None:
    """Load images from Docker or Podman."""
    # With a tag, the name is not mistaken for a file, such as the program that the image contains.
    clusters.load_images(name, nodes, [each if ":" in each.rpartition("/")[2] else f"{each}:latest" for each in images])


@load.command("image-archive")
@click.argument("archives", nargs=-1, required=True, type=click.Path(exists=True, dir_okay=False))
@_name_option()
@_nodes
def load_image_archive(archives: tuple[str, ...], name: str, nodes: tuple[str, ...]) -> None:
    """Load image archives."""
    clusters.load_images(name, nodes, archives)


@kind.command()
@click.pass_context
def version(context: click.Context) -> None:
    """Print the version of kind's interface, and that of Kajitori."""
    click.echo(KIND_VERSION if "quiet" in context.meta else _VERSION)


@build.command("node-image", context_settings={"ignore_unknown_options": True})
@click.argument("source", nargs=-1)
@click.option("--image", default="", help="Name of the image, with the release as its tag.")
def build_node_image(source: tuple[str, ...], image: str) -> None:
    """Accept a release such as v1.36.1, which needs no image, and reject all other sources."""
    tag = image.rpartition(":")[2]
    if source != (tag,) or not re.fullmatch(r"v1\.[0-9]+\.[0-9]+", tag):
        raise CommandError("this is Kajitori, which runs no node images: use kind itself to build and run your own")
    warn(f"no image is built: with --image {image}, `create cluster` selects that version of Kajitori's Kubernetes")


def _note_flag(context: click.Context, option: click.Parameter, value: int) -> None:
    """`context.obj` is an ExitStack that lasts until the error is printed."""
    if value:
        context.meta[str(option.name)] = value
    if value and option.name == "quiet":
        context.obj.enter_context(contextlib.redirect_stderr(io.StringIO()))


def _add_global_flags(command: click.Command) -> None:
    shared: dict[str, Any] = {"expose_value": False, "is_eager": True, "callback": _note_flag}
    command.params += [
        click.Option(["-q", "--quiet"], is_flag=True, help="Print nothing to standard error.", **shared),
        click.Option(["-v", "--verbosity"], default=0, help="From 1 on, print the options for Kajitori.", **shared),
    ]
    for below in command.commands.values() if isinstance(command, click.Group) else ():
        _add_global_flags(below)


_add_global_flags(kind)


def run_kind(arguments: list[str]) -> int:
    """Returns the exit code, which is 1 for every error."""
    with contextlib.ExitStack() as stack:
        try:
            kind.main(for_click(kind, arguments), "kajitori kind", standalone_mode=False, obj=stack)
        except (click.ClickException, CommandError, OSError) as error:
            message = error.format_message() if isinstance(error, click.ClickException) else str(error)
            print(*map(printable, f"ERROR: {message}".split("\n")), sep="\n", file=sys.stderr)
            return 1
    return 0


def for_click(root: click.Group, arguments: list[str]) -> list[str]:
    """In cobra, flags may come before their command, `-n=a` means `-n a`, and switches take `=true` or `=false`."""
    switches = {"-h", "--help", *_switches(root)}
    command: click.Command = root
    path, rest, words = list[str](), list[str](), iter(arguments)
    for word in words:
        name, equals, value = word.partition("=")
        if word == "--":
            rest += [word, *words]
        elif isinstance(command, click.Group) and word in command.commands:
            command = command.commands[word]
            path.append(word)
        elif word == "help" and command is root:
            rest.append("--help")
        elif name in switches:
            rest += [] if value.lower() in _FALSE else [name if value.lower() in _TRUE else word]
        elif name.startswith("--") or (name.startswith("-") and len(name) == 2):
            rest += [name, value] if equals else [name, *islice(words, 1)]
        else:
            rest.append(word)
    return [*path, *rest]


def _switches(command: click.Command) -> Iterator[str]:
    for option in command.params:
        if isinstance(option, click.Option) and option.is_flag:
            yield from option.opts
    for below in command.commands.values() if isinstance(command, click.Group) else ():
        yield from _switches(below)
