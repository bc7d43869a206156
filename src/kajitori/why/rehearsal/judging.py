"""Says what the observations in the simulated cluster rest on, and finds the lines of the findings."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

from kajitori.api.kinds import rbac
from kajitori.api.meta import Object, labels_of
from kajitori.kit.clock import Clock
from kajitori.kit.translations import Message
from kajitori.why.check import checks_for
from kajitori.why.checks.creation_rejected import find as creation_rejected
from kajitori.why.examination import explain_observation
from kajitori.why.explanation import Ref
from kajitori.why.facts.names import closest
from kajitori.why.facts.services import selector_of
from kajitori.why.findings import Cause, Explanation
from kajitori.why.kinds import has_pod_spec, is_a
from kajitori.why.masking import Mask
from kajitori.why.observations import Observation
from kajitori.why.rehearsal.applying import Applier, Rejection
from kajitori.why.rehearsal.custom_resources import derived_prefixes
from kajitori.why.rehearsal.stand_ins import WasRead, is_granted
from kajitori.why.repairs import template_of
from kajitori.why.subjects import Basis, Subject
from kajitori.why.view import View

_BINDINGS = (rbac.ROLE_BINDING, rbac.CLUSTER_ROLE_BINDING)
_NAMING = ("key", "file", "role", "name", "target", "port", "image", "limit")
"""The parameters that may have the mistaken value, after one that is named like the case."""


class StageView(View):
    """`objects` are those of the manifests. `was_read` is None for an empty cluster."""

    def __init__(self, objects: Sequence[Object], applier: Applier, was_read: WasRead | None, clock: Clock) -> None:
        super().__init__(applier.client, clock, kubectl=())
        self.is_offline, self.has_programs = True, False
        self._applier, self._was_read = applier, was_read
        self._manifests = applier.applied | applier.without_crd
        self._rejected = {each.ref: each.manifest.obj for each in applier.rejected if each.ref not in applier.applied}
        self._namespaces = {"", *(each.namespace for each in applier.applied)} - {"kube-system"}
        self._prefixes = derived_prefixes(objects)
        self._creates_pods = is_granted(objects, "pods", "create")
        self._labels_pods = is_granted(objects, "pods", "create", "patch", "update")
        bindings = [each.obj for each in applier.applied.values() if is_a(each.obj, *_BINDINGS)]
        self._bound = {one.get("name") for each in bindings for one in each.get("subjects") or ()}
        self._accounts = {each.name for each in applier.applied if each.kind == "ServiceAccount"}

    def basis_of(self, seen: Observation, subject: Subject) -> Basis:
        owner, root = subject.workload or subject.ref, seen.root or subject.ref
        return Basis(
            is_declared=owner in self._manifests,
            misses_rejected=(seen.missing or seen.root) in self._rejected or self._selects_rejected(seen, owner),
            is_real=self._was_read is not None or all(each in self._manifests for each in seen.rests_on),
            may_be_provided=self._may_be_provided(seen, owner),
            is_complete=self._was_read is not None and self._was_read(root[:2], root.namespace),
        )

    def note_unverified(self, owner: Ref, check: str, message: str) -> None:
        reason = Message(t"a controller or the real cluster may resolve what [{check}] found ({message})")
        self._applier.leave_out(reason, owner)

    def _selects_rejected(self, seen: Observation, service: Ref) -> bool:
        """Whether a Service has no pods because their workload was rejected."""
        if not seen.unmet or service.kind != "Service" or service not in self._manifests:
            return False
        for ref, workload in self._rejected.items():
            with suppress(LookupError, TypeError, AttributeError):  # it may have been rejected as malformed
                labels = labels_of(template_of(workload)) if has_pod_spec(workload) else {}
                if (
                    ref.namespace == service.namespace
                    and selector_of(self._manifests[service].obj).items() <= labels.items()
                ):
                    return True
        return False

    def _may_be_provided(self, seen: Observation, owner: Ref) -> bool:
        missing = seen.missing or seen.root or owner._replace(name="")
        is_of_operator = any(f"{name}-".startswith(self._prefixes) for name in (missing.name, *seen.unmet.values()))
        if is_of_operator or missing.namespace not in self._namespaces:
            return True
        if missing.kind == "ServiceAccount" and seen.missing:
            # Charts also bind accounts that their users create. One of their own must look like the one that was meant.
            return self._accounts <= self._bound and not closest(missing.name, self._accounts)
        return self._creates_pods if missing.kind == "Pod" else bool(seen.unmet) and self._labels_pods

    def locate(self, found: Explanation) -> Explanation:
        """Return a copy whose causes have their lines. That simulated pods have not settled is no result."""
        causes = [self._place(each, Ref.of(found.objects[-1])) for each in found.causes]
        has_gap = found.state == "unknown" and not found.root_causes()
        children, notes = list(map(self.locate, found.children)), found.notes if has_gap else []
        return replace(found, causes=causes, children=children, notes=notes, has_gap=has_gap, is_settled=True)

    def _place(self, cause: Cause, subject: Ref) -> Cause:
        root = cause.root or subject
        if root in self._manifests and cause.check in (each.id for each in checks_for(root.group, root.kind)):
            subject = root  # the check finds it there too, and it is one finding only if it has one location
        words = [cause.parameters.get(each, "") for each in (cause.case, *_NAMING)]
        words += [root.name] if root != subject else cause.parameters.keys() & {"selector"}
        return replace(cause, risk="", owner="", location=self._manifests[subject].locate(words))


def describe_warnings(applier: Applier) -> Iterator[str]:
    """The warnings of the API server, each with its object and its file."""
    for ref, manifest in applier.applied.items():
        for warning in applier.warnings.get(ref, ()):
            text = Mask().with_values_of(manifest.obj).hide(warning)
            yield Message(t"the API server warns about {ref} at {manifest.locate()}: {text.rstrip('.')}")


async def explain_rejection(rejection: Rejection, view: View) -> Explanation:
    ref, manifest, error, _ = rejection
    fields = re.findall(r'\b(\w+)(?:\[\w+\])?(?:: [A-Z]| of type)|field "[^"]*?\b(\w+)"', error)
    values = re.findall(r'(?:value:|found:| in) "([^"]+)"', error)
    location = manifest.locate([*values[:1], *map("".join, fields)])
    message = Mask().with_values_of(manifest.obj).hide(error)
    about = {"error": message, "advice": Message("correct the manifest")}
    cause = await explain_observation(
        Observation("other", about, root=ref, reason="Rejected", check=creation_rejected.id), view
    )
    return Explanation(*ref[1:], causes=[replace(cause, location=location)])
