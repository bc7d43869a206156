"""The other side: bash and kubectl, on a test cluster whose images are made of this machine's BusyBox and nginx."""

import hashlib
import io
import json
import os
import re
import shutil
import subprocess
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from kajitori.app.playground.transcript import with_exit_code
from kajitori.app.test_cluster.containers import container_cluster
from kajitori.kubelet.runtime.pause_image import host_architecture
from kajitori.learn.containers.bases import root_of
from kajitori.learn.containers.images import Registry
from kajitori.learn.shell.filesystem import DIRECTORY
from kajitori.learn.shell.processes import PATH, STUB

_OF_NGINX = ("nginx", "sh", "bash", "cat", "curl", "ls", "mkdir", "rm", "sed", "sleep", "touch")
_END = "\x1e"
Entries = dict[str, bytes | Path | None]
"""Files, links and directories."""


def _with_libraries(programs: Sequence[str]) -> Entries:
    entries: Entries = {}
    for name in programs:
        if (path := shutil.which(name)) is None:
            raise SystemExit(f"{name} is missing: apt-get install busybox-static nginx-light curl jq")
        linked = subprocess.run(["ldd", path], capture_output=True, text=True, check=False).stdout
        entries |= {each[1:]: Path(each).read_bytes() for each in re.findall(r"/\S+", linked)}
        entries[f"bin/{name}"] = Path(path).read_bytes()
    return entries


def _tar(entries: Entries) -> bytes:
    with tarfile.open(fileobj=(buffer := io.BytesIO()), mode="w") as archive:
        for name, content in sorted(entries.items()):
            entry = tarfile.TarInfo(name)
            entry.mode = 0o1777 if name == "tmp" else 0o644 if name.startswith("etc/") else 0o755
            if isinstance(content, bytes):
                entry.size = len(content)
            else:
                entry.type, entry.linkname = (tarfile.SYMTYPE, str(content)) if content else (tarfile.DIRTYPE, "")
            archive.addfile(entry, io.BytesIO(content) if isinstance(content, bytes) else None)
    return buffer.getvalue()


def _write_image(folder: Path, name: str, programs: Entries) -> Path:
    """Real programs, with the configuration, pages and accounts of the playground's image."""
    image = Registry().find(name)
    assert image is not None
    root = root_of(image)
    entries: Entries = {path: text.encode() for path, text in root.texts.items() if not text.startswith(STUB)}
    entries |= dict.fromkeys(path for path, inode in root.inodes.items() if inode.kind == DIRECTORY)
    entries["etc/group"] = (root.texts["etc/group"] + "nogroup:x:65533:\n").encode()
    layer = _tar(entries | programs)
    config = {
        "architecture": host_architecture(),
        "os": "linux",
        "config": {"Cmd": image.cmd, "Env": [f"PATH={PATH}"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]
    documents = {"manifest.json": json.dumps(manifest).encode(), "config.json": json.dumps(config).encode()}
    (path := folder / f"{name.partition(':')[0]}.tar").write_bytes(_tar({**documents, "layer.tar": layer}))
    return path


def _write_images(folder: Path) -> list[Path]:
    busybox, nginx = _with_libraries(["busybox"]), _with_libraries(_OF_NGINX)
    applets = subprocess.check_output(["busybox", "--list"], text=True).split()
    busybox |= {f"bin/{name}": Path("busybox") for name in applets if name != "busybox"}
    nginx |= {"var/log/nginx/access.log": Path("/dev/stdout"), "var/log/nginx/error.log": Path("/dev/stderr")}
    nginx["var/lib/nginx"] = None
    return [_write_image(folder, "busybox:1.35", busybox), _write_image(folder, "nginx:1.22.1", nginx)]


def _enter(bash: subprocess.Popen[str], command: str) -> str:
    assert bash.stdin and bash.stdout
    print(f"{{ {command}\n}} </dev/null 2>&1; echo {_END}$?", file=bash.stdin, flush=True)
    text = ""
    while _END not in text and (line := bash.stdout.readline()):
        text += line
    output, _, code = text.partition(_END)
    return with_exit_code(output, int(code))


def run_on_node(sequences: Mapping[str, Sequence[str]]) -> Iterator[tuple[str, list[str]]]:
    with TemporaryDirectory() as folder, container_cluster(1, (), _write_images(Path(folder))) as layout:
        environment = {
            "PATH": os.environ["PATH"],
            "HOME": folder,
            "KUBECONFIG": str(layout.kubeconfig),
            "LC_ALL": "C.UTF-8",
        }
        pipe = subprocess.PIPE
        with subprocess.Popen(["bash"], cwd=folder, env=environment, stdin=pipe, stdout=pipe, encoding="utf-8") as bash:
            for title, commands in sequences.items():
                print(title, flush=True)
                yield title, [_enter(bash, command) for command in commands]
