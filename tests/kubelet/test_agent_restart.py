"""After any change, a freshly started agent finds nothing to do that the running one has left undone."""

import pytest

from kajitori.api.kinds.core import CONFIG_MAP, POD, SECRET
from kajitori.client.interface import PatchType
from kajitori.kubelet.volumes import empty_dir
from tools.harness.fakes.node import fake_node, pod_object

FIELDS = {
    "items": [
        {"path": name, "fieldRef": {"fieldPath": f"metadata.{name}['mode']"}} for name in ("labels", "annotations")
    ]
}
SOURCES = [{"configMap": {"name": "web", "optional": True}}, {"secret": {"name": "web"}}, {"downwardAPI": FIELDS}]


def patch(resource, change):
    return lambda node: node.client.patch(resource, "web", change, "default", patch_type=PatchType.STRATEGIC)


async def crash(node):
    node.runtime.exit(node.runtime.running("main").id, 1)


CHANGES = {
    "a ConfigMap's value": patch(CONFIG_MAP, {"data": {"mode": "new"}}),
    "a ConfigMap's key": patch(CONFIG_MAP, {"data": {"mode": None, "other": "new"}}),
    "no ConfigMap": lambda node: node.client.delete(CONFIG_MAP, "web", "default"),
    "a Secret": patch(SECRET, {"data": {"password": "bmV3"}}),
    "a label": patch(POD, {"metadata": {"labels": {"mode": "new"}}}),
    "an annotation": patch(POD, {"metadata": {"annotations": {"mode": "new"}}}),
    "the image": patch(POD, {"spec": {"containers": [{"name": "main", "image": "other:2"}]}}),
    "a deadline": patch(POD, {"spec": {"activeDeadlineSeconds": 1}}),
    "a crash": crash,
}


async def observe(node):
    await node.advance(5)
    status = (await node.pod())["status"]
    files = (file for file in node.config.root_dir.glob("pods/*/volumes/**/all/*") if file.is_file())
    return status, {file.name: file.read_text() for file in files}, len(node.runtime.done("start_container"))


@pytest.mark.parametrize("change", CHANGES)
async def test_a_restart_of_the_agent_changes_no_status_file_or_container(monkeypatch, change):
    monkeypatch.setattr(empty_dir, "mount_tmpfs", lambda path, *_, **__: path.mkdir(parents=True, exist_ok=True))
    async with fake_node() as node:
        metadata = {"name": "web", "namespace": "default"}
        await node.client.create(CONFIG_MAP, {"metadata": metadata, "data": {"mode": "old"}})
        await node.client.create(SECRET, {"metadata": metadata, "data": {"password": "b2xk"}})
        pod = pod_object()
        pod["spec"]["volumes"] = [{"name": "all", "projected": {"sources": SOURCES}}]
        pod["spec"]["containers"][0]["volumeMounts"] = [{"name": "all", "mountPath": "/all"}]
        await node.create(pod)
        before = await observe(node)
        await CHANGES[change](node)
        after = await observe(node)
        assert after != before
        await node.stop()
        await node.start()
        assert await observe(node) == after
