"""The configured webhooks, in the order in which they are called, prepared for matching."""

from collections import Counter
from dataclasses import dataclass
from itertools import chain
from pathlib import Path

from kajitori.api.kinds import admissionregistration
from kajitori.api.meta import Object, name_of
from kajitori.api.resource import Resource
from kajitori.apiserver.admission.conditions import Conditions
from kajitori.apiserver.admission.evaluation_context import AdmissionDependencies
from kajitori.apiserver.admission.matching import Criteria, is_configuration, is_review
from kajitori.apiserver.admission.static_manifests import StaticManifests, Subscribe
from kajitori.apiserver.requests.interfaces import AdmissionRequest
from kajitori.upstream.features import enabled

MUTATING = admissionregistration.MUTATING_WEBHOOK_CONFIGURATION
VALIDATING = admissionregistration.VALIDATING_WEBHOOK_CONFIGURATION
_TIMEOUT_S = 10


@dataclass(frozen=True, slots=True)
class Hook:
    """One webhook of a configuration. `uid` is unique, even among webhooks with the same name."""

    configuration: str
    name: str
    uid: str
    criteria: Criteria
    conditions: Conditions | None
    client: Object
    review_versions: tuple[str, ...]
    timeout_s: float
    may_fail: bool
    has_side_effects: bool
    wants_changes: bool


class WebhookSource:
    """The webhooks of one kind: those from the files in `directory`, and then the stored ones."""

    def __init__(self, surroundings: AdmissionDependencies, resource: Resource, directory: Path | None) -> None:
        self._manifests = StaticManifests(directory, (resource,), surroundings.clock)
        self._static = _Configurations(surroundings, resource, self._manifests.subscribe)
        self._stored = _Configurations(surroundings, resource, surroundings.objects.subscribe)

    @property
    def idle(self) -> bool:
        """Whether only a change of stored objects can make a webhook apply."""
        return self._manifests.directory is None and not self._stored.hooks

    def candidates(self, request: AdmissionRequest) -> tuple[Hook, ...]:
        """The webhooks that may see the request."""
        if self.idle or (is_review(request) and enabled("ExcludeAdmissionWebhookVirtualResources")):
            return ()
        self._manifests.refresh()
        return self._static.hooks + (() if is_configuration(request) else self._stored.hooks)


class _Configurations:
    """Follows the webhook configurations of one kind and origin."""

    def __init__(self, surroundings: AdmissionDependencies, resource: Resource, subscribe: Subscribe) -> None:
        self._equivalents = surroundings.versions.others
        self._metrics = surroundings.metrics
        self._step = "admit" if resource.kind.startswith("Mutating") else "validating"
        self._by_configuration: dict[str, list[Hook]] = {}
        self.hooks: tuple[Hook, ...] = ()
        subscribe(resource, self._changed)

    def _changed(self, event: str, configuration: Object) -> None:
        if event == "DELETED":
            self._by_configuration.pop(name_of(configuration), None)
        else:
            self._by_configuration[name_of(configuration)] = self._hooks_of(configuration)
        ordered = (self._by_configuration[name] for name in sorted(self._by_configuration))
        before = {hook.name for hook in self.hooks}
        self.hooks = tuple(chain.from_iterable(ordered))
        for name in before - {hook.name for hook in self.hooks}:
            self._metrics.forget_webhook(name, self._step)

    def _hooks_of(self, configuration: Object) -> list[Hook]:
        named: Counter[str] = Counter()
        found = []
        for webhook in configuration.get("webhooks") or ():
            name = str(webhook["name"])
            found.append(self._hook(name_of(configuration), name, f"{name}/{named[name]}", webhook))
            named[name] += 1
        return found

    def _hook(self, configuration: str, name: str, numbered: str, webhook: Object) -> Hook:
        may_fail = webhook.get("failurePolicy") == "Ignore"
        conditions = webhook.get("matchConditions")
        return Hook(
            configuration=configuration,
            name=name,
            uid=f"{configuration}/{numbered}",
            criteria=Criteria(webhook, "rules", self._equivalents),
            conditions=Conditions(conditions, may_fail=may_fail) if conditions else None,
            client=webhook["clientConfig"],
            review_versions=tuple(webhook.get("admissionReviewVersions") or ()),
            timeout_s=webhook.get("timeoutSeconds") or _TIMEOUT_S,
            may_fail=may_fail,
            has_side_effects=webhook.get("sideEffects") not in ("None", "NoneOnDryRun"),
            wants_changes=webhook.get("reinvocationPolicy") == "IfNeeded",
        )
