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


def with_status(**status):
    return pod("p") | {"status": {"phase": "Running", "containerStatuses": [{"name": "app", **status}]}}


@pytest.mark.parametrize("code", [0, 1, 126, 127])
def test_every_exit_points_to_the_log(code):
    (cause,) = runtime_causes(with_status(**crashed(exitCode=code)), [])
    assert cause.fix.startswith("read its log: `kubectl logs -n default p -c app --previous`")
    assert ("shared library" in cause.message) == (code == 127)


@pytest.mark.parametrize(
    ("images", "beginning"),
    [
        (["localhost/app:1", "localhost/app:2", "localhost/other:1"], "the node has localhost/app:1: use that name"),
        (["docker.io/library/app:2"], "the node has docker.io/library/app:2: use that name"),
        (["docker.io/library/app:1", "localhost/other:1"], "load the image"),
    ],
)
def test_a_missing_image_names_similar_ones_on_the_node(images, beginning):
    (cause,) = runtime_causes(with_status(state={"waiting": {"reason": "ErrImageNeverPull"}}), [], images)
    assert cause.fix.startswith(beginning)
