"""Creates the objects of manifests in the simulated cluster, so that it calls no server and has few pods."""

import copy
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple

import orjson

from kajitori.api.errors import BadRequest, Invalid, StatusError
from kajitori.api.kinds import apiextensions, apiregistration, autoscaling, batch, core
from kajitori.api.meta import Object, annotations_of, name_of, namespace_of, uid_of
from kajitori.api.registry import BUILT_IN_GROUPS
from kajitori.api.resource import Resource
from kajitori.client.discovery import discover
from kajitori.client.interface import Client
from kajitori.client.verbs import error_of
from kajitori.client.wire import WireResponse, warnings_in
from kajitori.kit.translations import Message
from kajitori.why.explanation import Ref
from kajitori.why.facts.services import WEBHOOKS
from kajitori.why.kinds import has_pod_spec, is_a
from kajitori.why.rehearsal.sources import Manifest

_SET_BY_SERVER = ("uid", "resourceVersion", "managedFields", "ownerReferences")


class Rejection(NamedTuple):
    ref: Ref
    manifest: Manifest
    error: str
    is_invalid: bool = True
    """False if a policy or a quota has rejected it, so that another cluster may accept it."""


@dataclass(slots=True)
class Applier:
    """`namespace` is for objects without one. `left_out` has those that were not checked, by the reason."""

    client: Client
    namespace: str
    replicas_max: int
    applied: dict[Ref, Manifest] = field(default_factory=dict)
    rejected: list[Rejection] = field(default_factory=list)
    without_crd: dict[Ref, Manifest] = field(default_factory=dict)
    warnings: dict[Ref, list[str]] = field(default_factory=dict)
    """Those of the API server about the objects that it has accepted."""
    left_out: dict[str, list[Ref]] = field(default_factory=dict)

    def leave_out(self, reason: str, ref: Ref) -> None:
        self.left_out.setdefault(reason, []).append(ref)

    async def apply(self, manifests: Sequence[Manifest]) -> None:
        served = {(each.api_version, each.kind): each for each in (await discover(self.client)).resources}
        for each in manifests:
            ref, version = Ref.of(each.obj), each.obj["apiVersion"]
            others = sorted(one for one, kind in served if kind == ref.kind)
            if is_a(each.obj, apiregistration.API_SERVICE):
                self.leave_out(Message("they need a real server"), ref)
            elif resource := served.get((version, ref.kind)):
                await self._apply(each, resource)
            elif "." not in ref.group or ref.group in BUILT_IN_GROUPS:
                hint = f"; it has {', '.join(others)}" if others else ""
                self.rejected.append(Rejection(ref, each, f'the server has no kind {ref.kind} in "{version}"{hint}'))
            else:
                self.leave_out(Message("their CRD is missing"), ref)
                self.without_crd[ref._replace(namespace=ref.namespace or self.namespace)] = each

    async def _apply(self, manifest: Manifest, resource: Resource) -> None:
        obj = copy.deepcopy(manifest.obj)
        ref = Ref.to(resource, name_of(obj), namespace_of(obj) or self.namespace)
        obj["metadata"] = {key: each for key, each in obj["metadata"].items() if key not in _SET_BY_SERVER}
        obj["metadata"]["namespace"] = ref.namespace
        # A malformed object is rejected whole, so it does not matter how far it was adapted.
        with suppress(LookupError, TypeError, AttributeError):
            _disconnect(obj)
            self._limit_pods(obj)
        errors = []
        for validation in ("Strict", "Ignore"):  # an unknown field is a finding, and the rest is still examined
            try:
                stored = await self._write(resource, obj, validation)
            except StatusError as error:
                errors.append(error)
                continue
            self.applied[ref] = manifest
            if is_a(stored, batch.CRON_JOB):
                await self._start_job(stored)
            break
        self.rejected += [Rejection(ref, manifest, each.message, _is_invalid(each)) for each in errors[:1]]

    async def _write(self, resource: Resource, obj: Object, validation: str) -> Object:
        """An existing object is replaced, so that removed fields go. If the server has set some, it is merged."""

        async def send(method: str, name: str | None, media: str = "json", query: str = "") -> Object:
            path = f"{resource.path(namespace_of(obj), name)}?fieldValidation={validation}{query}"
            code, headers, body = await self.client.raw(
                method, path, orjson.dumps(obj), {"content-type": f"application/{media}"}
            )
            if code >= 300:
                raise error_of(WireResponse(code, headers, body))
            self.warnings[Ref.to(resource, name_of(obj), namespace_of(obj))] = warnings_in(headers)
            return dict(orjson.loads(body))

        if not await self._exists(resource, obj):
            if self._has_many_completions(obj):
                await send("POST", None, query="&dryRun=All")  # it is validated as it was written
                self._limit_completions(obj)
            return await send("POST", None)
        if is_a(obj, batch.CRON_JOB) and self._has_many_completions(obj):  # those of a Job are immutable
            self._limit_completions(obj)
        with suppress(Invalid):
            return await send("PUT", name_of(obj))
        return await send("PATCH", name_of(obj), "apply-patch+yaml", "&fieldManager=why&force=true")

    async def _exists(self, resource: Resource, obj: Object) -> bool:
        """The Job or pod of an earlier hook is deleted, as Helm does."""
        name, namespace = name_of(obj), namespace_of(obj)
        with suppress(StatusError):
            found = await self.client.get(resource, name, namespace)
            if not (is_a(found, batch.JOB, core.POD) and "helm.sh/hook" in annotations_of(found)):
                return True
            path = f"{resource.path(namespace, name)}?gracePeriodSeconds=0&propagationPolicy=Background"
            await self.client.raw("DELETE", path)
        return False

    def _limit_pods(self, obj: Object) -> None:
        if has_pod_spec(obj) or is_a(obj, autoscaling.HORIZONTAL_POD_AUTOSCALER):
            spec = _spec_of_pods(obj)
            if spec.get("replicas") == 0 or spec.get("paused") or spec.get("suspend"):
                self.leave_out(Message("they start no pods"), Ref.of(obj))
            for name in ("replicas", "parallelism", "minReplicas"):
                if (spec.get(name) or 0) > self.replicas_max:
                    spec[name] = self.replicas_max
                    self._note_limit(obj)

    def _has_many_completions(self, obj: Object) -> bool:
        with suppress(LookupError, TypeError, AttributeError):  # the server rejects a malformed object
            return is_a(obj, batch.JOB, batch.CRON_JOB) and _spec_of_pods(obj)["completions"] > self.replicas_max
        return False

    def _limit_completions(self, obj: Object) -> None:
        """A Job starts a pod for each. The fields that count them would be invalid with fewer."""
        spec = _spec_of_pods(obj)
        spec["completions"] = self.replicas_max
        spec.pop("successPolicy", None)
        spec.pop("maxFailedIndexes", None)
        self._note_limit(obj)

    def _note_limit(self, obj: Object) -> None:
        reason = Message(t"only {self.replicas_max} of their pods were started")
        if Ref.of(obj) not in self.left_out.get(reason, ()):
            self.leave_out(reason, Ref.of(obj))

    async def _start_job(self, cron_job: Object) -> None:
        owner = {"apiVersion": cron_job["apiVersion"], "kind": cron_job["kind"], "name": name_of(cron_job)}
        owners = [owner | {"uid": uid_of(cron_job), "controller": True}]
        metadata = {"generateName": f"{name_of(cron_job)}-", "ownerReferences": owners}
        job = {"metadata": metadata, "spec": cron_job["spec"]["jobTemplate"]["spec"]}
        try:
            await self.client.create(batch.JOB, job, namespace_of(cron_job))
        except StatusError as error:
            ref = Ref.of(cron_job)
            self.rejected.append(Rejection(ref, self.applied[ref], error.message, _is_invalid(error)))


def _spec_of_pods(obj: Object) -> Object:
    """Return the spec that says how many pods the object starts."""
    spec: Object = obj["spec"]["jobTemplate"]["spec"] if is_a(obj, batch.CRON_JOB) else obj["spec"]
    return spec


def _is_invalid(error: StatusError) -> bool:
    return isinstance(error, BadRequest | Invalid) and "AdmissionPolicy" not in error.message


def _disconnect(obj: Object) -> None:
    """Without rules, a webhook is never called, but its Service is still examined."""
    if is_a(obj, *WEBHOOKS):
        for each in obj["webhooks"]:
            each["rules"] = []
    elif is_a(obj, apiextensions.CUSTOM_RESOURCE_DEFINITION):
        obj["spec"].pop("conversion", None)
