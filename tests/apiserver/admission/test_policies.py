import asyncio
from typing import Any

import pytest

from kajitori.api.errors import Forbidden, InternalError, StatusError
from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.apiserver.admission import mutating_policies, validating_policies
from kajitori.apiserver.admission.evaluation_context import AdmissionDependencies
from kajitori.apiserver.admission.mutating_policies import MutatingPolicies
from kajitori.apiserver.admission.plugin import run_mutating
from kajitori.apiserver.admission.policy_status import PolicyStatus
from kajitori.apiserver.admission.validating_policies import ValidatingPolicies
from kajitori.apiserver.admission.versions import Versions
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Attributes, Operation, Verdict
from kajitori.kit.clock import VirtualClock
from kajitori.kit.exposition import exposition
from tools.harness.fakes.objects import FakeObjects
from tools.harness.fakes.requests import ADMIN

DEPLOYMENTS = {"operations": ["CREATE", "UPDATE"], "apiGroups": ["apps"], "apiVersions": ["v1"]}


class Rules:
    """Decides only in `ask`: allows the given verbs, and denies all others."""

    def __init__(self, *verbs: str) -> None:
        self.verbs = verbs
        self.asked: list[Attributes] = []

    def authorize(self, attributes: Attributes) -> tuple[Verdict, str]:
        return Verdict.ASK, ""

    async def ask(self, attributes: Attributes) -> tuple[Verdict, str]:
        self.asked.append(attributes)
        return (Verdict.ALLOW if attributes.verb in self.verbs else Verdict.DENY), "because"


class PolicyAdmission:
    def __init__(self, *verbs: str) -> None:
        self.objects = FakeObjects()
        self.objects.put(core.NAMESPACE, {"metadata": {"name": "default", "labels": {"team": "a"}}})
        self.authorizer = Rules(*verbs)
        registry = Registry()
        around = AdmissionDependencies(self.objects, self.authorizer, registry, Versions(registry), VirtualClock())
        self.metrics = around.metrics
        self.mutating, self.validating = MutatingPolicies(around), ValidatingPolicies(around)

    def policy(self, name: str = "p", *, binding: Object | None = None, **spec: Any) -> None:
        """Adds a policy for deployments, and its binding."""
        match = {"matchPolicy": "Equivalent", "namespaceSelector": {}, "objectSelector": {}}
        rules = [{**DEPLOYMENTS, "resources": ["deployments"], "scope": "*"}]
        constraints = {**match, "resourceRules": rules, **spec.pop("match", {})}
        mutating = "mutations" in spec
        module = mutating_policies if mutating else validating_policies
        document = {
            "metadata": {"name": name},
            "spec": {"matchConstraints": constraints, "failurePolicy": "Fail", **spec},
        }
        bound = {"policyName": name, **({} if mutating else {"validationActions": ["Deny"]}), **(binding or {})}
        self.objects.put(module.POLICIES, document)
        self.objects.put(module.BINDINGS, {"metadata": {"name": f"{name}-binding"}, "spec": bound})

    def admit(
        self,
        replicas: int = 1,
        resource: Resource = apps.DEPLOYMENT,
        obj: Object | None = None,
        old: Object | None = None,
        operation: Operation = Operation.CREATE,
        **fields: Any,
    ) -> AdmissionRequest:
        given = obj or {"metadata": {"name": "web", "namespace": "default"}, "spec": {"replicas": replicas}}
        made = None if operation is Operation.DELETE else given
        request = AdmissionRequest(ADMIN, operation, resource, "default", "web", made, old, **fields)

        async def run() -> None:
            await run_mutating([self.mutating], request)
            await self.validating.validate(request)

        asyncio.run(run())
        return request


def enough(**fields: Any) -> dict[str, Any]:
    return {"validations": [{"expression": "object.spec.replicas > 1", **fields}]}


def test_policy_without_a_binding_is_not_evaluated() -> None:
    admission = PolicyAdmission()
    assert admission.validating.idle
    assert admission.mutating.idle
    admission.policy(**enough())
    assert not admission.validating.idle


