"""The whole response to each verb, and to every request that differs in one option, header or field.

`responses/` has the usual response of each verb, followed by the variations that get another one.
"""

import re
from base64 import urlsafe_b64encode
from collections import defaultdict
from pathlib import Path

import orjson
import pytest

from kajitori.api.difference import difference
from kajitori.api.patch.merge import apply as merge_patch
from tests.support.apiserver.secured_server import secured_cluster
from tests.support.transcripts import check_transcript, format_json

VERSION = {
    "name": "v1",
    "served": True,
    "storage": True,
    "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
    "subresources": {
        "scale": {
            "specReplicasPath": ".spec.replicas",
            "statusReplicasPath": ".status.replicas",
            "labelSelectorPath": ".status.selector",
        }
    },
}
CRD = {
    "group": "a.test",
    "scope": "Namespaced",
    "names": {"plural": "widgets", "kind": "Widget"},
    "versions": [VERSION],
}
KINDS = {
    "built-in": ("/api/v1/namespaces/team/replicationcontrollers", "v1", "ReplicationController"),
    "custom": ("/apis/a.test/v1/namespaces/team/widgets", "a.test/v1", "Widget"),
}
TEMPLATE = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
OWNER = {"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "u", "controller": True}
META = "application/json;g=meta.k8s.io;v=v1;as="
ACCEPTS = (f"{META}Table", f"{META}PartialObjectMetadata", f"{META}PartialObjectMetadataList", "text/html")
LIST_QUERIES = (
    "limit=1 limit=x continue=x continue=e30 resourceVersion=x resourceVersion=0 resourceVersionMatch=Exact "
    "resourceVersion=0&resourceVersionMatch=Exact resourceVersion=0&resourceVersionMatch=Other "
    "resourceVersion=0&resourceVersionMatch=NotOlderThan&continue=x sendInitialEvents=true timeoutSeconds=x "
    "labelSelector=a=c labelSelector=(( fieldSelector=metadata.name=y fieldSelector=a=b fieldSelector=a "
    "resourceVersion=1&continue=eyJ2IjoibWV0YS5rOHMuaW8vdjEiLCJydiI6MSwic3RhcnQiOiJ4In0 "
    "limit=-1 limit=9223372036854775808 resourceVersion=0&limit=1 includeObject=x"
)
TOKENS = (
    b"null",
    b"[]",
    b'{"v":null,"other":1}',
    b'{"RV":1.5}',
    b'{"v":"meta.k8s.io/v1"}',
    b'{"v":"meta.k8s.io/v1","rv":1}',
)
TOKEN_QUERIES = " ".join(f"continue={urlsafe_b64encode(each).decode().rstrip('=')}" for each in TOKENS)
WATCH_QUERIES = (
    "watch=true&resourceVersionMatch=Exact&continue=x watch=true&sendInitialEvents=true watch=true&resourceVersion=x"
)
WRITE_QUERIES = (
    f"dryRun=All dryRun=x fieldManager=m fieldManager=%01 fieldManager={'m' * 129} fieldValidation=x force=true"
)
DELETE_QUERIES = (
    "dryRun=All dryRun=x orphanDependents=true orphanDependents=false propagationPolicy=Foreground propagationPolicy=x "
    "orphanDependents=true&propagationPolicy=Orphan gracePeriodSeconds=x gracePeriodSeconds=5"
)
FIELDS = (
    {"kind": "Other"},
    {"kind": 1},
    {"kind": None},
    {"kind": ""},
    {"apiVersion": ""},
    {"apiVersion": "other/v1"},
    {"apiVersion": None},
    {"unknown": 1},
    {"spec": {"replicas": -1}},
    {"spec": {"replicas": "x"}},
    {"status": {"replicas": 3}},
    {"spec": {"replicas": 0}},
    {"metadata": {"uid": "other", "resourceVersion": "1"}},
    *(
        {"metadata": each}
        for each in (
            {"name": "y"},
            {"name": "X/"},
            {"name": None},
            {"generateName": "X/"},
            {"namespace": "other"},
            {"uid": "other"},
            {"resourceVersion": "1"},
            {"resourceVersion": "x"},
            {"generation": -1},
            {"creationTimestamp": "2020-01-01T00:00:00Z"},
            {"deletionTimestamp": "2020-01-01T00:00:00Z"},
            {"deletionGracePeriodSeconds": 1},
            {"labels": {"-": "-"}},
            {"annotations": {"-": "-"}},
            {"finalizers": ["orphan", "foregroundDeletion"]},
            {"finalizers": ["unqualified"]},
            {"ownerReferences": [OWNER, OWNER]},
            {"ownerReferences": [OWNER, OWNER | {"uid": "v"}, {}]},
            {"managedFields": []},
            {"managedFields": [{}]},
            {"managedFields": [{"operation": "Update", "manager": "m", "fieldsType": "x", "subresource": "s" * 257}]},
        )
    ),
)
DELETE_OPTIONS = (
    {"preconditions": {"uid": "other"}},
    {"preconditions": {"resourceVersion": "1"}},
    {"orphanDependents": True},
    {"propagationPolicy": "Orphan", "dryRun": ["All"]},
    {"gracePeriodSeconds": "x"},
    {"ignoreStoreReadErrorWithClusterBreakingPotential": True, "gracePeriodSeconds": 1, "dryRun": ["All"]},
)
MERGE, APPLY = "application/merge-patch+json", "application/apply-patch+yaml"
VERBS = {
    "get": ("GET", "/x", "resourceVersion=x resourceVersion=0 export=true", None),
    "list": ("GET", "", f"{LIST_QUERIES} {TOKEN_QUERIES} {WATCH_QUERIES}", None),
    "create": ("POST", "", WRITE_QUERIES, "application/json"),
    "update": ("PUT", "/x", WRITE_QUERIES, "application/json"),
    "patch": ("PATCH", "/x", WRITE_QUERIES, MERGE),
    "apply": ("PATCH", "/x?fieldManager=other&force=true", "dryRun=All", APPLY),
    "update the scale": ("PUT", "/x/scale", "dryRun=All", "application/json"),
    "patch the scale": ("PATCH", "/x/scale", "dryRun=All", MERGE),
    "update the status": ("PUT", "/x/status", "dryRun=All", "application/json"),
    "patch the status": ("PATCH", "/x/status", "dryRun=All", MERGE),
    "get the scale": ("GET", "/x/scale", "", None),
    "apply the scale": ("PATCH", "/x/scale?fieldManager=other&force=true", "dryRun=All", APPLY),
    "apply a new one": ("PATCH", "/x?fieldManager=other", "dryRun=All", APPLY),
    "delete": ("DELETE", "/x", DELETE_QUERIES, "application/json"),
    "delete all": ("DELETE", "", f"{DELETE_QUERIES} {LIST_QUERIES}", "application/json"),
}
_CHANCE = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?<=\"resourceVersion\":\")\d+|(?<=\()\d\d+(?=\))")
_QUOTED = re.compile(
    r'(?<=object meta: )\d+$|(?<=object meta \()\d+|(?<=Invalid value: )"{.*}"'
    r"|(?<=is missing in ).*|(?<=must consist of ).*"
)
"""Revisions, whole documents and long explanations in a message."""


