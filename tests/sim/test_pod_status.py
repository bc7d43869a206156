"""Pods that follow rules, in virtual time on a whole cluster."""

import json
from pathlib import Path

import pytest

from kajitori.api.errors import Invalid
from kajitori.api.kinds.core import EVENT, NODE, POD
from kajitori.api.meta import condition_is, condition_of
from kajitori.client.interface import PatchType
from kajitori.configuration.section import BadConfiguration
from kajitori.sim.behaviour import FIELDS, read_rules
from kajitori.testing.simulated import SimulatedCluster, simulated_cluster

pytestmark = pytest.mark.sweep


def rules(*lines: str) -> str:
    listed = "".join(f"    - {line}\n" for line in lines)
    name = "metadata: {name: simulated-pods, namespace: kube-system}"
    return f"apiVersion: v1\nkind: ConfigMap\n{name}\ndata:\n  rules.yaml: |\n    pods:\n{listed}"


def pod(name: str, policy: str = "Always") -> str:
    spec = f"{{restartPolicy: {policy}, containers: [{{name: main, image: i}}]}}"
    return f"apiVersion: v1\nkind: Pod\nmetadata: {{name: {name}, labels: {{app: {name}}}}}\nspec: {spec}\n"


async def state(cluster: SimulatedCluster, name: str) -> tuple[str, str, int, bool]:
    """Phase, state, restarts and readiness."""
    status = (await cluster.client.get(POD, name, "default"))["status"]
    container = status["containerStatuses"][0]
    [(kind, detail)] = container["state"].items()
    return status["phase"], detail.get("reason", kind), container["restartCount"], container["ready"]


@pytest.fixture
async def cluster():
    async with simulated_cluster(nodes=1) as cluster:
        yield cluster


async def test_a_pod_starts_and_becomes_ready_in_its_time(cluster):
    await cluster.apply(rules("{labels: {app: slow}, startsAfter: 5s, readyAfter: 10s}"))
    await cluster.apply(pod("slow"))
    await cluster.apply(pod("other"))
    await cluster.advance(2)
    assert await state(cluster, "slow") == ("Pending", "ContainerCreating", 0, False)
    assert await state(cluster, "other") == ("Running", "running", 0, True)
    await cluster.advance(5)
    assert await state(cluster, "slow") == ("Running", "running", 0, False)
    await cluster.advance(10)
    assert await state(cluster, "slow") == ("Running", "running", 0, True)


async def test_crashing_container_restarts_with_backoff(cluster):
    await cluster.apply(rules("{exitCode: 3}"))
    await cluster.apply(pod("bad"))
    await cluster.advance(2)
    assert await state(cluster, "bad") == ("Running", "CrashLoopBackOff", 1, False)
    status = (await cluster.client.get(POD, "bad", "default"))["status"]["containerStatuses"][0]
    assert status["lastState"]["terminated"]["exitCode"] == 3
    await cluster.advance(11)
    assert (await state(cluster, "bad"))[2] == 2
    await cluster.advance(15)
    assert (await state(cluster, "bad"))[2] == 2
    await cluster.advance(10)
    assert (await state(cluster, "bad"))[2] == 3


@pytest.mark.parametrize(("policy", "code", "phase"), [("Never", 1, "Failed"), ("OnFailure", 0, "Succeeded")])
async def test_terminating_pod_reports_its_exit_code(cluster, policy, code, phase):
    await cluster.apply(rules(f"{{runsFor: 30s, exitCode: {code}}}"))
    await cluster.apply(pod("job", policy))
    await cluster.advance(20)
    assert (await state(cluster, "job"))[0] == "Running"
    await cluster.advance(15)
    assert await state(cluster, "job") == (phase, "Error" if code else "Completed", 0, False)


async def test_pod_that_can_complete_does_so_immediately_unless_its_rule_sets_a_duration(cluster):
    await cluster.apply(rules("{logs: done}"))
    await cluster.apply(pod("job", "Never"))
    await cluster.apply(pod("web"))
    await cluster.advance(2)
    assert (await state(cluster, "job"))[0] == "Succeeded"
    assert (await state(cluster, "web"))[0] == "Running"


