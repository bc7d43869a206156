import asyncio
import base64
from collections.abc import Callable
from typing import Any

import orjson
import pytest

from kajitori.api.errors import BadRequest, Forbidden, InternalError, StatusError, Timeout
from kajitori.api.kinds import autoscaling, core
from kajitori.api.registry import Registry
from kajitori.apiserver.admission.evaluation_context import AdmissionDependencies
from kajitori.apiserver.admission.plugin import run_mutating
from kajitori.apiserver.admission.versions import Versions
from kajitori.apiserver.admission.webhook_calls import CallFailed
from kajitori.apiserver.admission.webhook_configurations import MUTATING, VALIDATING
from kajitori.apiserver.admission.webhooks import MutatingWebhooks, ValidatingWebhooks
from kajitori.apiserver.extension import EverythingIsAllowed
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation
from kajitori.kit.clock import VirtualClock
from kajitori.kit.exposition import exposition
from tools.harness.fakes.objects import FakeObjects
from tools.harness.fakes.requests import ADMIN

Response = Callable[[dict[str, Any]], dict[str, Any]]
RULE = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "scope": "*"}


class WebhookAdmission:
    """Webhooks whose services are functions from a request to a response."""

    def __init__(self) -> None:
        self.objects = FakeObjects()
        self.objects.put(core.NAMESPACE, {"metadata": {"name": "default", "labels": {"team": "a"}}})
        registry = Registry()
        self.clock = VirtualClock()
        self.around = AdmissionDependencies(
            self.objects, EverythingIsAllowed(), registry, Versions(registry), self.clock
        )
        self.timeouts: list[float] = []
        self.versions: list[str] = []
        self.asked: list[str] = []
        self._responses: dict[str, Response] = {}

    def webhook(self, name: str, response: Response, *, mutating: bool = False, **fields: Any) -> None:
        self._responses[name] = response
        webhook = {
            "name": name,
            "rules": [RULE],
            "clientConfig": {"url": name},
            "sideEffects": "None",
            "failurePolicy": "Fail",
            "admissionReviewVersions": ["v1"],
            **fields,
        }
        self.objects.put(MUTATING if mutating else VALIDATING, {"metadata": {"name": name}, "webhooks": [webhook]})

    async def call(self, client_config: dict[str, Any], body: bytes, timeout_s: float) -> bytes:
        name, review = client_config["url"], orjson.loads(body)
        self.asked.append(name)
        self.timeouts.append(timeout_s)
        self.versions.append(review["apiVersion"])
        response = {"uid": review["request"]["uid"], **self._responses[name](review["request"])}
        return orjson.dumps({"kind": "AdmissionReview", "apiVersion": review["apiVersion"], "response": response})

    def admit(self, *, dry_run: bool = False, timeout: str = "", **data: str) -> AdmissionRequest:
        obj = {"metadata": {"name": "c", "namespace": "default", "labels": {"app": "x"}}, "data": data}
        request = AdmissionRequest(ADMIN, Operation.CREATE, core.CONFIG_MAP, "default", "c", obj, dry_run=dry_run)
        request.timeout = timeout
        return self.run(request)

    def run(self, request: AdmissionRequest) -> AdmissionRequest:
        async def run() -> None:
            await run_mutating([MutatingWebhooks(self.around, self)], request)
            await ValidatingWebhooks(self.around, self).validate(request)

        asyncio.run(run())
        return request


def patched(*operations: dict[str, Any]) -> dict[str, Any]:
    return {"allowed": True, "patchType": "JSONPatch", "patch": base64.b64encode(orjson.dumps(operations)).decode()}


def allow(request: dict[str, Any]) -> dict[str, Any]:
    return {"allowed": True}


def set_stage(value: str) -> Response:
    return lambda request: patched({"op": "add", "path": "/data/stage", "value": value})