def test_failed_validation_denies_the_request() -> None:
    admission = PolicyAdmission()
    admission.policy(**enough())
    admission.admit(replicas=2)
    with pytest.raises(StatusError) as rejected:
        admission.admit()
    who = "ValidatingAdmissionPolicy 'p' with binding 'p-binding'"
    said = f"{who} denied request: failed expression: object.spec.replicas > 1"
    status = rejected.value.status()
    assert status["message"] == f'deployments.apps "web" is forbidden: {said}'
    assert (status["reason"], status["code"]) == ("Invalid", 422)
    assert status["details"]["causes"] == [{"message": said}]


@pytest.mark.parametrize(
    ("reason", "code"), [("Forbidden", 403), ("Unauthorized", 401), ("RequestEntityTooLarge", 413), ("Invalid", 422)]
)
def test_reason_selects_the_status_code(reason: str, code: int) -> None:
    admission = PolicyAdmission()
    admission.policy(**enough(reason=reason, message="too few"))
    with pytest.raises(StatusError, match="denied request: too few") as rejected:
        admission.admit()
    assert (rejected.value.status_reason, rejected.value.status_code) == (reason, code)


@pytest.mark.parametrize(
    ("expression", "said"),
    [
        ("'wants more than ' + string(object.spec.replicas)", "wants more than 1"),
        ("'two\\nlines'", "fallback"),
        ("'  '", "fallback"),
        ("object.nothing", "fallback"),
        ("authorizer.group('').resource('x').check('y').reason()", "fallback"),
    ],
)
def test_message_is_static_or_from_an_expression(expression: str, said: str) -> None:
    admission = PolicyAdmission()
    admission.policy(**enough(messageExpression=expression, message="fallback"))
    with pytest.raises(StatusError, match=f"denied request: {said}"):
        admission.admit()


def test_warn_and_audit_actions_do_not_deny() -> None:
    admission = PolicyAdmission()
    admission.policy(**enough(message="few"), binding={"validationActions": ["Warn", "Audit"]})
    request = admission.admit()
    assert request.warnings == ["Validation failed for ValidatingAdmissionPolicy 'p' with binding 'p-binding': few"]
    (noted,) = request.annotations.values()
    assert noted == (
        '[{"message":"few","policy":"p","binding":"p-binding","expressionIndex":0,"validationActions":["Warn","Audit"]}]'
    )


def test_variables_are_lazy_and_can_reference_each_other() -> None:
    variables = [
        {"name": "replicas", "expression": "object.spec.replicas"},
        {"name": "odd", "expression": "variables.replicas % 2 == 1"},
        {"name": "broken", "expression": "object.spec.nothing"},
    ]
    admission = PolicyAdmission()
    admission.policy(variables=variables, validations=[{"expression": "variables.odd || variables.broken == 3"}])
    admission.admit(replicas=3)
    with pytest.raises(StatusError, match='composited variable "broken" fails to evaluate: no such key: nothing'):
        admission.admit(replicas=2)


@pytest.mark.parametrize("held", [True, False])
def test_expensive_evaluation_moves_to_a_thread_with_the_same_result(held: bool) -> None:
    admission = PolicyAdmission()
    numbers = f"[{','.join(map(str, range(25)))}]"
    variables = [
        {"name": "short", "expression": numbers},
        {"name": "long", "expression": "variables.short.map(x, variables.short.map(y, x * 25 + y)).flatten()"},
    ]
    dear = "variables.long.all(x, variables.short.all(y, [1, 2, 3, 4, 5].all(z, x + y + z >= 0)))"
    admission.policy(variables=variables, validations=[{"expression": dear}, {"expression": str(held).lower()}])
    if held:
        admission.admit()
    else:
        with pytest.raises(StatusError, match="failed expression: false"):
            admission.admit()


def test_errors_count_unless_failures_are_ignored() -> None:
    wrong = [{"expression": "object.spec.nothing == 1"}]
    admission = PolicyAdmission()
    admission.policy(validations=wrong)
    with pytest.raises(
        StatusError, match=r"expression 'object.spec.nothing == 1' resulted in error: no such key: nothing"
    ):
        admission.admit()
    admission = PolicyAdmission()
    admission.policy(validations=wrong, failurePolicy="Ignore")
    admission.admit()


