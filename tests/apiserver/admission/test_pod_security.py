import asyncio
from typing import Any

import pytest

from kajitori.api.errors import Forbidden, Invalid
from kajitori.api.kinds import apps, core
from kajitori.apiserver.admission.plugin_settings import PodSecuritySettings
from kajitori.apiserver.admission.pod_security import PodSecurity, label_errors, policy_of
from kajitori.apiserver.admission.pod_security_standards import BASELINE, RESTRICTED, violations
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation
from tools.harness.fakes.objects import FakeObjects
from tools.harness.fakes.requests import ADMIN

GOOD: dict[str, Any] = {
    "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
    "containers": [
        {
            "name": "c",
            "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        }
    ],
}


def one(level: str, **spec: Any) -> str:
    return ", ".join(map(str, violations(level, {}, {**GOOD, **spec})))


def test_a_plain_pod_is_baseline_but_not_restricted() -> None:
    plain: dict[str, Any] = {"containers": [{"name": "c"}]}
    assert violations(BASELINE, {}, plain) == []
    assert ", ".join(map(str, violations(RESTRICTED, {}, plain))) == (
        'allowPrivilegeEscalation != false (container "c" must set securityContext.allowPrivilegeEscalation=false), '
        'unrestricted capabilities (container "c" must set securityContext.capabilities.drop=["ALL"]), '
        'runAsNonRoot != true (pod or container "c" must set securityContext.runAsNonRoot=true), '
        'seccompProfile (pod or container "c" must set securityContext.seccompProfile.type to "RuntimeDefault" or '
        '"Localhost")'
    )
    assert violations(RESTRICTED, {}, GOOD) == []


def ask(labels: dict[str, str], resource: Any, obj: dict[str, Any]) -> list[str]:
    objects = FakeObjects()
    objects.put(core.NAMESPACE, {"metadata": {"name": "default", "labels": labels}})
    asked = AdmissionRequest(ADMIN, Operation.CREATE, resource, "default", "p", obj)
    asyncio.run(PodSecurity(objects).validate(asked))
    return asked.warnings


def test_enforce_rejects_and_warn_warns() -> None:
    pod = {"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c"}], "hostIPC": True}}
    with pytest.raises(Forbidden) as rejected:
        ask({"pod-security.kubernetes.io/enforce": "baseline"}, core.POD, pod)
    assert rejected.value.message == (
        'pods "p" is forbidden: violates PodSecurity "baseline:latest": host namespaces (hostIPC=true)'
    )
    warn = {"pod-security.kubernetes.io/warn": "baseline", "pod-security.kubernetes.io/warn-version": "v1.36"}
    assert ask(warn, core.POD, pod) == ['would violate PodSecurity "baseline:v1.36": host namespaces (hostIPC=true)']
    deployment = {"metadata": {"name": "d"}, "spec": {"template": {"spec": pod["spec"]}}}
    assert ask(warn, apps.DEPLOYMENT, deployment) == [
        'would violate PodSecurity "baseline:v1.36": host namespaces (hostIPC=true)'
    ]
    assert ask({}, core.POD, pod) == []


@pytest.mark.parametrize(
    ("labels", "policy"),
    [({}, "privileged:latest"), ({"pod-security.kubernetes.io/enforce": "baseline"}, "baseline:latest")],
)
def test_audit_annotations_record_the_enforced_policy(labels: dict[str, str], policy: str) -> None:
    pod = {"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c"}]}}
    objects = FakeObjects()
    objects.put(core.NAMESPACE, {"metadata": {"name": "default", "labels": labels}})
    request = AdmissionRequest(ADMIN, Operation.CREATE, core.POD, "default", "p", pod)
    asyncio.run(PodSecurity(objects).validate(request))
    assert request.annotations == {"pod-security.kubernetes.io/enforce-policy": policy}


def test_invalid_level_is_treated_as_restricted() -> None:
    assert policy_of({"pod-security.kubernetes.io/enforce": "basline"}) == {"enforce": ("restricted", "latest")}


def test_pinned_version_uses_the_checks_of_that_version() -> None:
    def reasons(level: str, minor: int, **spec: Any) -> list[str]:
        pod = {"containers": [{"name": "c"}], **spec}
        return [found.reason for found in violations(level, {}, pod, minor)]

    assert reasons("restricted", 0) == ["runAsNonRoot != true"]
    escalation, rest = "allowPrivilegeEscalation != false", ["runAsNonRoot != true", "seccompProfile"]
    assert reasons("restricted", 19) == [escalation, *rest]
    assert reasons("restricted", 22) == [escalation, "unrestricted capabilities", *rest]
    assert reasons("restricted", 24, os={"name": "windows"}) == reasons("restricted", 24)
    assert reasons("restricted", 25, os={"name": "windows"}) == ["runAsNonRoot != true"]
    host = [{"name": "c", "livenessProbe": {"httpGet": {"host": "h"}}}]
    assert (reasons("baseline", 33, containers=host), reasons("baseline", 34, containers=host)) == (
        [],
        ["probe or lifecycle host"],
    )
    sysctls = {"sysctls": [{"name": "net.ipv4.tcp_rmem", "value": "1"}]}
    assert (reasons("baseline", 31, securityContext=sysctls), reasons("baseline", 32, securityContext=sysctls)) == (
        ["forbidden sysctls"],
        [],
    )
    unmasked = {"containers": [{"name": "c", "securityContext": {"procMount": "Unmasked"}}], "hostUsers": False}
    assert [reasons("baseline", minor, **unmasked) for minor in (34, 35)] == [["procMount"], []]
    assert "procMount" in reasons("restricted", 35, **unmasked)
    assert "runAsNonRoot != true" not in reasons("restricted", 35, hostUsers=False)


