import asyncio
from dataclasses import replace

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, ObjectKey
from kajitori.client.informer import Informer
from kajitori.network.family import IPV6
from kajitori.network.policy.pods import identity_of, pod_of, trim
from kajitori.network.policy.selections import Pod
from tools.harness.fakes.cluster import ControlPlane


def pod(name: str = "web", **spec: object) -> Object:
    container = {"name": "c", "image": "i", "ports": [{"name": "http", "containerPort": 80}, {"containerPort": 81}]}
    metadata = {"name": name, "namespace": "default", "uid": "u", "labels": {"app": "web"}, "annotations": {"a": "b"}}
    status = {"phase": "Running", "podIPs": [{"ip": "2001:db8::1"}, {"ip": "10.244.0.2"}], "qosClass": "BestEffort"}
    return {"metadata": metadata, "spec": {"nodeName": "one", "containers": [container], **spec}, "status": status}


def test_trimmed_pod_has_the_same_policy_result() -> None:
    found = Pod("10.244.0.2", "one", {"app": "web"}, {("TCP", "http"): 80})
    assert pod_of(pod()) == pod_of(trim(pod())) == found
    assert pod_of(trim(pod()), family=IPV6) == replace(found, ip="2001:db8::1")
    assert "annotations" not in trim(pod())["metadata"]


def test_ports_of_sidecars_have_names_and_those_of_init_containers_have_none() -> None:
    def init(name: str, port: int, **more: str) -> Object:
        return {"name": name, "image": "i", "ports": [{"name": name, "containerPort": port}], **more}

    found = pod_of(trim(pod(initContainers=[init("mesh", 1, restartPolicy="Always"), init("setup", 2)])))
    assert found and found.ports == {("TCP", "http"): 80, ("TCP", "mesh"): 1}


def test_pods_without_an_address_of_their_own_do_not_count() -> None:
    assert pod_of(trim(pod(hostNetwork=True))) is None
    assert pod_of({**pod(), "status": {"phase": "Pending"}}) is None
    assert pod_of({**pod(), "status": {**pod()["status"], "phase": "Succeeded"}}) is None


def test_the_mirror_of_a_static_pod_is_the_static_pod() -> None:
    mirror = pod()
    mirror["metadata"]["annotations"] = {"kubernetes.io/config.mirror": "static"}
    assert identity_of(trim(mirror)) == identity_of(mirror) == "static"


async def test_an_informer_that_trims_reads_long_lists_in_pages(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kajitori.client.informer.PAGE", 2)

    async with ControlPlane() as plane:
        for number in range(5):
            await plane.add({"apiVersion": "v1", "kind": "Pod", **pod(str(number))})
        informer = Informer(plane.client, plane.clock, POD, trim=trim)
        task = asyncio.ensure_future(informer.run())
        await plane.virtual.advance(1)
        await plane.add({"apiVersion": "v1", "kind": "Pod", **pod("5")})
        await plane.virtual.advance(1)
        assert [each["metadata"]["name"] for each in informer.list()] == ["0", "1", "2", "3", "4", "5"]
        last = informer.get(ObjectKey("default", "5"))
        assert last and "image" not in last["spec"]["containers"][0]
        task.cancel()
