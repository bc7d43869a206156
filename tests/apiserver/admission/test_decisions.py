"""The decision of each plugin on the requests in `decisions.yaml`, and on every request that differs in one thing.

`decisions/` has the outcome of each case, followed by the variations that have another one.
"""

import copy
import dataclasses
import random
import re
from collections import defaultdict
from pathlib import Path
from unittest.mock import patch

import orjson
import pytest
import yaml

from kajitori.api.difference import difference
from kajitori.api.errors import StatusError
from kajitori.api.expressions.evaluation import Evaluation
from kajitori.api.kinds.certificates import CLUSTER_TRUST_BUNDLE
from kajitori.api.patch.merge import apply as merge_patch
from kajitori.api.registry import Registry
from kajitori.apiserver.admission.default_plugins import default_plugins
from kajitori.apiserver.admission.evaluation_context import AdmissionDependencies
from kajitori.apiserver.admission.images import ImagePolicyWebhook
from kajitori.apiserver.admission.plugin_settings import (
    EventLimit,
    ImagePolicy,
    PluginSettings,
    PodSecuritySettings,
    Tolerations,
)
from kajitori.apiserver.admission.privileged import PrivilegedContainers
from kajitori.apiserver.admission.quotas import QuotaLedger
from kajitori.apiserver.admission.versions import Versions
from kajitori.apiserver.authz.union import PrivilegedGroup
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation, User
from kajitori.kit.clock import VirtualClock
from kajitori.kit.exposition import exposition
from tests.support.transcripts import (
    REMOVED,
    check_transcript,
    describe_fields,
    format_json,
    list_fields,
    replace_field,
)
from tools.harness.fakes.objects import FakeObjects

TABLE = yaml.safe_load(Path(__file__).with_name("decisions.yaml").read_text())
REGISTRY = Registry()
KINDS = {resource.kind: resource for resource in (CLUSTER_TRUST_BUNDLE, *reversed(list(REGISTRY)))}
USERS = {
    "jane": User("jane", ("system:authenticated",)),
    "node": User("system:node:n1", ("system:nodes",)),
    "root": User("root", ("system:masters",)),
}
VERSIONS = Versions(REGISTRY)
SETTINGS = PluginSettings(
    event_limits=(EventLimit("SourceAndObject", 1, 1), EventLimit("User", 1, 1)),
    node_selectors={"clusterDefaultNodeSelector": "disk=ssd", "team": "disk=ssd,zone=a"},
    tolerations=Tolerations(({"key": "a", "operator": "Exists"},), ({"key": "a", "operator": "Exists"},)),
    pod_security=PodSecuritySettings(usernames=frozenset(["root"]), runtime_classes=frozenset(["kata"])),
)
IMAGE_POLICY = ImagePolicy(kubeconfig=Path(), allowed_s=1, denied_s=1, default_allow=False)
_UID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Webhook:
    """Responds with the case's `response`."""

    def __init__(self, response):
        self._response = response
        self.calls = []

    async def call(self, client_config, body, timeout_s):
        review = orjson.loads(body)
        self.calls.append(f"sends to {client_config['url']} within {timeout_s}s {format_json(review)}")
        response = self._response and {"uid": review.pop("request")["uid"], **self._response}
        return orjson.dumps(review | {"response": response})

    async def post(self, document):
        self.calls.append(f"sends {format_json(document)}")
        return {"status": self._response}


class Authorizer(PrivilegedGroup):
    def __init__(self, calls):
        self._calls = calls

    def authorize(self, attributes):
        self._calls.append(f"asks for {attributes.user.name} {attributes.user.groups} {describe_question(attributes)}")
        return super().authorize(attributes)


def describe_question(attributes):
    return describe_fields(dataclasses.replace(attributes, user=None))


def build_object(target, fields):
    kind, name = target.split()
    metadata = {"name": name, "uid": name} | ({"namespace": "team"} if KINDS[kind].namespaced else {})
    identity = {"apiVersion": KINDS[kind].api_version, "kind": kind, "metadata": metadata}
    return copy.deepcopy(merge_patch(merge_patch(TABLE["defaults"].get(kind, {}), identity), fields))


def build_request(case):
    target = f"{case.get('kind', 'Pod')} {case.get('name', 'x')}"
    resource, name = KINDS[target.split()[0]], target.split()[1]
    operation = Operation(case.get("operation", "UPDATE" if "old" in case else "CREATE"))
    new = build_object(target, case.get("object", {}))
    old = build_object(target, merge_patch(case.get("object", {}), case.get("old", {})))
    return AdmissionRequest(
        USERS[case.get("user", "jane")],
        operation,
        resource,
        "team" if resource.namespaced else "",
        name,
        None if operation is Operation.DELETE else new,
        None if operation is Operation.CREATE else old,
        case.get("subresource", ""),
        case.get("dry_run", False),
    )