def test_mutating_webhooks_change_the_object_in_order() -> None:
    admission = WebhookAdmission()
    admission.webhook("b.example.com", set_stage("second"), mutating=True)
    admission.webhook("a.example.com", set_stage("first"), mutating=True)
    request = admission.admit()
    assert admission.asked == ["a.example.com", "b.example.com"]
    assert request.object is not None
    assert request.object["data"] == {"stage": "second"}


def test_reinvocation_policy_if_needed_calls_the_webhook_again() -> None:
    admission = WebhookAdmission()
    admission.webhook("a.example.com", allow, mutating=True, reinvocationPolicy="IfNeeded")
    admission.webhook("b.example.com", set_stage("x"), mutating=True, reinvocationPolicy="IfNeeded")
    admission.admit()
    assert admission.asked == ["a.example.com", "b.example.com", "a.example.com"]


def test_denial_has_the_webhooks_message_and_code() -> None:
    admission = WebhookAdmission()
    admission.webhook("no.example.com", lambda _: {"allowed": False, "status": {"message": "not today", "code": 418}})
    with pytest.raises(StatusError) as rejected:
        admission.admit()
    assert rejected.value.message == 'admission webhook "no.example.com" denied the request: not today'
    assert rejected.value.status_code == 418
    admission = WebhookAdmission()
    admission.webhook("no.example.com", lambda _: {"allowed": False})
    with pytest.raises(StatusError, match="denied the request without explanation") as rejected:
        admission.admit()
    assert rejected.value.status_code == 400


def test_a_denial_may_have_details_and_metadata() -> None:
    admission = WebhookAdmission()
    status = {"metadata": {"continue": "c", "odd": 1}, "details": {"name": "n", "odd": 1, "causes": [{"field": "f"}]}}
    admission.webhook("no.example.com", lambda _: {"allowed": False, "status": status})
    with pytest.raises(StatusError) as rejected:
        admission.admit()
    assert rejected.value.status()["metadata"] == {"continue": "c"}
    assert rejected.value.status()["details"] == {"name": "n", "causes": [{"field": "f"}]}


def test_review_content_and_returned_warnings() -> None:
    admission = WebhookAdmission()
    seen: list[dict[str, Any]] = []

    def look(request: dict[str, Any]) -> dict[str, Any]:
        seen.append(request)
        return {"allowed": True, "warnings": ["careful"]}

    admission.webhook("look.example.com", look)
    assert admission.admit(a="b").warnings == ["careful"]
    (request,) = seen
    assert request["operation"] == "CREATE"
    assert request["resource"] == {"group": "", "version": "v1", "resource": "configmaps"}
    assert request["object"]["kind"] == "ConfigMap"
    assert request["userInfo"]["username"] == "kubernetes-admin"
    assert request["oldObject"] is None


def test_a_failing_webhook_rejects_unless_it_may_be_ignored() -> None:
    def fail(request: dict[str, Any]) -> dict[str, Any]:
        raise CallFailed("connection refused")

    admission = WebhookAdmission()
    admission.webhook("gone.example.com", fail)
    with pytest.raises(InternalError, match=r'failed calling webhook "gone\.example\.com": failed to call webhook'):
        admission.admit()
    admission = WebhookAdmission()
    admission.webhook("gone.example.com", fail, failurePolicy="Ignore")
    admission.admit()


def test_rules_and_selectors_filter_requests() -> None:
    admission = WebhookAdmission()
    admission.webhook("pods.example.com", allow, rules=[{**RULE, "resources": ["pods"]}])
    admission.webhook("update.example.com", allow, rules=[{**RULE, "operations": ["UPDATE"]}])
    admission.webhook("cluster.example.com", allow, rules=[{**RULE, "scope": "Cluster"}])
    admission.webhook("other.example.com", allow, namespaceSelector={"matchLabels": {"team": "b"}})
    admission.webhook("label.example.com", allow, objectSelector={"matchLabels": {"app": "y"}})
    admission.webhook(
        "yes.example.com", allow, objectSelector={"matchLabels": {"app": "x"}}, rules=[{**RULE, "resources": ["*"]}]
    )
    admission.admit()
    assert admission.asked == ["yes.example.com"]