def test_match_conditions_filter_requests() -> None:
    conditions = [{"name": "not-mine", "expression": "request.userInfo.username != 'kubernetes-admin'"}]
    admission = PolicyAdmission()
    admission.policy(**enough(), matchConditions=conditions)
    admission.admit()
    admission = PolicyAdmission()
    admission.policy(**enough(), matchConditions=[{"name": "x", "expression": "object.nothing == 1"}, *conditions])
    admission.admit()
    admission = PolicyAdmission()
    admission.policy(**enough(), matchConditions=[{"name": "x", "expression": "object.nothing == 1"}])
    with pytest.raises(StatusError, match="resulted in error: no such key: nothing"):
        admission.admit(replicas=2)


def test_rules_selectors_names_and_exclusions() -> None:
    rule = {**DEPLOYMENTS, "resources": ["deployments"], "scope": "*"}
    for match in (
        {"namespaceSelector": {"matchLabels": {"team": "b"}}},
        {"objectSelector": {"matchLabels": {"app": "x"}}},
        {"resourceRules": [{**rule, "resourceNames": ["other"]}]},
        {"resourceRules": [{**rule, "operations": ["DELETE"]}]},
        {"resourceRules": [{**rule, "scope": "Cluster"}]},
        {"resourceRules": [{**rule, "resources": ["deployments/status"]}]},
        {"excludeResourceRules": [{**rule, "resources": ["*"]}]},
    ):
        admission = PolicyAdmission()
        admission.policy(**enough(), match=match)
        admission.admit()
    admission = PolicyAdmission()
    admission.policy(**enough(), binding={"matchResources": {"namespaceSelector": {"matchLabels": {"team": "b"}}}})
    admission.admit()
    admission = PolicyAdmission()
    admission.policy(**enough(), binding={"matchResources": {"namespaceSelector": {"matchLabels": {"team": "a"}}}})
    with pytest.raises(StatusError):
        admission.admit()


def test_a_rule_for_another_version_sees_the_object_in_that_version() -> None:
    from kajitori.api.kinds import autoscaling

    rules = [
        {"operations": ["*"], "apiGroups": ["autoscaling"], "apiVersions": ["v1"], "resources": ["*"], "scope": "*"}
    ]
    versions = "request.kind.version == 'v1' && request.requestKind.version == 'v2'"
    check = f"object.spec.targetCPUUtilizationPercentage == 50 && {versions}"
    metrics = [
        {"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 40}}}
    ]
    scaler = {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"maxReplicas": 3, "metrics": metrics, "scaleTargetRef": {"kind": "Deployment", "name": "web"}},
    }
    admission = PolicyAdmission()
    admission.policy(validations=[{"expression": check, "message": "half"}], match={"resourceRules": rules})
    with pytest.raises(StatusError, match="half"):
        admission.admit(resource=autoscaling.HORIZONTAL_POD_AUTOSCALER, obj=scaler)
    metrics[0]["resource"]["target"]["averageUtilization"] = 50  # type: ignore[index]
    admission.admit(resource=autoscaling.HORIZONTAL_POD_AUTOSCALER, obj=scaler)
    admission = PolicyAdmission()
    admission.policy(validations=[{"expression": "false"}], match={"resourceRules": rules, "matchPolicy": "Exact"})
    admission.admit(resource=autoscaling.HORIZONTAL_POD_AUTOSCALER, obj=scaler)


PARAM_KIND = {"apiVersion": "v1", "kind": "ConfigMap"}
LIMITED = {"validations": [{"expression": "params == null || object.spec.replicas <= int(params.data.max)"}]}


def limit(admission: PolicyAdmission, name: str, most: str, namespace: str = "default") -> None:
    meta = {"name": name, "namespace": namespace, "labels": {"limit": "yes"}}
    admission.objects.put(core.CONFIG_MAP, {"metadata": meta, "data": {"max": most}})