def limit_cost(budget):
    def build(inputs, own, usual):
        return Evaluation(inputs, own, usual if budget is None else budget)

    return patch("kajitori.apiserver.admission.evaluator.Evaluation", build)


async def decide(plugin_name, case):
    clock, objects = VirtualClock(), FakeObjects()
    namespace = {} if case.get("without_namespace") else {"Namespace team": {}}
    for target, fields in {**namespace, "ServiceAccount default": {}, **case.get("stored", {})}.items():
        objects.put(KINDS[target.split()[0]], build_object(target, fields))
    webhook = Webhook(case.get("response"))
    around = AdmissionDependencies(objects, Authorizer(webhook.calls), REGISTRY, VERSIONS, clock)
    ledger = QuotaLedger(objects, REGISTRY, clock)
    chain = default_plugins(around, ledger, webhook, random.Random(0), SETTINGS if case.get("configured") else None)
    plugins = (*chain._offered, ImagePolicyWebhook(IMAGE_POLICY, webhook, clock), PrivilegedContainers())
    plugin = next(each for each in plugins if type(each).__name__ == plugin_name)
    request = build_request(case)
    before, outcome = copy.deepcopy(request.object), []
    request.warnings.append("of an earlier plugin")
    request.annotations["earlier"] = "kept"
    try:
        with limit_cost(case.get("budget")):
            for step in case.get("steps", ("mutate", "validate")):
                await getattr(plugin, step)(request)
    except StatusError as error:
        outcome.append(f"{error.status_code} {error.status_reason}: {error.message!r}")
        outcome += [f"cause {format_json(cause)}" for cause in (error.details or {}).get("causes", ())]
    else:
        changes = difference(before or {}, request.object or {})
        outcome += [f"sets {each['path']}={format_json(each.get('new'))}" for each in changes]
        if request.operation is Operation.CREATE and (kinds := plugin.rests_on(request)) is not None:
            outcome.append(f"holds for copies until a change of {[each.kind for each in kinds]}")
    if objects.writes:
        outcome += [f"stores {format_json(each['metadata'])}" for each in objects.cached_list(KINDS["Namespace"])]
    outcome += webhook.calls if case.get("calls") else ()
    assert (request.warnings.pop(0), request.annotations.pop("earlier")) == ("of an earlier plugin", "kept")
    outcome += [f"warns {text}" for text in request.warnings]
    outcome += [f"audits {key}={value}" for key, value in request.annotations.items()]
    if case.get("metrics"):
        series = exposition(around.metrics.families, False).decode().splitlines()
        series = [line for line in series if not line.endswith(" 0")]
        outcome += [f"counts {line}" for line in series if "_total{" in line or "_count{" in line]
    return _UID.sub("<uid>", "\n    ".join(outcome)) or "admitted"


def list_variations(case):
    """A case lists only fields that a valid object may lack. Each of them is removed once."""
    for operation in ("CREATE", "UPDATE", "DELETE"):
        yield operation, case | {"operation": operation, "subresource": ""}
    yield "status", case | {"operation": "UPDATE", "subresource": "status"}
    yield "dry run", case | {"dry_run": True}
    yield from ((f"as {user}", case | {"user": user}) for user in USERS)
    yield "only validation", case | {"steps": ("validate",)}
    for path, value in list_fields(case):
        is_leaf = not isinstance(value, dict) or not value
        if is_leaf and path[0] in ("object", "old", "stored", "response") and all(isinstance(key, str) for key in path):
            yield replace_field(case, path, REMOVED)
    for change in case.get("vary", ()):
        yield format_json(change), merge_patch(case, change)


@pytest.mark.parametrize("plugin", TABLE["plugins"])
async def test_plugin_decides_as_recorded(plugin):
    lines = []
    for title, case in TABLE["plugins"][plugin].items():
        usual = await decide(plugin, case)
        others = defaultdict(list)
        for change, varied in list_variations(case):
            others[await decide(plugin, varied)].append(change)
        lines.append(f"# {title}\n    {usual}")
        lines.extend(f"{'; '.join(changes)}\n    {each}" for each, changes in others.items() if each != usual)
    check_transcript(Path(__file__).with_name("decisions") / f"{plugin}.txt", lines)
