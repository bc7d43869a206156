"""Puts the logs of containers where log collectors look on every node: `/var/log/pods` and `/var/log/containers`.

The files of a pod are in `pods/<namespace>_<pod>_<uid>/<container>/<run>.log`; `containers/` has a link to each, named
`<pod>_<namespace>_<container>-<id>.log`. The agent's own directory of logs has a link to each pod's directory, by which
the agent and a purge recognise their own logs among those of other clusters on the machine.

Nodes that share one machine would show collectors each other's logs: all but the first keep theirs elsewhere, and
`views` mounts them where a container looks for them.
"""

import contextlib
import logging
from collections.abc import Collection, Iterator
from dataclasses import replace
from pathlib import Path

from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.kit.mounts import remove_tree
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.runtime.interface import ContainerRecord, Mount

logger = logging.getLogger(__name__)

SYSTEM_LOGS = Path("/var/log")
PODS, CONTAINERS = "pods", "containers"
NAME_BYTES_MAX = 255


def make_pod_logs(config: KubeletConfig, pod: Object) -> None:
    """Create the pod's log directory if it is missing."""
    agent_path = config.log_directory(namespace_of(pod), name_of(pod), uid_of(pod))
    if agent_path.is_dir():
        return
    agent_path.parent.mkdir(parents=True, exist_ok=True)
    if config.system_logs is None:
        agent_path.mkdir()
        return
    visible = config.system_logs / PODS / agent_path.name
    visible.mkdir(parents=True, exist_ok=True)
    if not agent_path.is_symlink():
        agent_path.symlink_to(visible)


def link_log(config: KubeletConfig, pod: Object, record: ContainerRecord) -> None:
    """Create the symlink to a container's log in `containers/`.

    It is relative, so that it works wherever a log collector mounts the logs.
    """
    if config.system_logs is None:
        return
    link = _link(config.system_logs, pod, record)
    directory = config.log_directory(namespace_of(pod), name_of(pod), uid_of(pod)).name
    target = Path("..") / PODS / directory / record.name / f"{record.attempt}.log"
    with contextlib.suppress(FileExistsError):
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(target)


def remove_log(config: KubeletConfig, pod: Object, record: ContainerRecord) -> None:
    """Remove the log files of one run of a container, and their symlink in `containers/`."""
    directory = config.log_directory(namespace_of(pod), name_of(pod), uid_of(pod)) / record.name
    for file in directory.glob(f"{record.attempt}.log*"):
        file.unlink(missing_ok=True)
    if config.system_logs is not None:
        _link(config.system_logs, pod, record).unlink(missing_ok=True)


def remove_pod_logs(agent_path: Path, system_logs: Path | None) -> None:
    """Remove a pod's log directory and all symlinks to it. Raises OSError.

    `agent_path` is the pod's entry in the node agent's own log directory, which is usually a symlink to the real one.
    """
    visible = agent_path.parent / agent_path.readlink() if agent_path.is_symlink() else agent_path
    if visible.is_symlink():  # the agent made a directory here, so the link's target is somebody else's
        visible.unlink()
    remove_tree(visible)
    if agent_path.is_symlink():
        agent_path.unlink(missing_ok=True)
    if system_logs is not None:
        # The directory is named `<namespace>_<pod>_<uid>`, but the links begin with `<pod>_<namespace>_`.
        namespace, _, rest = agent_path.name.partition("_")
        name = rest.rpartition("_")[0]
        for link in _links(system_logs, f"{name}_{namespace}_"):
            # A newer pod with the same name keeps its links.
            if f"/{agent_path.name}/" in str(link.readlink()):
                link.unlink(missing_ok=True)


