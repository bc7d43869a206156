import base64
import json

import pytest

from kajitori.api.meta import object_reference
from kajitori.why.objects import explain
from tests.support.why import pod
from tools.harness.fakes.cluster import ControlPlane

CRASHING = {"waiting": {"reason": "CrashLoopBackOff"}}
CREATING = {"waiting": {"reason": "ContainerCreating"}}


async def runtime_causes(document, events, images=(), others=()):
    """The causes for a pod whose status and events a kubelet has written."""
    async with ControlPlane() as plane:
        status = {"conditions": [{"type": "Ready", "status": "True"}], "images": [{"names": list(images)}]}
        await plane.add({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}, "status": status})
        for each in others:
            await plane.add(each)
        document["spec"]["nodeName"] = "n"
        about = object_reference(await plane.add(document))
        for number, event in enumerate(events):
            own = {
                "metadata": {"name": f"e{number}", "namespace": "default"},
                "involvedObject": about | event["involvedObject"],
            }
            await plane.add({"apiVersion": "v1", "kind": "Event", **event, **own})
        return (await explain(plane.client, "pod", "p", "default", plane.clock)).causes


def warning(reason, message, container=""):
    involved = {"fieldPath": f"spec.containers{{{container}}}"} if container else {}
    return {"type": "Warning", "reason": reason, "message": message, "involvedObject": involved}


def crashed(**ended):
    return {"state": CRASHING, "lastState": {"terminated": ended}, "restartCount": 3}


@pytest.mark.parametrize(
    ("status", "event", "category", "words"),
    [
        (
            {"state": {"waiting": {"reason": "ImagePullBackOff", "message": "Back-off"}}},
            warning("Failed", "Failed to pull image: not found", "app"),
            "image",
            "the registry has no such image or tag",
        ),
        (
            {"state": {"waiting": {"reason": "CreateContainerConfigError", "message": "no key"}}},
            None,
            "config",
            "no key",
        ),
        (crashed(exitCode=137, reason="OOMKilled"), None, "crash", "(restarts: 3) ran out of memory"),
        (crashed(exitCode=137), warning("Unhealthy", "Liveness probe failed: 500", "app"), "probe", "failed: 500"),
        (crashed(exitCode=137), warning("Unhealthy", "Liveness probe failed", "other"), "crash", "with code 137"),
        (crashed(exitCode=128, reason="StartError", message="no such file"), None, "config", "no such file"),
        ({"state": {"running": {}}}, warning("Unhealthy", "Readiness probe failed: 404"), "probe", "failed: 404"),
        ({"state": CREATING}, warning("FailedPrepareDynamicResources", "no driver"), "device", "no driver"),
        ({"state": CREATING}, warning("FailedCreatePodSandBox", "no address"), "network", "no address"),
    ],
)
async def test_the_cause_comes_from_the_status_and_the_events(status, event, category, words):
    document = pod("p")
    document["spec"]["containers"][0] |= {
        f"{each}Probe": {"tcpSocket": {"port": 80}} for each in ("readiness", "liveness")
    }
    document["status"] = {"phase": "Pending", "containerStatuses": [{"name": "app", **status}]}
    (cause,) = await runtime_causes(document, [event] if event else [])
    assert (cause.category, words in cause.message, bool(cause.fix)) == (category, True, True)


@pytest.mark.parametrize(
    ("registry", "used", "case"),
    [
        ("https://index.docker.io/v1/", [], "secret_unused"),
        ("https://index.docker.io/v1/", ["regcred"], "secret_rejected"),
        ("registry.example", ["regcred"], "secret_registry"),
        ("registry.example", [], "unauthorized"),
    ],
)
async def test_a_denied_pull_is_compared_with_the_pull_secrets(registry, used, case):
    text = base64.b64encode(json.dumps({"auths": {registry: {"password": "hunter22"}}}).encode()).decode()
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "regcred", "namespace": "default"}}
    secret |= {"type": "kubernetes.io/dockerconfigjson", "data": {".dockerconfigjson": text}}
    document = with_status(state={"waiting": {"reason": "ErrImagePull", "message": "401 Unauthorized"}})
    document["spec"]["imagePullSecrets"] = [{"name": each} for each in used]
    (cause,) = await runtime_causes(document, [], others=[secret])
    assert cause.case == case and "hunter22" not in str(cause)


