"""Reads AdmissionConfiguration (apiserver.config.k8s.io/v1), which has the settings of admission plugins. Each plugin
has its own format.

Upstream is strict about the document and the settings of PodSecurity, webhooks and policies, and otherwise lenient.
"""

import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.selectors.label_syntax import label_key_errors, label_value_errors
from kajitori.api.validation.configuration import QUOTA_SCOPES
from kajitori.apiserver.admission.limited_resources import LimitedResource
from kajitori.apiserver.admission.pod_security_standards import BASELINE, PRIVILEGED, RESTRICTED
from kajitori.apiserver.admission.webhook_users import WebhookUsers
from kajitori.configuration.section import BadConfiguration, Section

log = logging.getLogger(__name__)

DEFAULT_SELECTOR = "clusterDefaultNodeSelector"
_LIMIT_TYPES = ("Server", "Namespace", "User", "SourceAndObject")
_BUCKETS_MAX = 4096
_OLDER = "apiserver.k8s.io/v1alpha1"
_MUTATING, _VALIDATING = "MutatingAdmissionWebhook", "ValidatingAdmissionWebhook"
_POLICIES = ("MutatingAdmissionPolicy", "ValidatingAdmissionPolicy")
_WITH_MANIFESTS = (_MUTATING, _VALIDATING, *_POLICIES)
_STRICT = ("PodSecurity", *_WITH_MANIFESTS)
_UNVERSIONED = {"ImagePolicyWebhook": "imagePolicy", "PodNodeSelector": "podNodeSelectorPluginConfig"}
"""Plugins for which the whole file may be their settings, and the key that identifies these."""


@dataclass(frozen=True, slots=True)
class EventLimit:
    type: str
    qps: int
    burst: int
    buckets_max: int = _BUCKETS_MAX


@dataclass(frozen=True, slots=True)
class Tolerations:
    """Tolerations for pods of namespaces without settings: those that are added, and the only ones allowed."""

    default: tuple[Object, ...] = ()
    allowed: tuple[Object, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class ImagePolicy:
    """The webhook for ImageReviews, how long responses are cached, and whether pods are admitted if it does not
    respond."""

    kubeconfig: Path
    allowed_s: float
    denied_s: float
    default_allow: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class PodSecuritySettings:
    """Settings of PodSecurity and its exemptions. `defaults` apply to namespaces that do not have these labels."""

    defaults: Mapping[str, str] = field(default_factory=dict)
    usernames: frozenset[str] = frozenset()
    namespaces: frozenset[str] = frozenset()
    runtime_classes: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True, kw_only=True)
class PluginSettings:
    event_limits: tuple[EventLimit, ...] = ()
    node_selectors: Mapping[str, str] = field(default_factory=dict)
    tolerations: Tolerations = field(default_factory=Tolerations)
    image_policy: ImagePolicy | None = None
    pod_security: PodSecuritySettings = field(default_factory=PodSecuritySettings)
    limited_resources: tuple[LimitedResource, ...] = ()
    not_ready_s: int = 300
    unreachable_s: int = 300
    """How long pods stay on a node that is not ready or unreachable, unless they have their own tolerations."""
    mutating_users: Path | None = None
    validating_users: Path | None = None
    """Kubeconfigs with the credentials that the API server sends to webhooks."""
    static_manifests: Mapping[str, Path] = field(default_factory=dict)
    """The `staticManifestsDir` of each plugin that has one."""


def read_plugin_settings(path: Path) -> PluginSettings:
    """Reads the file. Raises BadConfiguration."""
    found, read = PluginSettings(), set()
    for name, settings in _read_plugins(path):
        if name not in read and name in _READERS and settings is not None:  # only a plugin's first entry counts
            found = replace(found, **_READERS[name](replace(settings, lenient=name not in _STRICT)))
            if name in _WITH_MANIFESTS and (directory := _absolute_path(settings, "staticManifestsDir")):
                found = replace(found, static_manifests={**found.static_manifests, name: directory})
        elif settings is not None and settings.has("staticManifestsDir"):  # ignoring it would admit too much
            raise settings.error(
                "staticManifestsDir", f"must be in the first entry of one of {', '.join(_WITH_MANIFESTS)}"
            )
        elif settings is not None:
            why = "only its first entry counts" if name in read else "this plugin has no settings here"
            log.warning("%s: ignoring the configuration of %s: %s", path, name, why)
        read.add(name)
    return found


