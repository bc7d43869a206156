"""Admission plugins that are off by default, and the file that configures plugins."""

import asyncio
import copy
import random
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from kajitori.api.errors import Forbidden, NotFound, StatusError, TooManyRequests
from kajitori.api.kinds import apps, core
from kajitori.api.kinds import events as newer
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.apiserver.admission.default_plugins import default_plugins
from kajitori.apiserver.admission.evaluation_context import AdmissionDependencies
from kajitori.apiserver.admission.images import ImagePolicyWebhook
from kajitori.apiserver.admission.plugin_settings import (
    ImagePolicy,
    PluginSettings,
    PodSecuritySettings,
    read_plugin_settings,
    reject_unconfigured,
)
from kajitori.apiserver.admission.quotas import QuotaLedger
from kajitori.apiserver.admission.versions import Versions
from kajitori.apiserver.admission.webhook_calls import CallFailed
from kajitori.apiserver.external.remote import RemoteError
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Attributes, Operation, User, Verdict
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects

JANE = User("jane", ("system:authenticated",))
POD = {"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "i", "imagePullPolicy": "Never"}]}}
ALWAYS, UNTAINTED = "Always", {"key": "node.kubernetes.io/not-ready", "operator": "Exists"}


class Unreachable:
    async def call(self, client_config: dict[str, Any], body: bytes, timeout_s: float) -> bytes:
        raise CallFailed("there are no webhooks here")


class Permissions:
    """Jane's permissions: `verb plural[/subresource]`."""

    def __init__(self, *permissions: str) -> None:
        self._permissions = permissions

    def authorize(self, asked: Attributes) -> tuple[Verdict, str]:
        part = f"/{asked.subresource}" if asked.subresource else ""
        allowed = f"{asked.verb} {asked.resource}{part}" in self._permissions
        return (Verdict.ALLOW if allowed else Verdict.NO_OPINION), ""


class OptionalAdmission:
    """A chain with some plugins switched on, and a namespace `default`."""

    def __init__(
        self,
        *on: str,
        settings: PluginSettings | None = None,
        permissions: Permissions | None = None,
        annotations: Mapping[str, str] | None = None,
    ) -> None:
        self.clock = VirtualClock()
        self.objects = FakeObjects(self.clock.now())
        self.objects.put(core.NAMESPACE, {"metadata": {"name": "default", "annotations": dict(annotations or {})}})
        self.objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "default", "namespace": "default"}})
        registry = Registry()
        ledger = QuotaLedger(self.objects, registry, self.clock)
        around = AdmissionDependencies(
            self.objects, permissions or Permissions(), registry, Versions(registry), self.clock
        )
        every = default_plugins(around, ledger, Unreachable(), random.Random(1), settings)
        self.chain = every.configured(frozenset(on), frozenset())

    def admit(
        self, resource: Resource, obj: dict[str, Any], old: dict[str, Any] | None = None, namespace: str = "default"
    ) -> dict[str, Any]:
        obj = copy.deepcopy(obj)
        operation = Operation.CREATE if old is None else Operation.UPDATE
        asked = AdmissionRequest(JANE, operation, resource, namespace, obj["metadata"]["name"], obj, old)

        async def run() -> None:
            await self.chain.mutate(asked)
            await self.chain.validate(asked)

        asyncio.run(run())
        return obj


def pod(**spec: Any) -> dict[str, Any]:
    return {"metadata": {"name": "p"}, "spec": {**copy.deepcopy(POD["spec"]), **spec}}


def test_disabled_plugins_do_nothing_and_unknown_names_are_reported() -> None:
    assert OptionalAdmission().admit(core.POD, POD)["spec"]["containers"][0]["imagePullPolicy"] == "Never"
    with pytest.raises(BadConfiguration, match="AlwaysPullImages"):
        OptionalAdmission("AlwaysPullImage")


def test_always_pull_images() -> None:
    volumes = [{"name": "v", "image": {"reference": "r", "pullPolicy": "IfNotPresent"}}]
    spec = OptionalAdmission("AlwaysPullImages").admit(core.POD, pod(volumes=volumes))["spec"]
    assert [c["imagePullPolicy"] for c in spec["containers"]] == [ALWAYS]
    assert spec["volumes"][0]["image"]["pullPolicy"] == ALWAYS


def test_deny_service_external_ips_keeps_existing_and_rejects_new_ones() -> None:
    admission = OptionalAdmission("DenyServiceExternalIPs")
    old = {"metadata": {"name": "s"}, "spec": {"externalIPs": ["192.0.2.1"]}}
    with pytest.raises(Forbidden, match="Use of external IPs is denied by admission control"):
        admission.admit(core.SERVICE, old)
    admission.admit(core.SERVICE, old, old)
    with pytest.raises(Forbidden):
        admission.admit(core.SERVICE, {**old, "spec": {"externalIPs": ["192.0.2.1", "192.0.2.2"]}}, old)