@pytest.mark.parametrize(
    ("reason", "message", "case"),
    [
        ("FailedMount", "driver name ebs.csi not found in the list of registered CSI drivers", "driver"),
        ("FailedMount", "mount.nfs: access denied by server", "remote"),
        ("FailedCreatePodSandBox", 'no runtime for "runsc" is configured', "runtime"),
        ("FailedCreatePodSandBox", "no IP addresses available in range set", "addresses"),
        ("NetworkNotReady", "cni plugin not initialized", "plugin"),
    ],
)
async def test_the_kubelets_message_selects_the_fix(reason, message, case):
    document = pod("p") | {"status": {"phase": "Pending", "containerStatuses": [{"name": "app", "state": CREATING}]}}
    assert [each.case for each in await runtime_causes(document, [warning(reason, message)])] == [case]


async def test_the_response_to_a_probe_counts_more_than_a_closed_port_during_the_restart():
    document = with_status(**crashed(exitCode=137))
    document["spec"]["containers"][0]["livenessProbe"] = {"httpGet": {"port": 80, "scheme": "HTTPS"}}
    errors = ("server gave HTTP response to HTTPS client", "connection refused")
    events = [warning("Unhealthy", f"Liveness probe failed: {each}", "app") for each in errors]
    assert [each.case for each in await runtime_causes(document, events)] == ["scheme"]


async def test_a_pod_that_the_kubelet_evicted():
    document = pod("p") | {"status": {"phase": "Failed", "reason": "Evicted", "message": "low on memory"}}
    assert [(each.category, each.message) for each in await runtime_causes(document, [])] == [("node", "low on memory")]


def with_status(**status):
    return pod("p") | {"status": {"phase": "Running", "containerStatuses": [{"name": "app", **status}]}}


@pytest.mark.parametrize(
    ("code", "case"), [(0, "finished"), (1, "silent"), (126, "not_run"), (127, "not_run"), (139, "segfault")]
)
async def test_the_exit_code_selects_the_case(code, case):
    (cause,) = await runtime_causes(with_status(**crashed(exitCode=code)), [])
    assert (cause.check, cause.case, cause.parameters["code"]) == ("container-exit", case, str(code))


@pytest.mark.parametrize(("reason", "code"), [("Unknown", 255), ("ContainerStatusUnknown", 137)])
async def test_a_container_that_was_lost_with_its_node_has_not_crashed(reason, code):
    ended = {"reason": reason, "exitCode": code, "finishedAt": "2100-01-01T00:00:00Z"}
    restarted = with_status(state={"running": {}}, ready=True, restartCount=4, lastState={"terminated": ended})
    restarted["spec"]["containers"][0]["livenessProbe"] = {"tcpSocket": {"port": 80}}
    (cause,) = await runtime_causes(restarted, [warning("Unhealthy", "Liveness probe failed: refused", "app")])
    assert (cause.category, cause.case, cause.state) == ("node", "lost", "progressing")
    assert "logs of node n " in cause.fix

    failed = with_status(state={"terminated": ended})
    failed["spec"]["restartPolicy"], failed["status"]["phase"] = "Never", "Failed"
    assert [(each.case, each.state) for each in await runtime_causes(failed, [])] == [("lost", "broken")]


@pytest.mark.parametrize(
    ("images", "beginning"),
    [
        (["localhost/app:1", "localhost/app:2", "localhost/other:1"], "the node has localhost/app:1: use that name"),
        (["docker.io/library/app:2"], "the node has docker.io/library/app:2: use that name"),
        (["docker.io/library/app:1", "localhost/other:1"], "load the image"),
    ],
)
async def test_a_missing_image_names_similar_ones_on_the_node(images, beginning):
    (cause,) = await runtime_causes(with_status(state={"waiting": {"reason": "ErrImageNeverPull"}}), [], images)
    assert cause.fix.startswith(beginning)