def test_parameters_by_name_and_by_selector() -> None:
    admission = PolicyAdmission()
    admission.policy(
        **LIMITED, paramKind=PARAM_KIND, binding={"paramRef": {"name": "a", "parameterNotFoundAction": "Deny"}}
    )
    with pytest.raises(
        StatusError,
        match="failed to configure binding: no params found for policy binding with `Deny` parameterNotFoundAction",
    ):
        admission.admit()
    limit(admission, "a", "2")
    admission.admit(replicas=2)
    with pytest.raises(StatusError, match="failed expression"):
        admission.admit(replicas=3)
    admission = PolicyAdmission()
    reference = {"selector": {"matchLabels": {"limit": "yes"}}, "parameterNotFoundAction": "Allow"}
    admission.policy(**LIMITED, paramKind=PARAM_KIND, binding={"paramRef": reference})
    admission.admit(replicas=9)
    limit(admission, "a", "8")
    limit(admission, "b", "5")
    limit(admission, "elsewhere", "1", "other")
    admission.admit(replicas=5)
    with pytest.raises(StatusError):
        admission.admit(replicas=6)


def test_unknown_param_kind_or_missing_param_ref() -> None:
    admission = PolicyAdmission()
    admission.policy(**LIMITED, paramKind={"apiVersion": "a.example/v1", "kind": "Limit"})
    why = "'p' denied request: failed to configure policy: failed to find resource referenced by paramKind"
    with pytest.raises(StatusError, match=f"{why}: 'a.example/v1, Kind=Limit'"):
        admission.admit()
    admission = PolicyAdmission()
    admission.policy(**LIMITED, paramKind=PARAM_KIND)
    admission.admit()


def test_authorizer_results_are_cached() -> None:
    check = "authorizer.group('apps').resource('deployments').namespace('default').check('scale').allowed()"
    own = "authorizer.requestResource.check('publish').allowed()"
    admission = PolicyAdmission("scale")
    admission.policy(validations=[{"expression": check}, {"expression": f"{check} && !{own}"}])
    admission.admit()
    asked = [(a.verb, a.group, a.resource, a.namespace, a.name) for a in admission.authorizer.asked]
    assert asked == [
        ("scale", "apps", "deployments", "default", ""),
        ("publish", "apps", "deployments", "default", "web"),
    ]


def test_audit_annotations() -> None:
    notes = [
        {"key": "replicas", "valueExpression": "'has ' + string(object.spec.replicas)"},
        {"key": "nothing", "valueExpression": "null"},
    ]
    admission = PolicyAdmission()
    admission.policy(auditAnnotations=notes)
    assert admission.admit().annotations == {"p/replicas": "has 1"}


def test_delete_exposes_the_old_object_and_the_namespace() -> None:
    rule = {**DEPLOYMENTS, "operations": ["DELETE"], "resources": ["deployments"], "scope": "*"}
    check = "object == null && oldObject.spec.replicas == 1 && namespaceObject.metadata.labels.team == 'b'"
    admission = PolicyAdmission()
    admission.policy(validations=[{"expression": check}], match={"resourceRules": [rule]})
    old = {"metadata": {"name": "web", "namespace": "default"}, "spec": {"replicas": 1}}
    with pytest.raises(StatusError, match="failed expression"):
        admission.admit(operation=Operation.DELETE, old=old)


def test_policies_do_not_apply_to_policy_objects() -> None:
    everything = {"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*"], "scope": "*"}
    admission = PolicyAdmission()
    admission.policy(validations=[{"expression": "false"}], match={"resourceRules": [everything]})
    admission.admit(resource=validating_policies.POLICIES, obj={"metadata": {"name": "p"}})
    with pytest.raises(StatusError):
        admission.admit()


def apply(expression: str) -> dict[str, Any]:
    return {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}}


def json_patch(expression: str) -> dict[str, Any]:
    return {"patchType": "JSONPatch", "jsonPatch": {"expression": expression}}


def pod_template(*containers: dict[str, Any]) -> dict[str, Any]:
    return {
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"replicas": 1, "template": {"metadata": {}, "spec": {"containers": list(containers)}}},
    }