def test_pod_node_selector_applies_the_namespaces_selector() -> None:
    annotation = {"scheduler.alpha.kubernetes.io/node-selector": "team=a"}
    admission = OptionalAdmission("PodNodeSelector", annotations=annotation)
    assert admission.admit(core.POD, pod(nodeSelector={"disk": "ssd"}))["spec"]["nodeSelector"] == {
        "team": "a",
        "disk": "ssd",
    }
    with pytest.raises(Forbidden, match="conflicts with its namespace node label selector"):
        admission.admit(core.POD, pod(nodeSelector={"team": "b"}))
    settings = PluginSettings(node_selectors={"clusterDefaultNodeSelector": "pool=x", "default": "pool=x"})
    admission = OptionalAdmission("PodNodeSelector", settings=settings)
    assert admission.admit(core.POD, POD)["spec"]["nodeSelector"] == {"pool": "x"}
    with pytest.raises(Forbidden, match=r": pod node label selector labels conflict with its namespace whitelist$"):
        admission.admit(core.POD, pod(nodeSelector={"disk": "ssd"}))


def test_pod_toleration_restriction_applies_the_namespaces_tolerations() -> None:
    allowed = '[{"operator": "Exists", "effect": "NoExecute"}, {"key": "gpu", "operator": "Exists"}]'
    annotations = {
        "scheduler.alpha.kubernetes.io/defaultTolerations": '[{"key": "gpu", "operator": "Exists"}]',
        "scheduler.alpha.kubernetes.io/tolerationsWhitelist": allowed,
    }
    admission = OptionalAdmission("PodTolerationRestriction", annotations=annotations)
    covered = {"key": "gpu", "operator": "Equal", "value": "a", "effect": "NoSchedule"}
    tolerations = admission.admit(core.POD, pod(tolerations=[covered]))["spec"]["tolerations"]
    assert {"key": "gpu", "operator": "Exists"} in tolerations
    assert covered not in tolerations
    with pytest.raises(StatusError, match="conflict with its namespace whitelist"):
        admission.admit(core.POD, pod(tolerations=[{"key": "spot", "operator": "Exists", "effect": "NoSchedule"}]))


def test_extended_resource_request_adds_its_toleration() -> None:
    containers = [{"name": "c", "image": "i", "resources": {"requests": {"example.com/gpu": "1", "cpu": "1"}}}]
    spec = OptionalAdmission("ExtendedResourceToleration").admit(core.POD, pod(containers=containers))["spec"]
    assert {"key": "example.com/gpu", "operator": "Exists", "effect": "NoSchedule"} in spec["tolerations"]
    assert not any(toleration["key"] == "cpu" for toleration in spec["tolerations"])


