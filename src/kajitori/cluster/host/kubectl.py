"""`kajitori kubectl` replaces this process with the bundled kubectl, and gives it the cluster's kubeconfig."""

import os
import shutil
import subprocess
import sysconfig
from collections.abc import Mapping, Sequence
from itertools import takewhile
from pathlib import Path

from kajitori.cluster.datadir.known_clusters import describe_next_step
from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.errors import CommandError
from kajitori.kit.installation import extra_command
from kajitori.kit.system.files import program_name

KUBECTL_VARIABLE = "KAJITORI_KUBECTL"


def kubectl_path() -> Path:
    """The kubectl that the variable names, else the one that pip installed beside this interpreter, else one on PATH.
    Raises CommandError."""
    if chosen := os.environ.get(KUBECTL_VARIABLE):
        if found := shutil.which(chosen):
            return Path(found).absolute()
        raise CommandError(f"{KUBECTL_VARIABLE}={chosen} is not an executable file: correct the variable, or unset it")
    bundled = Path(sysconfig.get_path("scripts")) / program_name("kubectl")
    if bundled.exists():
        return bundled
    if found := shutil.which("kubectl"):
        return Path(found)
    raise CommandError(f"kubectl was not found: install it with `{extra_command()}`")


def replace_with_kubectl(data_dir: Path, arguments: Sequence[str], *, is_explicit: bool = False) -> None:
    """If the cluster does not exist, $KUBECONFIG takes its place, unless the user named it explicitly."""
    kubeconfig, environment = Layout(data_dir).kubeconfig, dict(os.environ)
    if kubeconfig.exists():
        environment["KUBECONFIG"] = str(kubeconfig)
    elif needs_cluster(arguments) and (is_explicit or not _has_another(environment)):
        raise CommandError(
            f"there is no cluster in {data_dir} ({kubeconfig} is missing): {describe_next_step(data_dir)}"
        )
    from kajitori.kit.system.foreground import replace_process

    replace_process(kubectl_path(), ["kubectl", *arguments], environment)


def kubectl_completions(data_dir: Path, arguments: Sequence[str]) -> list[str]:
    """kubectl's own completions of the last argument; none if it fails."""
    kubeconfig = Layout(data_dir).kubeconfig
    environment = os.environ | ({"KUBECONFIG": str(kubeconfig)} if os.access(kubeconfig, os.R_OK) else {})
    try:
        command = [str(kubectl_path()), "__completeNoDesc", *arguments]
        printed = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=5).stdout
    except (CommandError, OSError, subprocess.SubprocessError):
        return []
    return printed.splitlines()[:-1]  # the last line is a directive for the shell


def _has_another(environment: Mapping[str, str]) -> bool:
    """Whether the user has a kubeconfig of another cluster, as on a laptop."""
    return any(path and Path(path).is_file() for path in environment.get("KUBECONFIG", "").split(os.pathsep))


_ELSEWHERE = ("--kubeconfig", "--server", "-s", "--client", "--help", "-h")
_OFFLINE = frozenset({"help", "completion", "config", "kustomize", "options", "plugin"})


def needs_cluster(arguments: Sequence[str]) -> bool:
    """Whether kubectl would use our cluster: the command needs one, and no other is named."""
    own = list(takewhile(lambda argument: argument != "--", arguments))
    return _OFFLINE.isdisjoint(own[:1]) and not any(argument.partition("=")[0] in _ELSEWHERE for argument in own)