async def test_image_pull_fails_until_the_rule_is_removed(cluster):
    await cluster.apply(rules("{waiting: ImagePullBackOff}"))
    await cluster.apply(pod("web"))
    await cluster.advance(100)
    assert await state(cluster, "web") == ("Pending", "ImagePullBackOff", 0, False)
    await cluster.apply(rules("{readyAfter: 1s}"))
    await cluster.advance(3)
    assert await state(cluster, "web") == ("Running", "running", 0, True)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[a, b]", "must be a mapping with the list `pods`"),
        ("pods: [{runFor: 5s}]", r"pods\[0\].runFor: unknown field"),
        ("pods: [{runsFor: soon}]", r"pods\[0\].runsFor: 'soon': must be a duration"),
        ("pods: [{cpu: much}]", r"pods\[0\].cpu: 'much': must be a quantity"),
        ("pods: [", "invalid YAML"),
        ("pods: []\n---\npods: []", "must be a mapping with the list `pods`, in one document"),
        ("pods: [{logs: a, logs: b}]", ".*logs.*keep one of them"),
        ("pods: [{labels: {version: 1}}]", r"pods\[0\].labels.version: is a number: must be a string"),
        ("pods: [{exitCode: 256}]", r"pods\[0\].exitCode: 256: must be from 0 to 255"),
        ("pods: [{memory: -1Mi}]", r"pods\[0\].memory: '-1Mi': must be a quantity"),
        ("pods: [{waiting: no image}]", r"pods\[0\].waiting: 'no image': must be one word"),
        ("pods: [{exec: [{output: a}]}]", r"pods\[0\].exec\[0\].output: unknown field"),
    ],
)
def test_rule_error_has_its_position(text, message):
    with pytest.raises(BadConfiguration, match=rf"^kube-system/simulated-pods/rules.yaml: {message}"):
        read_rules({"data": {"rules.yaml": text}})


@pytest.mark.parametrize("text", ["", "# none yet\n", "---\n# none yet\n", "pods:\n# - {exitCode: 1}\n"])
def test_a_file_without_rules_is_valid(text):
    assert read_rules({"data": {"rules.yaml": text}}) == ()


def test_every_field_of_a_rule_has_an_effect_and_is_documented():
    examples = {"labels": {"a": "b"}, "exitCode": 1, "exec": [{}], "cpu": 1, "memory": 1, "reason": "A", "waiting": "A"}
    manual = (Path(__file__).parents[2] / "docs/reference/simulated-nodes.md").read_text()
    texts = ["pods: [{}]", *(json.dumps({"pods": [{name: examples.get(name, "1s")}]}) for name in FIELDS)]
    assert len({repr(read_rules({"data": {"rules.yaml": text}})) for text in texts}) == len(texts)
    assert [name for name in FIELDS if f"`{name}`" not in manual] == []


async def test_a_test_cluster_rejects_rules_that_would_not_be_read(cluster):
    for old, new, message in (
        ("exitCode", "exitcode", "exitcode: unknown field"),
        ("rules.yaml", "rules.yml", "unknown key rules.yml"),
        ("kube-system", "default", "read only from kube-system"),
    ):
        with pytest.raises(Invalid, match=message):
            await cluster.apply(rules("{exitCode: 1}").replace(old, new))


async def events(cluster: SimulatedCluster, name: str) -> list[str]:
    found = await cluster.client.list(EVENT, field_selector=f"involvedObject.name={name}")
    return [f"{each['reason']}: {each['message']}" for each in found.items if each["reason"] != "Scheduled"]


async def change(cluster: SimulatedCluster, name: str, spec: dict, subresource: str | None = None) -> dict:
    """Patch a pod's spec, and return its status a moment later."""
    await cluster.client.patch(
        POD, name, {"spec": spec}, "default", patch_type=PatchType.STRATEGIC, subresource=subresource
    )
    await cluster.advance(1)
    return (await cluster.client.get(POD, name, "default"))["status"]


def pod_with(name: str, container: dict, **spec: object) -> dict:
    spec["containers"] = [{"name": "main", "image": "i", **container}]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


async def test_a_deleted_pod_stops_in_its_time_and_its_last_status_is_not_ready(cluster):
    await cluster.apply([rules("{labels: {app: slow}, stopsAfter: 1h}"), pod("slow"), pod("web")])
    await cluster.advance(2)
    last = {}

    async def watch():
        async for event in cluster.client.watch(POD, "default", resource_version=""):
            last[event.object["metadata"]["name"]] = (event.type.value, event.object)

    cluster.start(watch())
    await cluster.advance(1)
    for name in ("slow", "web"):
        await cluster.client.delete(POD, name, "default")
    await cluster.advance(25)
    assert (last["slow"][0], last["web"][0]) == ("MODIFIED", "DELETED")
    await cluster.advance(10)
    for kind, found in last.values():
        assert (kind, found["status"]["phase"], condition_is(found, "Ready")) == ("DELETED", "Failed", False)
    assert [line.split(":")[0] for line in await events(cluster, "web")] == [
        "Pulled",
        "Created",
        "Started",
        "Killing",
    ]


async def test_a_pod_waits_for_the_secrets_and_config_maps_that_it_needs(cluster):
    key = {"env": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}}]}
    whole = {"envFrom": [{"secretRef": {"name": "db"}}]}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}}
    pods = [
        pod_with("key", key),
        pod_with("init", {}, initContainers=[{"name": "first", "image": "i", **whole}]),
        pod_with("volume", {}, volumes=[{"name": "v", "configMap": {"name": "settings"}}]),
        pod_with("optional", {"envFrom": [{"secretRef": {"name": "none", "optional": True}}]}),
    ]

    async def states():
        await cluster.advance(11)
        return [(await state(cluster, each["metadata"]["name"]))[1] for each in pods]

    await cluster.apply(pods)
    assert await states() == ["CreateContainerConfigError", "PodInitializing", "ContainerCreating", "running"]
    assert await events(cluster, "volume") == [
        'FailedMount: MountVolume.SetUp failed for volume "v" : configmap "settings" not found'
    ]
    await cluster.apply([secret, {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}}])
    assert await states() == ["CreateContainerConfigError", "running", "running", "running"]
    assert await events(cluster, "key") == [
        'Failed: Error: secret "db" not found',
        "Failed: Error: couldn't find key password in Secret default/db",
    ]
    await cluster.apply(secret | {"stringData": {"password": "a"}})
    assert await states() == ["running"] * 4


