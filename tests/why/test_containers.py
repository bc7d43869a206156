import pytest

from kajitori.why.containers import runtime_causes
from tests.support.why import pod

CRASHING = {"waiting": {"reason": "CrashLoopBackOff"}}
CREATING = {"waiting": {"reason": "ContainerCreating"}}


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
            "container app: Failed to pull image: not found",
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
def test_the_cause_comes_from_the_status_and_the_events(status, event, category, words):
    document = pod("p")
    document["spec"]["containers"][0]["readinessProbe"] = {"tcpSocket": {"port": 80}}
    document["status"] = {"phase": "Pending", "containerStatuses": [{"name": "app", **status}]}
    (cause,) = runtime_causes(document, [event] if event else [])
    assert (cause.category, words in cause.message, bool(cause.fix)) == (category, True, True)


def test_a_pod_that_the_kubelet_evicted():
    document = pod("p") | {"status": {"phase": "Failed", "reason": "Evicted", "message": "low on memory"}}
    assert [(each.category, each.message) for each in runtime_causes(document, [])] == [("node", "low on memory")]
