"""The runtime's settings for a pod as a whole."""

import json

from kajitori.kubelet.pods.sandbox_spec import sandbox_config
from kajitori.kubelet.runtime import labels
from kajitori.kubelet.runtime.interface import DnsConfig, PortMapping
from tests.support.kubelet.scenarios import container
from tools.harness.fakes.node import pod_object


def sandbox(node, **spec):
    pod = pod_object(**spec)
    pod["metadata"]["uid"] = "1"
    return sandbox_config(pod, 0, node.config, DnsConfig())


async def test_ports_and_privileges_of_init_containers_count_too(node):
    ports = [
        {"containerPort": 1},
        {"containerPort": 2, "hostPort": 3},
        {"containerPort": 4, "hostPort": 5, "protocol": "UDP", "hostIP": "127.0.0.1"},
    ]
    init = [container("proxy", ports=ports, securityContext={"privileged": True})]
    found = sandbox(node, initContainers=init)
    assert found.port_mappings == (PortMapping("TCP", 2, 3, ""), PortMapping("UDP", 4, 5, "127.0.0.1"))
    assert (found.privileged, sandbox(node).privileged) == (True, False)
    assert sandbox(node, ephemeralContainers=init).privileged
    assert sandbox(node, initContainers=init, hostNetwork=True).port_mappings == ()


async def test_the_security_context_applies_but_a_group_needs_a_user(node):
    context = {"runAsGroup": 2, "supplementalGroups": [3], "fsGroup": 0, "sysctls": [{"name": "a", "value": "1"}]}
    found = sandbox(node, securityContext=context | {"runAsUser": 0})
    assert (found.run_as_user, found.run_as_group, found.supplemental_groups, found.sysctls) == (
        0,
        2,
        (3, 0),
        {"a": "1"},
    )
    assert sandbox(node, securityContext=context).run_as_group is None


async def test_the_host_name_follows_the_spec(node):
    for spec, name in [
        ({"subdomain": "s"}, "web"),
        ({"hostNetwork": True}, ""),
        ({"hostname": "a", "hostnameOverride": "b.c"}, "b.c"),
        ({"name": "x" * 62 + "-y"}, "x" * 62),
        (
            {"hostname": "x" * 36, "subdomain": "s", "setHostnameAsFQDN": True},
            "x" * 36 + ".s.default.svc.cluster.local",
        ),
    ]:
        assert sandbox(node, **spec).hostname == name


async def test_the_note_for_orphans_has_what_a_graceful_end_needs_and_no_variables(node):
    kept = container(
        lifecycle={"preStop": {}}, restartPolicy="Always", terminationMessagePath="/m", terminationMessagePolicy="File"
    )
    spec = {"terminationGracePeriodSeconds": 7, "restartPolicy": "Never", "hostNetwork": True, "initContainers": [kept]}
    note = sandbox(node, containers=[container(env=["password"])], **spec).annotations[labels.POD_MANIFEST]
    assert json.loads(note) == {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "web", "namespace": "default", "uid": "1"},
        "spec": spec | {"containers": [container()]},
    }


async def test_the_note_has_the_ports_that_a_hook_can_name_and_claims_no_host_port(node):
    ports = [{"name": "admin", "containerPort": 9000, "hostPort": 9000}, {"containerPort": 80}]
    note = sandbox(node, containers=[container(ports=ports)]).annotations[labels.POD_MANIFEST]
    assert json.loads(note)["spec"]["containers"][0]["ports"] == [{"name": "admin", "containerPort": 9000}]