async def test_the_status_follows_a_new_image_an_ephemeral_container_and_a_deadline(cluster):
    await cluster.apply([rules("{image: typo, waiting: ImagePullBackOff}"), pod("web")])
    await cluster.advance(2)
    status = await change(cluster, "web", {"containers": [{"name": "main", "image": "typo"}]})
    assert await state(cluster, "web") == ("Running", "ImagePullBackOff", 0, False)
    status = await change(cluster, "web", {"containers": [{"name": "main", "image": "i:2"}]})
    assert (status["containerStatuses"][0]["image"], status["observedGeneration"]) == ("i:2", 3)
    assert await state(cluster, "web") == ("Running", "running", 1, True)
    debug = {"ephemeralContainers": [{"name": "debug", "image": "i"}]}
    status = await change(cluster, "web", debug, "ephemeralcontainers")
    assert list(status["ephemeralContainerStatuses"][0]["state"]) == ["running"]
    assert (await change(cluster, "web", {"activeDeadlineSeconds": 60}))["phase"] == "Running"
    await cluster.advance(60)
    status = (await cluster.client.get(POD, "web", "default"))["status"]
    assert (status["phase"], status["reason"]) == ("Failed", "DeadlineExceeded")


async def test_a_resize_is_applied_when_the_node_has_room(cluster):
    def cpu(amount):
        return {"resources": {"requests": {"cpu": amount}}}

    async def resize(amount):
        status = await change(cluster, "web", {"containers": [{"name": "main", **cpu(amount)}]}, "resize")
        pending = condition_of({"status": status}, "PodResizePending") or {}
        return status["containerStatuses"][0]["resources"]["requests"]["cpu"], pending.get("reason")

    await cluster.apply([pod_with("web", cpu("1")), pod_with("other", cpu("2"))])
    await cluster.advance(2)
    assert [await resize(amount) for amount in "23"] == [("2", None), ("2", "Deferred")]
    await cluster.client.delete(POD, "other", "default")
    await cluster.advance(11)
    assert await resize("3") == ("3", None)
    assert await state(cluster, "web") == ("Running", "running", 0, True)


@pytest.mark.parametrize("rule", ["{reason: OOMKilled}", "{memory: 65Mi}"])
async def test_a_container_is_oom_killed(cluster, rule):
    await cluster.apply([rules(rule), pod_with("web", {"resources": {"limits": {"memory": "64Mi"}}})])
    await cluster.advance(2)
    [status] = (await cluster.client.get(POD, "web", "default"))["status"]["containerStatuses"]
    assert (status["lastState"]["terminated"]["reason"], status["lastState"]["terminated"]["exitCode"]) == (
        "OOMKilled",
        137,
    )
    assert (await events(cluster, "web"))[-1].startswith("BackOff: Back-off restarting failed container main")


@pytest.mark.parametrize(("failure", "taint"), [("Unreachable", "unreachable"), ("NotReady", "not-ready")])
async def test_a_failed_node_stays_failed_and_catches_up_when_it_returns(cluster, failure, taint):
    await cluster.apply([pod("web"), pod("gone")])
    await cluster.advance(2)
    await cluster.fail_node("simulated-1", failure)
    await cluster.advance(1)
    await cluster.client.delete(POD, "gone", "default")
    await cluster.advance(1)
    assert not condition_is(await cluster.client.get(POD, "web", "default"), "Ready")
    await cluster.advance(120)
    node = await cluster.client.get(NODE, "simulated-1")
    assert {each["key"] for each in node["spec"]["taints"]} == {f"node.kubernetes.io/{taint}"}
    assert [condition_is(each, "Ready") for each in (await cluster.client.list(POD)).items] == [False, False]
    await cluster.recover_node("simulated-1")
    await cluster.advance(10)
    assert not (await cluster.client.get(NODE, "simulated-1"))["spec"].get("taints")
    assert [condition_is(each, "Ready") for each in (await cluster.client.list(POD)).items] == [True]


async def test_an_extended_resource_becomes_allocatable_and_goes_again(cluster):
    async def advertise(amount):
        patch = {"status": {"capacity": {"example.com/gpu": amount}}}
        await cluster.client.patch(NODE, "simulated-1", patch, subresource="status")
        await cluster.advance(1)
        return (await cluster.client.get(NODE, "simulated-1"))["status"]["allocatable"].get("example.com/gpu")

    assert [await advertise(amount) for amount in ("2", "4", None)] == ["2", "4", None]