def test_apply_configurations_are_merged() -> None:
    sidecar = "Object.spec.template.spec.containers{name: 'sidecar', image: 's'}"
    template = f"Object.spec.template{{spec: Object.spec.template.spec{{containers: [{sidecar}]}}}}"
    annotations = "Object.metadata{annotations: {'by': 'policy'}}"
    expression = f"Object{{metadata: {annotations}, spec: Object.spec{{template: {template}}}}}"
    admission = PolicyAdmission()
    admission.policy(mutations=[apply(expression)], reinvocationPolicy="Never")
    request = admission.admit(obj=pod_template({"name": "main", "image": "m"}))
    assert request.object is not None
    assert request.object["metadata"]["annotations"] == {"by": "policy"}
    containers = request.object["spec"]["template"]["spec"]["containers"]
    assert sorted(container["name"] for container in containers) == ["main", "sidecar"]
    assert request.object["spec"]["replicas"] == 1


def test_json_patches_are_applied_unless_their_test_fails() -> None:
    test = "JSONPatch{op: 'test', path: '/spec/replicas', value: 1}"
    add = "JSONPatch{op: 'replace', path: '/spec/replicas', value: object.spec.replicas + 1}"
    label = "JSONPatch{op: 'add', path: '/metadata/labels', value: {'a.b/c': 'x'}}"
    deeper = "JSONPatch{op: 'add', path: '/metadata/labels/' + jsonpatch.escapeKey('d/e'), value: 'y'}"
    admission = PolicyAdmission()
    admission.policy(
        mutations=[json_patch(f"[{test}, {add}]"), json_patch(f"[{label}, {deeper}]")], reinvocationPolicy="Never"
    )
    request = admission.admit(replicas=1)
    assert request.object is not None
    assert request.object["spec"]["replicas"] == 2
    assert request.object["metadata"]["labels"] == {"a.b/c": "x", "d/e": "y"}
    request = admission.admit(replicas=5)
    assert request.object is not None
    assert request.object["spec"]["replicas"] == 5


@pytest.mark.parametrize(
    ("mutation", "said"),
    [
        (apply("Object{spec: Object.spec{nothing: 1}}"), "field not declared in schema"),
        (apply("Object{spec: Object.status{replicas: 1}}"), "type mismatch: unexpected type name"),
        (
            apply("Object{spec: Object.spec{selector: Object.spec.selector{matchLabels: {'a': 'b'}}}}"),
            "may not mutate atomic arrays, maps or structs: .spec.selector",
        ),
        (apply("Object{spec: Object.spec{replicas: object.spec.nothing}}"), "no such key: nothing"),
        (json_patch("[JSONPatch{op: 'remove', path: '/spec/nothing/x'}]"), "JSON Patch: "),
        (apply("Object{spec"), "compilation failed: ERROR"),
        (apply("Object{spec: Object.spec{template: null}}"), ".spec.template: expected map, got &{NULL_VALUE}"),
        (json_patch("[JSONPatch{path: '/spec'}]"), "JSON Patch: Unexpected kind: "),
        (json_patch("[JSONPatch{op: 'add', value: 1}]"), 'doc is missing path: "": missing value'),
        (json_patch("[JSONPatch{op: 'add', path: '/a', value: quantity('1')}]"), "error from 'Quantity' to"),
    ],
)
def test_failed_mutation_denies_unless_failures_are_ignored(mutation: dict[str, Any], said: str) -> None:
    admission = PolicyAdmission()
    admission.policy(mutations=[mutation], reinvocationPolicy="Never")
    with pytest.raises(Forbidden) as rejected:
        admission.admit()
    assert rejected.value.message.startswith("policy 'p' with binding 'p-binding' denied request: ")
    assert said in rejected.value.message
    assert (rejected.value.status_reason, rejected.value.status_code) == ("Invalid", 403)
    admission = PolicyAdmission()
    admission.policy(mutations=[mutation], reinvocationPolicy="Never", failurePolicy="Ignore")
    admission.admit()


@pytest.mark.parametrize(
    ("patch", "why"),
    [
        ("op: 'add', path: '/spec/nothing', value: 1", 'strict decoding error: unknown field "spec.nothing"'),
        ("op: 'replace', path: '/kind', value: 'Foo'", 'no kind "Foo" is registered for version "apps/v1" in scheme'),
        ("op: 'add', path: '/spec/replicas', value: 'x'", "json: cannot unmarshal string into Go struct field"),
    ],
)
def test_patch_that_yields_an_invalid_object_is_an_internal_error(patch: str, why: str) -> None:
    admission = PolicyAdmission()
    mutation = json_patch(f"[JSONPatch{{{patch}}}]")
    admission.policy(mutations=[mutation], reinvocationPolicy="Never", failurePolicy="Ignore")
    with pytest.raises(InternalError) as rejected:
        admission.admit()
    assert rejected.value.message.startswith(f"Internal error occurred: {why}")
    (cause,) = (rejected.value.details or {})["causes"]
    assert cause["message"].startswith(why)