def _read_plugins(path: Path) -> Iterator[tuple[str, Section | None]]:
    """The plugins and their settings; None for a plugin without settings."""
    top = Section.read(path)
    if not top.has("kind") and not top.has("apiVersion"):
        unversioned = [name for name, key in _UNVERSIONED.items() if top.has(key)]
        if unversioned:
            yield from ((name, top) for name in unversioned)
            return
    if top.fields.get("apiVersion") != _OLDER:
        top.of_kind("AdmissionConfiguration", "apiserver.config.k8s.io", ("v1",))
    for section in top.only("apiVersion", "kind", "plugins").sections("plugins"):
        name = section.only("name", "path", "configuration").text("name", required=True)
        if section.has("configuration"):
            yield name, section.section("configuration")
        else:
            place = section.text("path")
            yield name, Section.read(section.file.parent / place, lenient=name not in _STRICT) if place else None


def _events(settings: Section) -> dict[str, Any]:
    settings.of_kind("Configuration", "eventratelimit.admission.k8s.io", ("v1alpha1",))
    limits = []
    for section in settings.only("apiVersion", "kind", "limits").sections("limits"):
        kind = section.only("type", "qps", "burst", "cacheSize").text("type", required=True, one_of=_LIMIT_TYPES)
        numbers = {name: section.number(name, 0) for name in ("qps", "burst")}
        for name, value in numbers.items():
            if value <= 0:
                raise section.error(name, f"{value}: must be positive")
        if (kept := section.number("cacheSize", 0)) < 0:
            raise section.error("cacheSize", f"{kept}: must not be negative")
        limits.append(EventLimit(kind, **numbers, buckets_max=kept or _BUCKETS_MAX))
    if not limits:
        raise settings.error("limits", "must not be empty")
    return {"event_limits": tuple(limits)}


def _limited_resources(settings: Section) -> dict[str, Any]:
    if settings.fields.get("kind") == "Configuration":
        settings.of_kind("Configuration", "resourcequota.admission.k8s.io", ("v1alpha1", "v1beta1"))
    else:
        settings.of_kind("ResourceQuotaConfiguration", "apiserver.config.k8s.io", ("v1",))
    limited = []
    for section in settings.only("apiVersion", "kind", "limitedResources").sections("limitedResources"):
        section.only("apiGroup", "resource", "matchContains", "matchScopes")
        scopes = tuple(
            {
                "scopeName": scope.only("scopeName", "operator", "values").text(
                    "scopeName", required=True, one_of=QUOTA_SCOPES
                ),
                "operator": scope.text("operator", "Exists", one_of=("In", "NotIn", "Exists", "DoesNotExist")),
                "values": scope.texts("values"),
            }
            for scope in section.sections("matchScopes")
        )
        kind = section.text("apiGroup"), section.text("resource", required=True)
        limited.append(LimitedResource(kind, section.texts("matchContains"), scopes))
    return {"limited_resources": tuple(limited)}


def _selectors(settings: Section) -> dict[str, Any]:
    section = settings.section("podNodeSelectorPluginConfig")
    selectors = {name: section.text(name) for name in section.fields}
    for name, text in selectors.items():
        try:
            labels_of_selector(text)
        except ValueError as error:
            raise section.error(name, str(error)) from error
    return {"node_selectors": selectors}


def labels_of_selector(selector: str) -> Mapping[str, str]:
    """Parses `a=b,c=d`. Raises ValueError."""
    labels = {}
    for part in selector.split(",") if selector else ():
        key, equals, value = (text.strip() for text in part.partition("="))
        if not equals or "=" in value:
            raise ValueError(f"invalid selector: [{' '.join(part.split('='))}]")
        if wrong := [*label_key_errors(key), *label_value_errors(value)]:
            raise ValueError(f"{part}: {'; '.join(wrong)}")
        labels[key] = value
    return labels