def test_webhook_with_side_effects_is_not_called_in_a_dry_run() -> None:
    admission = WebhookAdmission()
    admission.webhook("a.example.com", allow, sideEffects="Some")
    with pytest.raises(BadRequest, match="does not support dry run"):
        admission.admit(dry_run=True)
    assert admission.asked == []


SCALER = {
    "metadata": {"name": "web", "namespace": "default"},
    "spec": {
        "maxReplicas": 3,
        "scaleTargetRef": {"kind": "Deployment", "name": "web"},
        "metrics": [
            {
                "type": "Resource",
                "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 40}},
            }
        ],
    },
}
SCALERS_V1 = {**RULE, "apiGroups": ["autoscaling"], "resources": ["horizontalpodautoscalers"]}


def scaler_request() -> AdmissionRequest:
    scaler = orjson.loads(orjson.dumps(SCALER))
    return AdmissionRequest(ADMIN, Operation.CREATE, autoscaling.HORIZONTAL_POD_AUTOSCALER, "default", "web", scaler)


def test_a_rule_for_another_version_gets_that_version_and_may_change_it() -> None:
    seen: list[dict[str, Any]] = []

    def look(request: dict[str, Any]) -> dict[str, Any]:
        seen.append(request)
        return patched({"op": "replace", "path": "/spec/targetCPUUtilizationPercentage", "value": 60})

    admission = WebhookAdmission()
    admission.webhook("a.example.com", look, mutating=True, rules=[SCALERS_V1], matchPolicy="Equivalent")
    admission.webhook("b.example.com", allow, mutating=True, rules=[SCALERS_V1], matchPolicy="Exact")
    request = admission.run(scaler_request())
    assert admission.asked == ["a.example.com"]
    assert seen[0]["kind"]["version"] == "v1"
    assert seen[0]["requestKind"]["version"] == "v2"
    assert seen[0]["object"]["apiVersion"] == "autoscaling/v1"
    assert seen[0]["object"]["spec"]["targetCPUUtilizationPercentage"] == 40
    assert request.object is not None
    assert request.object["spec"]["metrics"][0]["resource"]["target"]["averageUtilization"] == 60


def test_first_supported_review_version_is_used() -> None:
    def respond(request: dict[str, Any]) -> dict[str, Any]:
        return {**set_stage("x")(request), "uid": "another", "patchType": None}

    admission = WebhookAdmission()
    admission.webhook("a.example.com", respond, mutating=True, admissionReviewVersions=["v9", "v1beta1", "v1"])
    request = admission.admit()
    assert admission.versions == ["admission.k8s.io/v1beta1"]
    assert request.object is not None
    assert request.object["data"] == {"stage": "x"}
    admission = WebhookAdmission()
    admission.webhook("a.example.com", respond, mutating=True, admissionReviewVersions=["v9"])
    with pytest.raises(InternalError, match="does not accept known AdmissionReview versions"):
        admission.admit()


