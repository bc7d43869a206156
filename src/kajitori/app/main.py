"""The console script: connects the commands with their implementations, each of which imports only what it needs."""

import gc
import os
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from kajitori.cli.interface import JoinOptions, PartOptions, UpOptions


class Kajitori:
    """The `Application` that carries out the commands."""

    def up(self, options: UpOptions) -> None:
        from kajitori.app.commands.up import up

        up(options)

    def token(self, data_dir: Path, ttl_s: float, *, control_plane: bool) -> None:
        from kajitori.app.commands.joining.tokens import make_token

        make_token(data_dir, ttl_s, control_plane=control_plane)

    def token_list(self, data_dir: Path) -> None:
        from kajitori.app.commands.joining.tokens import list_tokens

        list_tokens(data_dir)

    def token_delete(self, data_dir: Path, token: str) -> None:
        from kajitori.app.commands.joining.tokens import delete_token

        delete_token(data_dir, token)

    def join(self, options: JoinOptions) -> None:
        from kajitori.app.commands.joining.join import join

        join(options)

    def run_part(self, part: str, options: PartOptions) -> None:
        from kajitori.app.components.run import run_part

        run_part(part, options)

    def down(self, data_dir: Path, purge: bool, *, force: bool, yes: bool, keep_volumes: bool) -> None:
        from kajitori.app.commands.down import down

        down(data_dir, purge, force=force, yes=yes, keep_volumes=keep_volumes)

    def restart(self, data_dir: Path) -> None:
        from kajitori.app.commands.restart import restart

        restart(data_dir)

    def backup(self, data_dir: Path, archive: Path) -> None:
        from kajitori.app.commands.backup import back_up

        back_up(data_dir, archive)

    def restore(self, data_dir: Path, archive: Path, *, force: bool, yes: bool) -> None:
        from kajitori.app.commands.restore import restore

        restore(data_dir, archive, force=force, yes=yes)

    def node_add(self, data_dir: Path) -> None:
        from kajitori.app.commands.nodes import add_node

        add_node(data_dir)

    def node_remove(self, data_dir: Path, name: str, *, force: bool) -> None:
        from kajitori.app.commands.nodes import remove_node

        remove_node(data_dir, name, force=force)

    def test(self, command: Sequence[str], nodes: int | Path, apiserver: Sequence[str] = ()) -> int:
        gc.disable()  # nothing that a start makes is garbage; the collector is enabled when the cluster is ready
        from kajitori.app.test_cluster.command import run_with_cluster

        return run_with_cluster(command, nodes, apiserver)

    def envtest(self) -> Path:
        from kajitori.app.test_cluster.envtest import write_programs

        return write_programs()

    def history(
        self, data_dir: Path, kubeconfig: Path | None, since: str, until: str, kinds: Sequence[str]
    ) -> Iterator[str]:
        from kajitori.app.commands.history import history

        return history(data_dir, kubeconfig, since, until, kinds)

    def store_rejoin(self, data_dir: Path, address: str) -> None:
        from kajitori.app.commands.store_repair import rejoin

        rejoin(data_dir, address)

    def store_alone(self, data_dir: Path) -> None:
        from kajitori.app.commands.store_repair import alone

        alone(data_dir)

    def kubeconfig(self, data_dir: Path, server: str) -> str:
        from kajitori.app.commands.kubeconfig import kubeconfig_text

        return kubeconfig_text(data_dir, server)

    def status(self, data_dir: Path, output: str) -> int:
        from kajitori.app.commands.status import show_status

        return show_status(data_dir, output)

    def certificates(self, data_dir: Path, output: str) -> int:
        from kajitori.app.commands.certificates import show_certificates

        return show_certificates(data_dir, output)

    def rotate_authority(self, data_dir: Path, without: Sequence[str]) -> None:
        from kajitori.app.certificates.ca_rotation import rotate_authority

        rotate_authority(data_dir, without)

    def doctor(self, data_dir: Path) -> int:
        from kajitori.app.host.doctor import show_diagnosis

        return show_diagnosis(data_dir)

    def kubectl(self, data_dir: Path, arguments: Sequence[str]) -> None:
        from kajitori.app.host.kubectl import replace_with_kubectl

        replace_with_kubectl(data_dir, arguments)

    def image_build(self, definition: Path, output: Path | None) -> Path:
        from kajitori.app.image.build import build_image

        return build_image(definition, output)

    def image_load(self, data_dir: Path, archives: Sequence[Path]) -> None:
        from kajitori.app.image.load import load_images

        load_images(data_dir, archives)


_OTHER_SYSTEMS = {
    "darwin": "on macOS, run it in a Linux virtual machine (Lima, Multipass) or in a Linux container",
    "win32": "on Windows, run it in WSL 2 (`wsl --install`) or in a Linux container",
}


def _find_system_programs() -> None:
    """`su` and cron give root a PATH without the directories of nft, iptables and runc."""
    present = os.environ.get("PATH", os.defpath).split(os.pathsep)
    os.environ["PATH"] = os.pathsep.join([*present, *(each for each in ("/usr/sbin", "/sbin") if each not in present)])


def main() -> None:
    if (system := sys.platform) != "linux":
        sys.exit(f"kajitori: Linux is required; {_OTHER_SYSTEMS.get(system, 'run it in a Linux virtual machine')}")
    if os.geteuid() == 0:
        _find_system_programs()
    from kajitori.cli import main as cli  # only now: it imports modules that exist on Linux only

    sys.exit(cli.run(Kajitori()))
