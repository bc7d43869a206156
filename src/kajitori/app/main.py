"""The console script: connects the commands with their implementations, each of which imports only what it needs."""

from __future__ import annotations

import gc
import os
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Any

from kajitori.cli.interface import (
    ComponentOptions,
    DockerfileOptions,
    HistoryQuery,
    JoinOptions,
    LabOptions,
    UpOptions,
    WhyOptions,
)
from kajitori.host.linux_features import require_linux
from kajitori.kit import shortcuts
from kajitori.kit.interpreter import YOUNG_MAX
from kajitori.kit.system.console import use_utf8
from kajitori.kit.system.support import HAS_CONTAINERS
from kajitori.kit.system.users import is_root

if TYPE_CHECKING:
    from kajitori.cli import reports
    from kajitori.why.chain import Chain
    from kajitori.why.explanation import Explanation
    from kajitori.why.facts.rbac import Request
    from kajitori.why.scan import Scan


def _enter_sandbox(data_dir: Path, *, start: bool = False, stops: bool = False, writes: Path | None = None) -> None:
    """If the cluster is in a sandbox, run this command there and exit."""
    from kajitori.datadir.layout import Layout

    if os.path.isdir(Layout(data_dir).sandbox.root):  # noqa: PTH112 - `Path` raises for another user's directory
        from kajitori.app.commands.sandboxed import enter

        enter(data_dir, start=start, stops=stops, writes=writes)


def _releasing_name(data_dir: Path) -> AbstractContextManager[None]:
    if not HAS_CONTAINERS:
        return nullcontext()
    from kajitori.app.commands.sandboxed import releasing_name

    return releasing_name(data_dir)


