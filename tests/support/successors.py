"""A pod is replaced just before a component's deletion of it arrives."""

from kajitori.api.kinds.core import POD
from tools.harness.fakes.node import pod_object


def replace_before_deletion(monkeypatch, client):
    """Affects the client's next deletion of a pod. The returned list then has the uid of the new pod."""
    delete, successors = client.delete, []

    async def delete_late(resource, name, namespace="", **options):
        if resource is POD and not successors:
            node = (await client.get(POD, name, namespace))["spec"]["nodeName"]
            await delete(POD, name, namespace, grace_period_s=0)
            new = pod_object(nodeName=node) | {"metadata": {"name": name, "namespace": namespace}}
            successors.append((await client.create(POD, new))["metadata"]["uid"])
        return await delete(resource, name, namespace, **options)

    monkeypatch.setattr(client, "delete", delete_late)
    return successors