def test_hard_anti_affinity_is_limited_to_the_hostname_topology() -> None:
    def apart(key: str) -> dict[str, Any]:
        terms = [{"topologyKey": key}]
        return pod(affinity={"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}})

    admission = OptionalAdmission("LimitPodHardAntiAffinityTopology")
    admission.admit(core.POD, apart("kubernetes.io/hostname"))
    with pytest.raises(Forbidden, match=r"has TopologyKey topology\.kubernetes\.io/zone but only key"):
        admission.admit(core.POD, apart("topology.kubernetes.io/zone"))


def owned(**more: Any) -> dict[str, Any]:
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "r", "uid": "u", **more}
    return {"metadata": {"name": "c", "ownerReferences": [owner]}}


def test_block_owner_deletion_requires_permission_on_finalizers() -> None:
    plugin = "OwnerReferencesPermissionEnforcement"
    OptionalAdmission(plugin).admit(core.CONFIG_MAP, owned())
    with pytest.raises(Forbidden, match="refers to a resource you can't set finalizers on"):
        OptionalAdmission(plugin).admit(core.CONFIG_MAP, owned(blockOwnerDeletion=True))
    OptionalAdmission(plugin, permissions=Permissions("update replicasets/finalizers")).admit(
        core.CONFIG_MAP, owned(blockOwnerDeletion=True)
    )
    with pytest.raises(Forbidden, match="cannot find RESTMapping for APIVersion apps/v1 Kind Thing"):
        OptionalAdmission(plugin).admit(core.CONFIG_MAP, owned(blockOwnerDeletion=True, kind="Thing"))


def test_changing_owner_references_requires_delete_permission() -> None:
    plugin, old = "OwnerReferencesPermissionEnforcement", {"metadata": {"name": "c"}}
    with pytest.raises(Forbidden, match="cannot set an ownerRef on a resource you can't delete"):
        OptionalAdmission(plugin).admit(core.CONFIG_MAP, owned(), old)
    OptionalAdmission(plugin, permissions=Permissions("delete configmaps")).admit(core.CONFIG_MAP, owned(), old)


def test_namespace_is_auto_provisioned_or_must_exist() -> None:
    config_map = {"metadata": {"name": "c"}}
    with pytest.raises(NotFound):
        OptionalAdmission().admit(core.CONFIG_MAP, config_map, namespace="new")
    admission = OptionalAdmission("NamespaceAutoProvision")
    admission.admit(core.CONFIG_MAP, config_map, namespace="new")
    assert admission.objects.cached(core.NAMESPACE, "new") is not None
    with pytest.raises(NotFound):
        OptionalAdmission("NamespaceExists").admit(core.CONFIG_MAP, config_map, config_map, namespace="new")


CONFIGURATION = """
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: EventRateLimit
  path: events.yaml
- name: PodSecurity
  configuration:
    apiVersion: pod-security.admission.config.k8s.io/v1
    kind: PodSecurityConfiguration
    defaults: {enforce: baseline}
    exemptions: {namespaces: [kube-system], usernames: [root]}
- name: PodNodeSelector
  configuration:
    podNodeSelectorPluginConfig: {clusterDefaultNodeSelector: "a=b"}
"""
EVENTS = """
apiVersion: eventratelimit.admission.k8s.io/v1alpha1
kind: Configuration
limits:
- {type: Namespace, qps: 1, burst: 2}
"""


def settings_of(folder: Path, text: str = CONFIGURATION, events: str = EVENTS) -> PluginSettings:
    (folder / "events.yaml").write_text(events)
    path = folder / "admission.yaml"
    path.write_text(text)
    return read_plugin_settings(path)


def test_event_rate_limit_uses_token_buckets(tmp_path: Path) -> None:
    admission = OptionalAdmission("EventRateLimit", settings=settings_of(tmp_path))
    event = {"metadata": {"name": "e"}}
    admission.admit(core.EVENT, event)
    admission.admit(newer.EVENT, event)
    with pytest.raises(TooManyRequests) as rejected:
        admission.admit(core.EVENT, event)
    assert rejected.value.message == "limit reached on type Namespace for key default"
    asyncio.run(admission.clock.advance(1))
    admission.admit(core.EVENT, event)


def test_pod_security_defaults_apply_to_unlabelled_namespaces(tmp_path: Path) -> None:
    privileged = pod(hostNetwork=True)
    with pytest.raises(Forbidden, match='violates PodSecurity "baseline:latest"'):
        OptionalAdmission(settings=settings_of(tmp_path)).admit(core.POD, privileged)
    exempt = PodSecuritySettings(
        defaults={"pod-security.kubernetes.io/enforce": "baseline"}, usernames=frozenset(("jane",))
    )
    OptionalAdmission(settings=PluginSettings(pod_security=exempt)).admit(core.POD, privileged)


@pytest.mark.parametrize(
    ("text", "events", "reported"),
    [
        (CONFIGURATION.replace("baseline", "strict"), EVENTS, "'strict': must be one of privileged, baseline"),
        (CONFIGURATION.replace("a=b", "a"), EVENTS, "invalid selector"),
        (CONFIGURATION.replace("exemptions", "exemption"), EVENTS, "exemption: unknown field"),
        (CONFIGURATION.replace("kind: Admission", "kind: "), EVENTS, "must be AdmissionConfiguration"),
        (CONFIGURATION, EVENTS.replace("qps: 1", "qps: 0"), r"limits\[0\]\.qps: 0: must be positive"),
        (CONFIGURATION, EVENTS.replace("kind: Configuration", "kind: Other"), "must be Configuration"),
        (CONFIGURATION.replace("events.yaml", "none.yaml"), EVENTS, "none.yaml: No such file"),
    ],
)
def test_configuration_error_has_its_position(tmp_path: Path, text: str, events: str, reported: str) -> None:
    with pytest.raises(BadConfiguration, match=reported):
        settings_of(tmp_path, text, events)


def test_upstreams_alternative_configuration_formats_are_accepted(tmp_path: Path) -> None:
    older = CONFIGURATION.replace("apiserver.config.k8s.io/v1", "apiserver.k8s.io/v1alpha1")
    assert settings_of(tmp_path, older) == settings_of(tmp_path)
    assert settings_of(tmp_path, events=EVENTS + "note: unknown\n") == settings_of(tmp_path)
    again = CONFIGURATION + "- {name: PodNodeSelector, configuration: {podNodeSelectorPluginConfig: {}}}"
    assert settings_of(tmp_path, again).node_selectors == {"clusterDefaultNodeSelector": "a=b"}
    only_named = "apiVersion: apiserver.config.k8s.io/v1\nkind: AdmissionConfiguration\nplugins: [{name: PodSecurity}]"
    assert settings_of(tmp_path, only_named) == PluginSettings()
    alone = settings_of(tmp_path, "podNodeSelectorPluginConfig: {team: 'a=b'}")
    assert alone == PluginSettings(node_selectors={"team": "a=b"})


def test_default_toleration_seconds_are_configurable() -> None:
    admitted = OptionalAdmission(settings=PluginSettings(not_ready_s=20, unreachable_s=30)).admit(core.POD, POD)
    assert [each["tolerationSeconds"] for each in admitted["spec"]["tolerations"]] == [20, 30]


def test_webhook_credentials_are_configurable(tmp_path: Path) -> None:
    users = tmp_path / "users"
    users.write_text("users: [{name: '*', user: {token: t}}]")
    text = f"""{CONFIGURATION}
- name: ValidatingAdmissionWebhook
  configuration:
    apiVersion: apiserver.config.k8s.io/v1
    kind: WebhookAdmissionConfiguration
    kubeConfigFile: {users}
"""
    assert settings_of(tmp_path, text).validating_users == users
    assert settings_of(tmp_path, text).mutating_users is None
    with pytest.raises(BadConfiguration, match="kubeConfigFile: 'users': must be an absolute path"):
        settings_of(tmp_path, text.replace(str(users), "users"))


def test_plugin_that_requires_configuration_fails_without_it() -> None:
    with pytest.raises(BadConfiguration, match="EventRateLimit: requires a configuration"):
        reject_unconfigured(("EventRateLimit",), PluginSettings())


def test_always_deny_rejects_everything() -> None:
    with pytest.raises(Forbidden, match="admission control is denying all modifications"):
        OptionalAdmission("AlwaysDeny").admit(apps.DEPLOYMENT, {"metadata": {"name": "d"}, "spec": {}})


class Judge:
    """An image policy webhook that allows images of one registry, or does not respond."""

    def __init__(self, *, responses: bool = True) -> None:
        self.asked: list[dict[str, Any]] = []
        self._responses = responses

    async def post(self, document: dict[str, Any]) -> dict[str, Any]:
        if not self._responses:
            raise RemoteError("images.example refused")
        self.asked.append(document["spec"])
        bad = [c["image"] for c in document["spec"]["containers"] if not c["image"].startswith("own/")]
        return {"status": {"allowed": not bad, "reason": f"{bad} come from elsewhere" if bad else ""}}

    async def close(self) -> None: ...


async def judged(judge: Judge, *images: str, default_allow: bool = False) -> dict[str, str]:
    """The audit annotations of the last image's pod, if all are admitted."""
    policy = ImagePolicy(kubeconfig=Path("unused"), allowed_s=60, denied_s=60, default_allow=default_allow)
    plugin = ImagePolicyWebhook(policy, judge, VirtualClock())

    asked = None
    for image in images:
        obj = pod(containers=[{"name": "c", "image": image}])
        asked = AdmissionRequest(JANE, Operation.CREATE, core.POD, "default", "p", obj)
        await plugin.validate(asked)
    assert asked is not None
    return asked.annotations


async def test_image_policy_webhook_decides_and_is_cached() -> None:
    judge = Judge()
    await judged(judge, "own/a", "own/a")
    assert judge.asked == [{"containers": [{"image": "own/a"}], "annotations": {}, "namespace": "default"}]
    with pytest.raises(Forbidden, match=r"denied one or more images: .*come from elsewhere"):
        await judged(judge, "other/a")


async def test_image_policy_webhook_failure_denies_by_default() -> None:
    with pytest.raises(Forbidden, match=r"images\.example refused"):
        await judged(Judge(responses=False), "own/a")
    noted = await judged(Judge(responses=False), "own/a", default_allow=True)
    assert noted == {"imagepolicywebhook.image-policy.k8s.io/failed-open": "true"}


@pytest.mark.parametrize(
    ("operation", "subresource", "images"),
    [
        (Operation.UPDATE, "", ["own/c", "own/i"]),
        (Operation.UPDATE, "ephemeralcontainers", ["own/e"]),
        (Operation.UPDATE, "status", []),
        (Operation.DELETE, "", []),
    ],
)
def test_image_policy_webhook_sees_the_images_that_a_write_can_add(operation, subresource, images) -> None:
    policy = ImagePolicy(kubeconfig=Path("unused"), allowed_s=60, denied_s=60, default_allow=False)
    obj = pod(
        **{field: [{"image": f"own/{field[0]}"}] for field in ("containers", "initContainers", "ephemeralContainers")}
    )
    request = AdmissionRequest(JANE, operation, core.POD, "default", "p", obj, obj, subresource)
    asyncio.run(ImagePolicyWebhook(policy, judge := Judge(), VirtualClock()).validate(request))
    assert [each["image"] for spec in judge.asked for each in spec["containers"]] == images
