"""kind's commands for clusters and images. They see only the clusters that `create_cluster` has made.

Functions raise CommandError or OSError.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from kajitori.app.kind.plan import Plan, as_text
from kajitori.cluster.datadir import data_dir
from kajitori.cluster.datadir.known_clusters import registered
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locations import clusters_dir, is_cluster_name, named_data_dir
from kajitori.cluster.datadir.locks import is_running, is_starting
from kajitori.cluster.datadir.record import read_record, require_record
from kajitori.cluster.datadir.sandbox import HOST_ADDRESS
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.console import progress, warn
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file, reset_umask
from kajitori.kit.interpreter import module_command

PREFIX, DEFAULT_NAME = "kind-", "kind"
_NAME = re.compile(r"[a-z0-9]([-a-z0-9.]{0,48}[a-z0-9])?")
_AS_KIND = ("--no-secure-defaults", "--backup-interval=0")


@dataclass(frozen=True, slots=True)
class CreateOptions:
    """The flags of `kind create cluster`."""

    name: str
    config: str
    image: str
    kubeconfig: str
    retain: bool
    local_registry: str
    forward_ports: bool
    is_verbose: bool


def find_cluster(name: str) -> Layout | None:
    if not is_cluster_name(PREFIX + name):
        return None
    layout = Layout(named_data_dir(PREFIX + name))
    return layout if layout.kind.is_dir() else None


def require_cluster(name: str) -> Layout:
    if (layout := find_cluster(name)) is None:
        raise CommandError(f'unknown cluster "{name}": see `kind get clusters`, and choose one with --name')
    return layout


def cluster_names() -> list[str]:
    names = (name.removeprefix(PREFIX) for name in registered(clusters_dir()).values() if name.startswith(PREFIX))
    return list(filter(find_cluster, names))


def warn_if_stopped(name: str) -> None:
    if not is_running(layout := require_cluster(name)) and not is_starting(layout):
        warn(f"{name} is stopped: start it with `kajitori up --name {PREFIX}{name} --detach`")


def node_names(name: str) -> tuple[str, ...]:
    record = read_record(layout) if (layout := find_cluster(name)) else None
    return record.node_names if record else ()


def create_cluster(options: CreateOptions) -> None:
    from kajitori.app.kind.kubeconfig import choose_target

    name, plan = _plan(options)
    plan.set("local-registry", options.local_registry)
    if not options.forward_ports:  # scripts may need the same ports for `kubectl port-forward`
        plan.add("disable", "forwarding")
    choose_target(plan.layout, PREFIX + name, options.kubeconfig)
    _claim(name, plan.layout)
    try:
        progress(f'Creating cluster "{name}" with Kajitori ...')
        for warning in dict.fromkeys(plan.warnings):
            warn(warning)
        _write_files(plan)
        if options.is_verbose:
            progress(shlex.join(("kajitori", "up", f"--name={PREFIX}{name}", *_AS_KIND, *plan.arguments())))
        _run(name, "up", "--detach", "--wait", *_AS_KIND, *plan.arguments())
        export_kubeconfig(name, options.kubeconfig, internal=False)
    except BaseException:
        if not (options.retain and data_dir.is_ours(plan.layout)):
            with suppress(CommandError, OSError):
                _remove(name, plan.layout)
        raise
    command = ("kubectl", "cluster-info", "--context", PREFIX + name)
    file = ("--kubeconfig", options.kubeconfig) if options.kubeconfig else ()
    progress(f"You can now use your cluster with:\n\n{shlex.join((*command, *file))}")


def _plan(options: CreateOptions) -> tuple[str, Plan]:
    from kajitori.app.kind.config import load_config, plan_cluster

    try:
        top = load_config(options.config)
        name = options.name or as_text(top.fields.get("name")) or DEFAULT_NAME
        if not _NAME.fullmatch(name):
            raise CommandError(
                f"{name!r} is not a valid cluster name: use up to 50 lowercase letters, digits, inner - and ."
            )
        return name, plan_cluster(top, name, options.image, Layout(named_data_dir(PREFIX + name)))
    except BadConfiguration as error:
        raise CommandError(str(error)) from error


def _claim(name: str, layout: Layout) -> None:
    """Only one of two concurrent commands creates the directory."""
    reset_umask()
    try:
        layout.root.mkdir(mode=0o700, parents=True)
    except FileExistsError:
        other = "" if find_cluster(name) else f"; kind did not create {PREFIX}{name}, which `kajitori list` shows"
        raise CommandError(f'node(s) already exist for a cluster with the name "{name}"{other}') from None
    layout.kind.mkdir(parents=True)


def _write_files(plan: Plan) -> None:
    for path, document in plan.files.items():
        replace_file(path, json.dumps(document, indent=2).encode(), durable=True)
    for source in (source for node in plan.nodes for source in node.mounts.values()):
        if not source.exists():  # as Docker does
            source.mkdir(parents=True)


def delete_cluster(name: str, kubeconfig: str) -> None:
    """A cluster that does not exist is no error, as in kind."""
    from kajitori.app.kind.kubeconfig import remove_context

    if layout := find_cluster(name):
        nodes = layout.node_folders()
        _remove(name, layout)
        remove_context(layout, PREFIX + name, kubeconfig)
        progress(f"Deleted nodes: {quoted_list(nodes)}")
    elif PREFIX + name in registered(clusters_dir()).values():
        warn(f"the cluster {PREFIX}{name} is kept, because kind did not create it")
    elif is_cluster_name(PREFIX + name):
        remove_context(Layout(named_data_dir(PREFIX + name)), PREFIX + name, kubeconfig)


def quoted_list(names: Sequence[str]) -> str:
    return json.dumps(names, separators=(" ", ""))


def _remove(name: str, layout: Layout) -> None:
    if data_dir.is_ours(layout):
        _run(name, "down", "--purge", "--yes", shows_progress=False)
    elif is_starting(layout):
        raise CommandError(f"{name} is being created: try again when that has finished")
    else:
        for directory in (layout.settings, layout.sandbox.root):
            shutil.rmtree(directory, ignore_errors=True)
        layout.start_lock.unlink(missing_ok=True)
        layout.root.rmdir()


def _server(layout: Layout, *, internal: bool) -> str:
    return f"https://{HOST_ADDRESS if internal else '127.0.0.1'}:{require_record(layout).port}"


def kubeconfig_of(name: str, *, internal: bool) -> str:
    from kajitori.app.kind.kubeconfig import marked_kubeconfig

    layout = require_cluster(name)
    return marked_kubeconfig(layout, PREFIX + name, _server(layout, internal=internal))


def export_kubeconfig(name: str, file: str, *, internal: bool) -> None:
    from kajitori.app.kind.kubeconfig import export_context

    layout = require_cluster(name)
    export_context(layout, PREFIX + name, _server(layout, internal=internal), file)


def load_images(name: str, nodes: Sequence[str], sources: Sequence[str]) -> None:
    """`sources` are arguments of `kajitori image load`."""
    require_cluster(name)
    chosen = (f"--node={node}" for text in nodes for node in text.split(",") if node)
    _run(name, "image", "load", *chosen, "--", *sources)


def _run(name: str, *arguments: str, shows_progress: bool = True) -> None:
    """Run a command of Kajitori. Its advice on what to do next does not apply, and its error is raised."""
    environment = {key: value for key, value in os.environ.items() if key != "KAJITORI_DATA_DIR"}
    environment["KAJITORI_NAME"] = PREFIX + name
    command, rest = module_command("kajitori", *arguments), ""
    # The command inherits descriptors, such as that of a shell's `<(docker save ...)`.
    with subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, errors="replace", close_fds=False) as child:
        assert child.stderr is not None
        for line in child.stderr:
            if "warning: " in line:
                progress(line.rstrip())
            elif rest or line.startswith(("kajitori: ", "Usage: ", "kubeconfig", "Next", "Traceback")):
                rest += line
            elif shows_progress:
                progress(line.rstrip())
    if child.returncode:
        reason = rest.rpartition("\nError: ")[2].removeprefix("kajitori: ").strip()
        raise CommandError(reason or f"`kajitori {arguments[0]}` exited with {child.returncode}")
