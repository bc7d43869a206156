"""The files, mounts and requests of each kind of volume, from its set-up to its removal. The kernel is replaced."""

import os
import re
import tempfile
from contextlib import chdir, nullcontext
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from kajitori.api.patch.merge import apply as merge_patch
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.object_source import Token
from kajitori.kubelet.volumes import empty_dir, host_mounts, in_tree, local, local_path, pod_volumes
from kajitori.kubelet.volumes.content import Contents, Downward
from kajitori.kubelet.volumes.problems import VolumeProblem
from tests.support.transcripts import check_transcript
from tests.support.variations import describe_variations

TABLE = yaml.safe_load(Path(__file__).with_name("life_cycles.yaml").read_text())
DOWNWARD = Downward("field {}".format, "resource {}".format)
ALL = {"metadata": {"name": "p", "namespace": "team", "uid": "u"}, "spec": {"containers": [{"name": "c"}]}}


def show(value):
    if isinstance(value, dict) and "metadata" in value:
        return f"<{value['metadata'].get('name')}>"
    text = str(getattr(value, "kind", value)).replace(f"{Path.cwd()}/", "")
    return re.sub(r"\.\.\d{4}_[\d_]+\.\w+", "..version", text)


class Node:
    def __init__(self, patch, objects, settings):
        self.calls, self.owners, self.clock, mounts = [], set(), VirtualClock(), set()
        spy, later, now_s = self._spy, self._spy_later, self.clock.now()
        patch.setattr(os, "chown", lambda path, *ids, **_: self.owners.add(f"{show(Path(path).name)} {ids}"))
        patch.setattr(Path, "is_block_device", lambda path: path.name == "disk")
        patch.setattr(empty_dir, "mount", spy("mount", lambda _, path, *__: mounts.add(path)))
        patch.setattr(
            empty_dir, "mount_tmpfs", spy("tmpfs", lambda path, _: path.mkdir(parents=True) or mounts.add(path))
        )
        for module in (empty_dir, in_tree):
            patch.setattr(module, "is_mount", mounts.__contains__)
        patch.setattr(host_mounts, "run", later("run", lambda *_: (0, "ext4")))
        patch.setattr(host_mounts, "in_user_namespace", lambda: settings.get("rootless"))
        patch.setattr(pod_volumes, "unmount_under", spy("unmount"))
        for name in ("mount_image", "grow_mounted_image"):
            patch.setattr(local_path, name, later(name))
        patch.setattr(local, "one_way_view", spy("view", lambda _, view: nullcontext(view)))
        patch.setattr(local, "bind_directory", spy("bind"))
        patch.setattr(local, "mounts_of_same_directory", lambda own: [own])
        source = SimpleNamespace(
            get=later("get", lambda _, resource, *__: objects.get(resource.kind)),
            token=later(
                "token", lambda _, __, lifetime_s: Token(text="t", issued_s=now_s, expires_s=now_s + lifetime_s)
            ),
        )
        bundles = SimpleNamespace(anchors=later("anchors", lambda *_: b"CA"), forget=spy("forget bundles"))
        certificates = SimpleNamespace(issued=spy("issued", lambda *_: (b"K", b"C")), forget=spy("forget certificates"))
        files = SimpleNamespace(prepare=spy("prepare", Path), is_read_only=spy("is_read_only"))
        node = pod_volumes.VolumesNode(
            memory_bytes=settings.get("memory", 0),
            own=lambda: objects.get("Node"),
            took=spy("took"),
            create=later("create", lambda _: Path("new").mkdir(exist_ok=True)),
            host_path=spy("host_path", Path),
            files=lambda: files if settings.get("files") else None,
        )
        self.contents = Contents(source, self.clock, bundles, certificates)
        image = later("image", lambda _, path: mounts.add(path))
        self.volumes = pod_volumes.PodVolumes(Path("pod"), source, self.contents, self.clock, image, node)

    def _spy(self, name, act=lambda *_: None):
        def call(*arguments, **options):
            self.calls.append(" ".join([name, *map(show, arguments), *(f"{k}={v}" for k, v in options.items())]))
            return act(*arguments)

        return call

    def _spy_later(self, *arguments):
        async def call(*given):
            return self._spy(*arguments)(*given)

        return call

    def take_calls(self):
        calls, self.calls = self.calls, []
        return calls


def list_files():
    paths = (path for path in Path().rglob("*") if not path.is_symlink())
    return {show(path): f"{path.stat().st_mode:o} {path.read_text() if path.is_file() else ''}" for path in paths}


async def live(node, pod):
    volumes, before = node.volumes, list_files()
    await volumes.set_up(pod, "v", DOWNWARD)
    files = {name: text for name, text in sorted(list_files().items()) if before.get(name) != text}
    result = {"set up": node.take_calls(), "files": files, "owners": node.owners, "groups": volumes.groups}
    result |= {
        "paths": [*map(show, volumes.paths.values())],
        "devices": volumes.devices,
        "read only": volumes.read_only,
    }
    result |= {
        "ready": volumes.is_ready("v"),
        "rotation": (node.contents.next_rotation_s("u", pod["spec"]["volumes"][0]) or 0) % 100_000,
    }
    for each in volumes.mounted.values():
        result["placement"] = show(each.placement)
        await each.plugin.expand(each.use, each.path, 5)
    await volumes.set_up(pod, "v", DOWNWARD)
    await volumes.refresh(pod, "v", DOWNWARD)
    result["again"] = node.take_calls()
    await volumes.tear_down(pod)
    return result | {"removal": node.take_calls(), "left": sorted(list_files()), "mounted": volumes.mounted}


async def play(volume, pod, objects=None, settings=None):
    pod = merge_patch(merge_patch(ALL, pod), {"spec": {"volumes": [{"name": "v", **volume}]}})
    with tempfile.TemporaryDirectory() as root, chdir(root), pytest.MonkeyPatch.context() as patch:
        Path("data").mkdir(0o700)
        Path("data/file").touch(0o400)
        node = Node(patch, objects or {}, settings or {})
        try:
            return await live(node, pod)
        except VolumeProblem as problem:
            return {"raises": f"{type(problem).__name__} {problem.reason}: {show(problem)} after {node.calls[-1:]}"}


@pytest.mark.sweep
@pytest.mark.parametrize("name", TABLE["cases"])
def test_life_cycle_is_as_recorded(name, request):
    inputs = {"pod": TABLE["pod"], **TABLE["cases"][name]}
    earlier = os.umask(0o022)
    request.addfinalizer(lambda: os.umask(earlier))
    more = inputs.pop("vary", ())
    lines = describe_variations(play, inputs, more, errors=ValueError)
    check_transcript(Path(__file__).with_name("life_cycles.txt"), lines, name)