def test_namespace_labels_are_validated() -> None:
    prefix = "pod-security.kubernetes.io/"
    said = {f"{prefix}enforce": "baseline", f"{prefix}enforce-version": "v1.30"}
    assert policy_of(said) == {"enforce": ("baseline", "v1.30"), "warn": ("baseline", "v1.30")}
    assert policy_of({**said, f"{prefix}warn": "privileged"}) == {"enforce": ("baseline", "v1.30")}
    wrong = {f"{prefix}enforce": "x", f"{prefix}audit": "y", f"{prefix}warn-version": "v2"}
    assert policy_of(wrong) == {"enforce": ("restricted", "latest")}
    assert [str(error) for error in label_errors(wrong)] == [
        f'metadata.labels[{prefix}enforce]: Invalid value: "x": must be one of privileged, baseline, restricted',
        f'metadata.labels[{prefix}audit]: Invalid value: "y": must be one of privileged, baseline, restricted',
        f'metadata.labels[{prefix}warn-version]: Invalid value: "v2": must be "latest" or "v1.x"',
    ]


SELINUX = "seLinuxOptions (WHO set forbidden securityContext.seLinuxOptions: {})"
ADDED = 'capabilities (WHO must not include "{}" in securityContext.capabilities.add)'
OF_ANY_CONTEXT = [
    (
        BASELINE,
        {"appArmorProfile": {"type": "Unconfined"}},
        'forbidden AppArmor profile (WHO must not set AppArmor profile type to "Unconfined")',
    ),
    (BASELINE, {"seLinuxOptions": {"type": "spc_t"}}, SELINUX.format('type "spc_t"')),
    (
        BASELINE,
        {"seLinuxOptions": {"user": "u", "role": "r"}},
        SELINUX.format("user may not be set; role may not be set"),
    ),
    (
        BASELINE,
        {"windowsOptions": {"hostProcess": True}},
        "hostProcess (WHO must not set securityContext.windowsOptions.hostProcess=true)",
    ),
    *(
        (
            level,
            {"seccompProfile": {"type": "Unconfined"}},
            'seccompProfile (WHO must not set securityContext.seccompProfile.type to "Unconfined")',
        )
        for level in (BASELINE, RESTRICTED)
    ),
    (RESTRICTED, {"runAsUser": 0}, "runAsUser=0 (WHO must not set runAsUser=0)"),
    (RESTRICTED, {"runAsNonRoot": False}, "runAsNonRoot != true (WHO must not set securityContext.runAsNonRoot=false)"),
]
OF_CONTAINER_CONTEXT = [
    (BASELINE, {"privileged": True}, "privileged (WHO must not set securityContext.privileged=true)"),
    (BASELINE, {"procMount": "Unmasked"}, 'procMount (WHO must not set securityContext.procMount to "Unmasked")'),
    (
        BASELINE,
        {"capabilities": {"drop": ["ALL"], "add": ["KILL", "NET_ADMIN"]}},
        "non-default " + ADDED.format("NET_ADMIN"),
    ),
    (
        RESTRICTED,
        {"capabilities": {"drop": ["ALL"], "add": ["KILL", "NET_BIND_SERVICE"]}},
        "unrestricted " + ADDED.format("KILL"),
    ),
]
HANDLERS = [{kind: {"host": "h"}} for kind in ("httpGet", "tcpSocket")]
WITH_HOST = [{f"{name}Probe": each} for name in ("liveness", "readiness", "startup") for each in HANDLERS]
WITH_HOST += [{"lifecycle": {name: each}} for name in ("postStart", "preStop") for each in HANDLERS]
OF_CONTAINER = [
    *(
        (level, {"securityContext": GOOD["containers"][0]["securityContext"] | each}, text)
        for level, each, text in OF_ANY_CONTEXT + OF_CONTAINER_CONTEXT
    ),
    *((BASELINE, each, 'probe or lifecycle host (WHO uses probe or lifecycle host "h")') for each in WITH_HOST),
    (BASELINE, {"ports": [{}, {"hostPort": 80}]}, "hostPort (WHO uses hostPort 80)"),
    (BASELINE, {"ports": [{"hostPort": 81}, {"hostPort": 80}]}, "hostPort (WHO uses hostPorts 80, 81)"),
]
OF_POD = [
    *(
        (level, {"securityContext": GOOD["securityContext"] | each}, text.replace("WHO", "pod"))
        for level, each, text in OF_ANY_CONTEXT
    ),
    *(
        (
            level,
            {field: [*GOOD["containers"], GOOD["containers"][0] | {"name": "x"} | each]},
            text.replace("WHO", 'container "x"'),
        )
        for level, each, text in OF_CONTAINER
        for field in ("containers", "initContainers", "ephemeralContainers")
    ),
    (BASELINE, {"hostNetwork": True, "hostPID": True}, "host namespaces (hostNetwork=true, hostPID=true)"),
    (BASELINE, {"volumes": [{"name": name, "hostPath": {}} for name in "vw"]}, 'hostPath volumes (volumes "v", "w")'),
    (BASELINE, {"securityContext": {"sysctls": [{"name": "a"}, {"name": "b"}]}}, "forbidden sysctls (a, b)"),
    (
        RESTRICTED,
        {"volumes": [{"name": "v", "nfs": {}}]},
        'restricted volume types (volume "v" uses restricted volume type "nfs")',
    ),
]