def _tolerations(settings: Section) -> dict[str, Any]:
    settings.of_kind("Configuration", "podtolerationrestriction.admission.k8s.io", ("v1alpha1",))
    settings.only("apiVersion", "kind", "default", "whitelist")
    default, allowed = (tuple(each.document() for each in settings.sections(f)) for f in ("default", "whitelist"))
    return {"tolerations": Tolerations(default, allowed)}


def _images(settings: Section) -> dict[str, Any]:
    section = settings.section("imagePolicy")
    section.only("kubeConfigFile", "allowTTL", "denyTTL", "retryBackoff", "defaultAllow")
    policy = ImagePolicy(
        kubeconfig=section.file.parent / section.text("kubeConfigFile", required=True),
        allowed_s=_response_life_s(section, "allowTTL", 300),
        denied_s=_response_life_s(section, "denyTTL", 30),
        default_allow=section.flag("defaultAllow"),
    )
    return {"image_policy": policy}


def _response_life_s(section: Section, name: str, usual_s: int) -> float:
    """How long responses are cached; -1 disables caching, 0 is the default."""
    found_s = section.number(name, 0)
    if found_s > 1800 or found_s < -1:
        raise section.error(name, f"{found_s}: must be from 1 to 1800 seconds, or -1 for none")
    return max(found_s, 0) if found_s else usual_s


def _pod_security(settings: Section) -> dict[str, Any]:
    settings.of_kind("PodSecurityConfiguration", "pod-security.admission.config.k8s.io", ("v1", "v1beta1", "v1alpha1"))
    settings.only("apiVersion", "kind", "defaults", "exemptions")
    said, exempt = settings.section("defaults"), settings.section("exemptions")
    modes = ("enforce", "audit", "warn")
    said.only(*modes, *(f"{mode}-version" for mode in modes))
    for mode in modes:
        said.text(mode, one_of=(PRIVILEGED, BASELINE, RESTRICTED))
    exempt.only("usernames", "namespaces", "runtimeClasses")
    found = PodSecuritySettings(
        defaults={f"pod-security.kubernetes.io/{name}": said.text(name) for name in said.fields if said.text(name)},
        usernames=frozenset(exempt.texts("usernames")),
        namespaces=frozenset(exempt.texts("namespaces")),
        runtime_classes=frozenset(exempt.texts("runtimeClasses")),
    )
    return {"pod_security": found}


def _users(settings: Section) -> Path | None:
    settings.of_kind("WebhookAdmissionConfiguration", "apiserver.config.k8s.io", ("v1",))
    settings.only("apiVersion", "kind", "kubeConfigFile", "staticManifestsDir")
    if path := _absolute_path(settings, "kubeConfigFile"):
        WebhookUsers.read(path)  # reports its errors at startup
    return path


def _policies(plugin: str, settings: Section) -> dict[str, Any]:
    settings.of_kind(f"{plugin}Configuration", "apiserver.config.k8s.io", ("v1",))
    settings.only("apiVersion", "kind", "staticManifestsDir")
    return {}


def _absolute_path(settings: Section, name: str) -> Path | None:
    if not (text := settings.text(name)):
        return None
    if not (path := Path(text)).is_absolute():
        raise settings.error(name, f"{text!r}: must be an absolute path")
    return path


_READERS: Mapping[str, Callable[[Section], dict[str, Any]]] = {
    **{plugin: partial(_policies, plugin) for plugin in _POLICIES},
    _MUTATING: lambda settings: {"mutating_users": _users(settings)},
    _VALIDATING: lambda settings: {"validating_users": _users(settings)},
    "EventRateLimit": _events,
    "ImagePolicyWebhook": _images,
    "PodNodeSelector": _selectors,
    "PodSecurity": _pod_security,
    "PodTolerationRestriction": _tolerations,
    "ResourceQuota": _limited_resources,
}


def reject_unconfigured(plugins_on: Sequence[str] | frozenset[str], settings: PluginSettings) -> None:
    """Rejects two plugins that need settings but have none. Raises BadConfiguration."""
    for name, reported in (("EventRateLimit", settings.event_limits), ("ImagePolicyWebhook", settings.image_policy)):
        if name in plugins_on and not reported:
            raise BadConfiguration(
                f"--enable-admission-plugins {name}: requires a configuration in --admission-control-config-file"
            )