@pytest.mark.parametrize(
    ("response", "mutating", "why"),
    [
        ({"uid": "other"}, True, 'expected response.uid="'),
        ({"patch": "W10="}, True, "webhook returned response.patch but not response.patchType"),
        ({"patchType": "JSONPatch"}, True, "webhook returned response.patchType but not response.patch"),
        ({"patchType": "", "patch": "W10="}, True, 'webhook returned invalid response.patchType of ""'),
        ({"patchType": "Merge", "patch": "W3sib3AiOiJhZGQifV0="}, True, 'unsupported patch type "Merge"'),
        ({"patch": "W10="}, False, "validating webhook may not return response.patch"),
        ({"patchType": "JSONPatch"}, False, "validating webhook may not return response.patchType"),
    ],
)
def test_malformed_responses_count_as_failures(response: dict[str, Any], mutating: bool, why: str) -> None:
    admission = WebhookAdmission()
    admission.webhook("a.example.com", lambda _: {"allowed": True, **response}, mutating=mutating)
    with pytest.raises(InternalError) as rejected:
        admission.admit()
    assert rejected.value.message.startswith('Internal error occurred: failed calling webhook "a.example.com": ')
    assert why in rejected.value.message
    admission = WebhookAdmission()
    admission.webhook(
        "a.example.com", lambda _: {"allowed": True, **response}, mutating=mutating, failurePolicy="Ignore"
    )
    request = admission.admit()
    assert "a.example.com" in [value for key, value in request.annotations.items() if key.startswith("failed-open.")]


def test_inapplicable_patch_fails_regardless_of_failure_policy() -> None:
    admission = WebhookAdmission()
    admission.webhook(
        "a.example.com",
        lambda _: patched({"op": "remove", "path": "/data/nothing"}),
        mutating=True,
        failurePolicy="Ignore",
    )
    with pytest.raises(InternalError):
        admission.admit()


def test_delete_cannot_be_mutated() -> None:
    admission = WebhookAdmission()
    rule = {**RULE, "operations": ["DELETE"]}
    admission.webhook("a.example.com", set_stage("x"), mutating=True, rules=[rule])
    old = {"metadata": {"name": "c", "namespace": "default"}}
    with pytest.raises(InternalError, match="attempted to modify the object, which is not supported"):
        admission.run(AdmissionRequest(ADMIN, Operation.DELETE, core.CONFIG_MAP, "default", "c", None, old))


def test_reinvocation_calls_no_webhook_for_the_first_time() -> None:
    labelled = {"matchLabels": {"new": "yes"}}
    add = patched({"op": "add", "path": "/metadata/labels/new", "value": "yes"})
    admission = WebhookAdmission()
    admission.webhook("a.example.com", allow, mutating=True, reinvocationPolicy="IfNeeded", objectSelector=labelled)
    admission.webhook("b.example.com", lambda _: add, mutating=True)
    admission.admit()
    assert admission.asked == ["b.example.com"]


def test_last_webhook_is_not_reinvoked_for_its_own_change() -> None:
    admission = WebhookAdmission()
    admission.webhook("a.example.com", allow, mutating=True)
    admission.webhook("b.example.com", set_stage("x"), mutating=True, reinvocationPolicy="IfNeeded")
    request = admission.admit()
    assert admission.asked == ["a.example.com", "b.example.com"]
    noted = {key: value for key, value in request.annotations.items() if key.startswith("mutation.")}
    assert noted["mutation.webhook.admission.k8s.io/round_0_index_1"] == (
        '{"configuration":"b.example.com","webhook":"b.example.com","mutated":true}'
    )
    assert orjson.loads(request.annotations["patch.webhook.admission.k8s.io/round_0_index_1"]) == {
        "configuration": "b.example.com",
        "webhook": "b.example.com",
        "patch": [{"op": "add", "path": "/data/stage", "value": "x"}],
        "patchType": "JSONPatch",
    }


def test_match_conditions_filter_requests() -> None:
    def condition(expression: str) -> list[dict[str, str]]:
        return [{"name": "x", "expression": expression}]

    admission = WebhookAdmission()
    admission.webhook("a.example.com", allow, matchConditions=condition("object.metadata.name == 'c'"))
    admission.webhook("b.example.com", allow, matchConditions=condition("object.metadata.name != 'c'"), mutating=True)
    admission.webhook("c.example.com", allow, matchConditions=condition("object.nothing"), failurePolicy="Ignore")
    admission.admit()
    assert admission.asked == ["a.example.com"]
    admission.webhook("d.example.com", allow, matchConditions=condition("object.nothing == 1"))
    with pytest.raises(Forbidden, match=r'configmaps "c" is forbidden: .* resulted in error: no such key: nothing'):
        admission.admit()
    unnamed = AdmissionRequest(ADMIN, Operation.CREATE, core.CONFIG_MAP, "default", "", {"metadata": {}})
    with pytest.raises(Forbidden, match=r"^configmaps is forbidden: "):
        admission.run(unnamed)