def test_each_violation_is_found_in_each_place() -> None:
    for level, spec, text in OF_POD:
        assert one(level, **spec) == text
        assert one(RESTRICTED, **spec) and not one("privileged", **spec)


@pytest.mark.parametrize("profile", ["runtime/default", "localhost/own", "unconfined"])
def test_app_armor_annotation_must_name_a_profile(profile: str) -> None:
    annotations = {"container.apparmor.security.beta.kubernetes.io/c": profile, "other": "unconfined"}
    assert len(violations(BASELINE, {"annotations": annotations}, GOOD)) == (profile == "unconfined")


ENFORCING = {"metadata": {"name": "default", "labels": {"pod-security.kubernetes.io/enforce": "baseline"}}}
BAD = {"metadata": {"name": "p"}, "spec": GOOD | {"hostIPC": True, "runtimeClassName": "vm"}}


def update(resource: Any, new: Any, old: Any, part: str = "", **exempt: Any) -> AdmissionRequest:
    objects = FakeObjects()
    objects.put(core.NAMESPACE, ENFORCING)
    for name, namespace in (("a", "default"), ("b", "default"), ("c", "other")):
        objects.put(core.POD, BAD | {"metadata": {"name": name, "namespace": namespace}})
    request = AdmissionRequest(ADMIN, Operation.UPDATE, resource, "default", "p", new, old, part)
    asyncio.run(PodSecurity(objects, None, PodSecuritySettings(**exempt)).validate(request))
    return request


@pytest.mark.parametrize("part", ["", "ephemeralcontainers", "resize"])
@pytest.mark.parametrize("before", [{"spec": GOOD}, {"metadata": {"annotations": {"a": "b"}}}])
def test_update_is_checked_if_it_changes_the_spec_or_annotations(part: str, before: Any) -> None:
    update(core.POD, BAD | {"metadata": {"labels": {"a": "b"}}}, BAD, part)
    with pytest.raises(Forbidden):
        update(core.POD, BAD, BAD | before, part)


@pytest.mark.parametrize(
    ("setting", "name", "reason"),
    [
        ("namespaces", "default", "namespace"),
        ("usernames", ADMIN.name, "user"),
        ("runtime_classes", "vm", "runtimeClass"),
    ],
)
def test_exemption_holds_only_for_its_name(setting: str, name: str, reason: str) -> None:
    assert update(core.POD, BAD, None, **{setting: {name}}).annotations == {"pod-security.kubernetes.io/exempt": reason}
    with pytest.raises(Forbidden):
        update(core.POD, BAD, None, **{setting: {"other"}})


def test_new_level_warns_of_the_namespaces_own_pods() -> None:
    assert update(core.NAMESPACE, ENFORCING, ENFORCING).warnings == []
    assert update(core.NAMESPACE, ENFORCING, {"metadata": {}}).warnings == [
        'existing pods in namespace "default" violate the new PodSecurity enforce level "baseline:latest"',
        "a (and 1 other pod): host namespaces",
    ]


def test_invalid_label_is_rejected_only_if_it_is_new() -> None:
    wrong = {"metadata": {"name": "default", "labels": {"pod-security.kubernetes.io/warn": "x"}}}
    update(core.NAMESPACE, wrong, wrong)
    with pytest.raises(Invalid, match='Namespace "default" is invalid'):
        update(core.NAMESPACE, wrong, ENFORCING)


def test_no_version_reports_a_violation_twice() -> None:
    spec = GOOD | {"securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "Unconfined"}}}
    assert {len(violations(RESTRICTED, {}, spec, minor)) for minor in range(19, 38)} == {1}


def test_audit_level_only_annotates() -> None:
    defaults = {"pod-security.kubernetes.io/audit": "restricted"}
    request = update(core.POD, {"metadata": {}, "spec": {"containers": [{"name": "c"}]}}, None, defaults=defaults)
    assert request.annotations["pod-security.kubernetes.io/audit-violations"].startswith("would violate")
    assert request.warnings == []