def list_requests(verb, obj):
    """The title, the query, the body and the headers. The first one is the usual request."""
    method, path, queries, media = VERBS[verb]
    body = merge_patch(obj, {"spec": {"replicas": 2}}) if media else None
    if "scale" in path and media:
        body = {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": "x"}, "spec": {"replicas": 2}}
    elif method == "DELETE":
        body = None
    yield "usual", "", body, {}
    yield from ((query[:80], query, body, {}) for query in queries.split())
    yield from ((accept, "", body, {"accept": accept}) for accept in ACCEPTS)
    if media:
        for other in ("text/html", "application/strategic-merge-patch+json", "application/json-patch+json"):
            yield f"sent as {other}", "", body or {}, {"content-type": other}
        yield from ((text.decode(), "", text, {}) for text in (b"[]", b"{", b"null"))
        for change in DELETE_OPTIONS if method == "DELETE" else FIELDS:
            yield format_json(change)[:120], "", merge_patch(body or {}, change), {}
    if body:
        yield "strictly", "fieldValidation=Strict", body | {"metadata": body["metadata"] | {"unknown": 1}}, {}


def describe(outcome, usual):
    status, warnings, body, stored = outcome
    if status >= 400:
        details = body.get("details") or {}
        causes = [f"cause {each.get('reason')} at {each.get('field')}" for each in details.pop("causes", ())]
        head = f"{status} {body.get('reason')} {format_json(details)}: {_QUOTED.sub('*', body['message'])!r}"
        return "\n    ".join([head, *causes, *warnings, *(["yet it is stored"] if stored != usual[4] else [])])
    changes = list_changes(usual[2], body) if body.get("kind") == usual[2].get("kind") else [format_body(body)]
    same = body == stored or stored == usual[3]
    return "\n    ".join(
        [str(status), *warnings, *changes, *(() if same else list_changes(usual[3], stored, "stores "))]
    )


def format_body(body):
    return re.sub(r'"description":"(?:[^"\\]|\\.)*",|"fieldsV1":{.*?},(?="manager")', "", format_json(body))


def list_changes(old, new, prefix=""):
    if not new:
        return [f"{prefix}nothing"]
    return [f"{prefix}{each['path']}={format_body(each.get('new'))}" for each in difference(old, new)]


@pytest.mark.sweep
@pytest.mark.parametrize("kind", KINDS)
async def test_responses_are_as_recorded(kind, tmp_path):
    collection, api_version, name = KINDS[kind]
    spec = {"replicas": 1} | ({"template": TEMPLATE} if kind == "built-in" else {})
    obj = {"apiVersion": api_version, "kind": name, "metadata": {"name": "x"}, "spec": spec}
    obj["status"] = {"replicas": 1} | ({"selector": "a=b"} if kind == "custom" else {})

    async def read_stored():
        response = await cluster.ask("root", "GET", f"{collection}/x")
        return decode(response.body) if response.status == 200 else {}

    def decode(body):
        return orjson.loads(_CHANCE.sub("*", body.decode()))

    async def send(verb, query, body, headers):
        method, path, _, media = VERBS[verb]
        for each in ("x", "y"):
            await cluster.ask("root", "PATCH", f"{collection}/{each}", {"metadata": {"finalizers": None}}, patch=True)
        await cluster.ask("root", "DELETE", f"{collection}?propagationPolicy=Background")
        created = await cluster.make(collection, obj) if verb not in ("create", "apply a new one") else None
        if method == "PUT" and isinstance(body, dict):
            body = merge_patch({"metadata": {"resourceVersion": created["metadata"]["resourceVersion"]}}, body)
        content = body if isinstance(body, bytes) else orjson.dumps(body) if body is not None else b""
        target = f"{collection}{path}{'&' if '?' in path else '?'}{query}"
        request = cluster.request("root", method, target, content, media or "")
        request.headers.update(headers)
        before = await read_stored()
        response = await cluster.server._pipeline(request)
        warnings = [f"warning {value}" for key, value in response.headers if key.lower() == "warning"]
        return response.status, warnings, decode(response.body), await read_stored(), before

    async with secured_cluster(tmp_path) as cluster:
        crd = {"metadata": {"name": "widgets.a.test"}, "spec": CRD}
        await cluster.make("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd)
        await cluster.clock.advance(10)
        lines = []
        for verb in VERBS:
            outcomes = {title: await send(verb, *rest) for title, *rest in list_requests(verb, obj)}
            usual, groups = outcomes["usual"], defaultdict(list)
            for title, outcome in outcomes.items():
                groups[describe(outcome[:4], usual)].append(title)
            lines.append(f"# {verb}\n    {format_body(usual[2])}")
            lines += [f"{'; '.join(titles)}\n    {text}" for text, titles in groups.items()]
    check_transcript(Path(__file__).with_name("responses") / f"{kind}.txt", lines)