def test_webhook_gets_the_remaining_timeout() -> None:
    admission = WebhookAdmission()
    admission.webhook("a.example.com", allow, timeoutSeconds=30)
    admission.admit(timeout="3s")
    admission.admit(timeout="9m")
    admission.admit()
    assert admission.timeouts == [3.0, 30, 30]


def test_request_timeout_is_distinguished_from_webhook_timeout() -> None:
    admission = WebhookAdmission()

    def slow(request: dict[str, Any]) -> dict[str, Any]:
        admission.clock._now_s += 5
        raise CallFailed("context deadline exceeded")

    admission.webhook("a.example.com", slow, mutating=True, failurePolicy="Ignore")
    admission.admit()
    with pytest.raises(Timeout, match="unable to return a response in the time allotted"):
        admission.admit(timeout="4s")


def test_webhooks_do_not_apply_to_webhook_configurations() -> None:
    admission = WebhookAdmission()
    everything = {**RULE, "operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*"]}
    admission.webhook("a.example.com", lambda _: {"allowed": False}, rules=[everything])
    configuration = {"metadata": {"name": "a"}}
    admission.run(AdmissionRequest(ADMIN, Operation.CREATE, VALIDATING, "", "a", configuration))
    assert admission.asked == []


def shown(admission: WebhookAdmission) -> str:
    return exposition(admission.around.metrics.families, open_metrics=False).decode()


def test_responses_denials_and_failures_are_counted_under_upstreams_names() -> None:
    admission = WebhookAdmission()
    admission.webhook("a.example.com", allow, mutating=True)
    admission.webhook("b.example.com", lambda request: {"allowed": False, "status": {"code": 999}})
    with pytest.raises(StatusError):
        admission.admit()
    text, prefix = shown(admission), "apiserver_admission_webhook_"
    a, b = 'name="a.example.com",type="admit"', 'name="b.example.com",type="validating"'
    for line in (
        f'{prefix}request_total{{{a},operation="CREATE",code="200",rejected="false"}} 1',
        f'{prefix}request_total{{{b},operation="CREATE",code="600",rejected="true"}} 1',
        f'{prefix}rejection_count{{{b},operation="CREATE",error_type="no_error",rejection_code="600"}} 1',
        f'{prefix}admission_duration_seconds_count{{{b},operation="CREATE",rejected="true"}} 1',
    ):
        assert line in text


@pytest.mark.parametrize(
    ("policy", "line"),
    [
        ("Ignore", 'fail_open_count{name="a.example.com",type="admit"} 1'),
        ("Fail", 'error_type="calling_webhook_error",rejection_code="503"} 1'),
    ],
)
def test_unreachable_webhook_is_counted_by_its_failure_policy(policy: str, line: str) -> None:
    def unreachable(request: dict[str, Any]) -> dict[str, Any]:
        raise CallFailed("nobody there")

    admission = WebhookAdmission()
    admission.webhook("a.example.com", unreachable, mutating=True, failurePolicy=policy)
    if policy == "Ignore":
        admission.admit()
    else:
        with pytest.raises(InternalError):
            admission.admit()
    assert line in shown(admission)


def test_inapplicable_patch_is_counted_as_an_internal_error() -> None:
    admission = WebhookAdmission()
    broken = patched({"op": "remove", "path": "/data/absent"})
    admission.webhook("a.example.com", lambda request: broken, mutating=True)
    with pytest.raises(InternalError):
        admission.admit()
    assert 'error_type="apiserver_internal_error",rejection_code="0"} 1' in shown(admission)