SCALE = Resource(
    group="autoscaling",
    version="v1",
    kind="Scale",
    plural="scales",
    definition="io.k8s.api.autoscaling.v1.Scale",
)


def test_apply_configuration_has_no_schema_for_a_kind_of_another_group() -> None:
    admission = PolicyAdmission()
    match = {"resourceRules": [{**DEPLOYMENTS, "resources": ["deployments/scale"], "scope": "*"}]}
    admission.policy(mutations=[apply("Object{}")], reinvocationPolicy="Never", match=match)
    with pytest.raises(Forbidden, match="no corresponding type for autoscaling/v1, Kind=Scale"):
        admission.admit(subresource="scale", document=SCALE)


def test_reinvocation_policy_if_needed_sees_later_mutations() -> None:
    copy = apply("Object{metadata: Object.metadata{annotations: {'replicas': string(object.spec.replicas)}}}")
    for policy, seen in (("Never", "1"), ("IfNeeded", "7")):
        admission = PolicyAdmission()
        admission.policy("a", mutations=[copy], reinvocationPolicy=policy)
        admission.policy("b", mutations=[apply("Object{spec: Object.spec{replicas: 7}}")], reinvocationPolicy="Never")
        request = admission.admit()
        assert request.object is not None
        assert request.object["metadata"]["annotations"]["replicas"] == seen


def test_a_deletion_is_not_mutated() -> None:
    admission = PolicyAdmission()
    rule = {**DEPLOYMENTS, "operations": ["*"], "resources": ["deployments"], "scope": "*"}
    admission.policy(mutations=[apply("Object{}")], reinvocationPolicy="Never", match={"resourceRules": [rule]})
    request = admission.admit(operation=Operation.DELETE, old={"metadata": {"name": "web"}})
    assert request.rounds is None


async def test_a_policy_is_type_checked_once_for_each_generation() -> None:
    admission, clock = PolicyAdmission(), VirtualClock()
    admission.policy(**enough())
    stored = await admission.objects.get(validating_policies.POLICIES, "p")
    stored["metadata"]["generation"] = 2
    stored["spec"]["validations"] = [{"expression": "object.spec.nothing"}]
    task = asyncio.create_task(PolicyStatus(admission.objects, Registry(), clock).run())
    admission.objects.put(validating_policies.POLICIES, stored)
    while (status := (await admission.objects.get(validating_policies.POLICIES, "p")).get("status")) is None:
        await asyncio.sleep(0)  # the check runs in another thread
    assert status["observedGeneration"] == 2
    (warning,) = status["typeChecking"]["expressionWarnings"]
    assert "undefined field 'nothing'" in warning["warning"]
    writes = admission.objects.writes
    admission.objects.put(validating_policies.POLICIES, {**stored, "status": status})
    await clock.settle()
    assert admission.objects.writes == writes
    task.cancel()


@pytest.mark.parametrize(
    ("fields", "counted"),
    [
        ({"binding": {"validationActions": ["Warn", "Audit"]}}, ["no_error warn", "no_error audit"]),
        (
            {"validations": [{"expression": "object.absent == 1"}], "failurePolicy": "Ignore"},
            ["invalid_error allow"],
        ),
    ],
)
def test_failed_validations_are_counted_by_action(fields: dict[str, Any], counted: list[str]) -> None:
    admission = PolicyAdmission()
    admission.policy(**{**enough(), **fields})
    admission.admit()
    text = exposition(admission.metrics.families, open_metrics=False).decode()
    for error, action in map(str.split, counted):
        labels = f'policy="p",policy_binding="p-binding",error_type="{error}",enforcement_action="{action}"'
        assert f"apiserver_validating_admission_policy_check_total{{{labels}}} 1" in text