def settle_logs(config: KubeletConfig, pods: Collection[str]) -> None:
    """Clean up the pod logs when the node agent starts. `pods` has the uids of the pods that still exist.

    The logs of all other pods are removed.
    """
    has_logs = config.pod_logs_dir.is_dir()
    if config.system_logs is not None and config.files:
        # With its own files, a node mounts only those entries of /var/log that exist when a container starts.
        _make_folders(SYSTEM_LOGS, config.system_logs)
    elif config.system_logs is not None and has_logs:
        _make_folders(config.system_logs)
    if not has_logs:
        return
    for agent_path in list(config.pod_logs_dir.iterdir()):
        try:
            pod_uid = agent_path.name.rpartition("_")[2]  # the name is `<namespace>_<pod>_<uid>`
            if pod_uid not in pods:
                remove_pod_logs(agent_path, config.system_logs)
        except OSError as error:
            logger.warning("logs in %s: %s", agent_path, error)


def purge_logs(pod_logs_dir: Path, system_logs: Path | None) -> None:
    """Remove all of this node's logs outside its own directory."""
    if pod_logs_dir.is_dir():
        for agent_path in list(pod_logs_dir.iterdir()):
            try:
                remove_pod_logs(agent_path, system_logs)
            except OSError as error:
                logger.warning("logs in %s: %s", agent_path, error)
    if system_logs is not None:
        for name in (CONTAINERS, PODS):
            # `rmdir` fails for a directory that still has other logs, which must stay.
            with contextlib.suppress(OSError):
                (system_logs / name).rmdir()


def views(config: KubeletConfig, mounts: list[Mount]) -> list[Mount]:
    """Return a container's mounts, changed so that its view of /var/log shows this node's pod logs. Raises OSError.

    This matters only for a node that shares its machine with another, and so keeps its logs elsewhere.
    """
    if config.system_logs in (None, SYSTEM_LOGS):
        return mounts
    visible = [view for mount in mounts for view in _viewed(config, mount)]
    if len(visible) > len(mounts):
        # The runtime cannot make a mount point below a read-only mount. The folders are missing before the first node's
        # first pod, and after the purge of another cluster.
        _make_folders(SYSTEM_LOGS, config.system_logs or SYSTEM_LOGS)
    return list(dict.fromkeys(visible))


def _make_folders(*folders: Path) -> None:
    """Create the subdirectories `pods` and `containers` in each of these log directories."""
    for folder in folders:
        for name in (PODS, CONTAINERS):
            (folder / name).mkdir(parents=True, exist_ok=True)


def _viewed(config: KubeletConfig, mount: Mount) -> Iterator[Mount]:
    """Yield the mounts that replace one mount, so that it shows this node's logs in place of the machine's.

    A mount of a path within /var/log/pods or /var/log/containers is redirected. A mount of a parent directory gets two
    further mounts on top.
    """
    assert config.system_logs is not None
    source = Path(mount.host_path)
    for name in (PODS, CONTAINERS):
        shared, own = SYSTEM_LOGS / name, config.system_logs / name
        if source.is_relative_to(shared):
            yield replace(mount, host_path=str(own / source.relative_to(shared)))
            return
    yield mount
    if SYSTEM_LOGS.is_relative_to(source):
        inside = Path(mount.container_path) / SYSTEM_LOGS.relative_to(source)
        for name in (PODS, CONTAINERS):
            yield replace(mount, container_path=str(inside / name), host_path=str(config.system_logs / name))


def _link(system_logs: Path, pod: Object, record: ContainerRecord) -> Path:
    """The path of the symlink to a container's log, with its name cut to the file system's limit."""
    name = f"{name_of(pod)}_{namespace_of(pod)}_{record.name}-{record.id}"
    return system_logs / CONTAINERS / f"{name[: NAME_BYTES_MAX - len('.log')]}.log"


def _links(system_logs: Path, prefix: str) -> Iterator[Path]:
    """Yield the symlinks to container logs whose names begin with `prefix`, which is cut as those names are."""
    for link in (system_logs / CONTAINERS).glob("*.log"):
        if link.name.startswith(prefix[: NAME_BYTES_MAX - len(".log")]) and link.is_symlink():
            yield link