class Kajitori:
    """The `Application` that carries out the commands."""

    def up(self, options: UpOptions) -> None:
        if HAS_CONTAINERS:
            from kajitori.app.commands.sandboxed import enter_for_up

            enter_for_up(options)
        from kajitori.app.commands.up import up

        with _releasing_name(options.data_dir):
            up(options, in_place=True)

    def down(self, data_dir: Path, purge: bool, *, force: bool, yes: bool, keep_volumes: bool) -> reports.Stopped:
        _enter_sandbox(data_dir, start=True, stops=True)
        from kajitori.app.commands.down import down

        with _releasing_name(data_dir):
            return down(data_dir, purge, force=force, yes=yes, keep_volumes=keep_volumes)

    def restart(self, data_dir: Path, given: Mapping[str, Any]) -> None:
        _enter_sandbox(data_dir)
        from kajitori.app.commands.restart import restart

        restart(data_dir, given)

    def run_component(self, name: str, options: ComponentOptions) -> None:
        from kajitori.app.components.run import run_component

        run_component(name, options)

    def list_clusters(self) -> list[reports.ClusterSummary]:
        from kajitori.app.commands.cluster_list import list_clusters

        return list_clusters()

    def status(self, data_dir: Path) -> reports.ClusterStatus:
        _enter_sandbox(data_dir)
        from kajitori.app.commands.status import cluster_status

        return cluster_status(data_dir)

    def doctor(self, data_dir: Path) -> list[reports.Finding]:
        require_linux("a real node")
        from kajitori.app.commands.doctor import findings

        return findings(data_dir)

    def log_names(self, data_dir: Path) -> list[str]:
        from kajitori.app.commands.logs import log_names

        return log_names(data_dir)

    def logs(self, data_dir: Path, component: str, *, tail: int | None, follow: bool) -> Iterator[str]:
        from kajitori.app.commands.logs import logs

        return logs(data_dir, component, tail=tail, follow=follow)

    def log_bundle(self, data_dir: Path, archive: Path) -> None:
        _enter_sandbox(data_dir, writes=archive)
        from kajitori.app.commands.log_bundle import write_bundle

        write_bundle(data_dir, archive)

    def join(self, options: JoinOptions) -> None:
        require_linux("join")
        from kajitori.app.commands.joining.join import join

        join(options)

    def token_create(self, data_dir: Path, ttl_s: float, *, control_plane: bool) -> reports.JoinCommand:
        from kajitori.app.commands.joining.tokens import create_token

        return create_token(data_dir, ttl_s, control_plane=control_plane)

    def token_list(self, data_dir: Path) -> list[reports.Token]:
        from kajitori.app.commands.joining.tokens import list_tokens

        return list_tokens(data_dir)

    def token_delete(self, data_dir: Path, token: str) -> None:
        from kajitori.app.commands.joining.tokens import delete_token

        delete_token(data_dir, token)

    def node_list(self, data_dir: Path) -> list[reports.NodeSummary]:
        from kajitori.app.commands.node_list import list_nodes

        return list_nodes(data_dir)

    def node_add(self, data_dir: Path) -> None:
        require_linux("a real node")
        _enter_sandbox(data_dir)
        from kajitori.app.commands.nodes import add_node

        add_node(data_dir)

    def node_remove(self, data_dir: Path, name: str, *, force: bool) -> None:
        require_linux("node remove")
        _enter_sandbox(data_dir)
        from kajitori.app.commands.nodes import remove_node

        remove_node(data_dir, name, force=force)

    def backup(self, data_dir: Path, archive: Path, *, volumes: bool) -> int:
        require_linux("backup")
        _enter_sandbox(data_dir, start=True, writes=archive)
        from kajitori.backup.save import back_up

        return back_up(data_dir, archive, volumes=volumes)

    def restore(self, data_dir: Path, archive: Path, *, force: bool, yes: bool, name: str = "") -> str:
        require_linux("restore")
        from kajitori.app.commands.sandboxed import enter_new
        from kajitori.backup.archive import has_volumes

        enter_new(data_dir, name, lambda: has_volumes(archive))
        from kajitori.backup.restore import restore

        with _releasing_name(data_dir):
            return restore(data_dir, archive, force=force, yes=yes)

    def store_rejoin(self, data_dir: Path, address: str) -> None:
        require_linux("the embedded etcd")
        _enter_sandbox(data_dir, start=True)
        from kajitori.app.commands.store_repair import rejoin

        rejoin(data_dir, address)

    def store_force_new_cluster(self, data_dir: Path) -> int:
        require_linux("the embedded etcd")
        _enter_sandbox(data_dir, start=True)
        from kajitori.app.commands.store_repair import force_new_cluster

        return force_new_cluster(data_dir)

    def certificates(self, data_dir: Path) -> list[reports.CertificateStatus]:
        _enter_sandbox(data_dir)
        from kajitori.app.commands.certificates import list_certificates

        return list_certificates(data_dir)

    def rotate_ca(self, data_dir: Path, without: Sequence[str]) -> None:
        require_linux("CA rotation")
        _enter_sandbox(data_dir)
        from kajitori.certificates.ca_rotation import rotate_ca

        rotate_ca(data_dir, without)

    def kubeconfig(self, data_dir: Path, server: str) -> str:
        from kajitori.app.commands.kubeconfig import kubeconfig_text

        return kubeconfig_text(data_dir, server)

    def kubeconfig_merge(self, data_dir: Path, name: str, server: str) -> reports.MergedContext:
        from kajitori.app.commands.kubeconfig_merge import merge_kubeconfig

        return merge_kubeconfig(data_dir, name, server)

    def kubectl(self, data_dir: Path, arguments: Sequence[str]) -> None:
        from kajitori.host.kubectl import replace_with_kubectl

        replace_with_kubectl(data_dir, arguments)

    def kubectl_completions(self, data_dir: Path, arguments: Sequence[str]) -> list[str]:
        from kajitori.host.kubectl import kubectl_completions

        return kubectl_completions(data_dir, arguments)

    def image_build(
        self, data_dir: Path, source: Path, options: DockerfileOptions, output: Path | None, *, load: bool
    ) -> Path:
        require_linux("image build")
        from kajitori.images.build_command import build

        return build(data_dir, source, options, output, load=load)

    def image_remove(self, data_dir: Path, names: Sequence[str], *, force: bool) -> None:
        require_linux("image remove")
        from kajitori.images.management import remove_images

        remove_images(data_dir, names, force=force)

    def image_save(self, data_dir: Path, names: Sequence[str], output: Path) -> None:
        require_linux("image save")
        from kajitori.images.management import save_images

        save_images(data_dir, names, output)

    def image_load(self, data_dir: Path, archives: Sequence[Path]) -> None:
        require_linux("image load")
        from kajitori.images.load import load_images

        load_images(data_dir, archives)

    def image_list(self, data_dir: Path) -> list[reports.ImageSummary]:
        require_linux("image list")
        from kajitori.images.management import list_images

        return list_images(data_dir)

    def test(
        self,
        command: Sequence[str],
        nodes: int | Path,
        apiserver: Sequence[str] = (),
        source: str | None = None,
        etcd: int = 0,
    ) -> int:
        gc.disable()  # startup creates no garbage; the collector is enabled when the cluster is ready
        from kajitori.app.test_cluster.command import run_with_cluster

        return run_with_cluster(command, nodes, apiserver, source, etcd)

    def test_with_containers(
        self, command: Sequence[str], nodes: int | Path, apiserver: Sequence[str], images: Sequence[str]
    ) -> int:
        require_linux("--containers")
        from kajitori.app.test_cluster.containers import run_with_containers

        return run_with_containers(command, nodes, apiserver, images)

    def envtest(self, flags: Sequence[str] = ()) -> Path:
        from kajitori.app.test_cluster.envtest import write_programs

        return write_programs(flags)

    def lab_run(self, options: LabOptions) -> reports.LabOutcome:
        from kajitori.app.commands.lab import run_experiment

        return run_experiment(options)

    def lab_snapshot(self, access: WhyOptions, out: Path) -> Mapping[str, int]:
        from kajitori.app.commands.lab import save_snapshot

        return save_snapshot(access, out)

    def dashboard(
        self,
        access: WhyOptions,
        port: int,
        show_url: Callable[[str], None],
        *,
        browser: bool,
        read_only: bool,
        lessons: Sequence[Path] = (),
    ) -> None:
        from kajitori.app.commands.dashboard import serve_dashboard

        serve_dashboard(access, port, show_url, browser=browser, read_only=read_only, lessons=lessons)

    def playground(
        self, port: int, show_url: Callable[[str], None], *, browser: bool, lessons: Sequence[Path] = ()
    ) -> None:
        from kajitori.app.playground.serving import serve

        serve(port, show_url, browser=browser, lessons=lessons)

    def export_playground(self, directory: Path, lessons: Sequence[Path] = ()) -> int:
        from kajitori.app.playground.export import export

        return export(directory, lessons)

    def why(self, options: WhyOptions, kind: str, name: str) -> Explanation:
        from kajitori.app.commands.why import why

        return why(options, kind, name)

    def why_url(self, options: WhyOptions, url: str) -> Chain:
        from kajitori.app.commands.why import why_url

        return why_url(options, url)

    def why_connection(
        self, options: WhyOptions, source: str, target: tuple[str, str], port: str, protocol: str
    ) -> Chain:
        from kajitori.app.commands.why import why_connection

        return why_connection(options, source, target, port, protocol)

    def why_scan(self, options: WhyOptions, *, all_namespaces: bool) -> Scan:
        from kajitori.app.commands.why import why_scan

        return why_scan(options, all_namespaces=all_namespaces)

    def why_denied(self, options: WhyOptions, request: Request, *, all_namespaces: bool) -> Explanation:
        from kajitori.app.commands.why import why_denied

        return why_denied(options, request, all_namespaces=all_namespaces)

    def why_manifests(self, options: WhyOptions, files: Sequence[Path]) -> list[Explanation]:
        from kajitori.app.commands.why import why_manifests

        return why_manifests(options, files)

    def revision(self, options: WhyOptions) -> str:
        from kajitori.app.commands.history import current_revision

        return current_revision(options)

    def object_history(self, options: WhyOptions, query: HistoryQuery) -> Mapping[str, Any]:
        from kajitori.app.commands.object_history import history_of

        return history_of(options, query)

    def erase_history(self, options: WhyOptions, kind: str, name: str) -> Mapping[str, Any]:
        from kajitori.app.commands.object_history import erase

        return erase(options, kind, name)

    def history(
        self, options: WhyOptions, since: str, until: str, kinds: Sequence[str]
    ) -> Iterator[reports.ObjectChange]:
        from kajitori.app.commands.history import history

        return history(options, since, until, kinds)


def _find_system_programs() -> None:
    """`su` and cron give root a PATH without the directories of nft, iptables and runc."""
    present = os.environ.get("PATH", os.defpath).split(os.pathsep)
    os.environ["PATH"] = os.pathsep.join([*present, *(each for each in ("/usr/sbin", "/sbin") if each not in present)])


def main() -> None:
    use_utf8()
    try:
        shortcuts.turned_off()
    except ValueError as error:
        sys.exit(f"kajitori: {error}")
    # Imports create few cycles, and the default threshold of 700 would spend a tenth of their time looking for them.
    gc.set_threshold(YOUNG_MAX)
    if is_root():
        _find_system_programs()
    from kajitori.cli import main as cli

    sys.exit(cli.run(Kajitori()))
