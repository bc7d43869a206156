"""`kubectl create KIND` and `kubectl run`: objects that are generated from flags."""

import json
import random
import re
from typing import Any

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, name_of, owner_reference
from kajitori.api.patch import json_patch
from kajitori.api.schema.conform import fill
from kajitori.api.values.go_text import quoted
from kajitori.api.values.images import parse_image
from kajitori.api.well_known import NAME_ALPHABET, SECRET_DOCKER_CONFIG_JSON, SECRET_TLS
from kajitori.learn.shell.kubectl import streams
from kajitori.learn.shell.kubectl.apply import with_last_applied
from kajitori.learn.shell.kubectl.command import MERGE, STRATEGIC, Kubectl, Target
from kajitori.learn.shell.kubectl.data import collect_data, encode_data, read_pairs
from kajitori.learn.shell.kubectl.differences import definition, patched
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.sources import read_file
from kajitori.learn.shell.kubectl.targets import select


async def submit(k: Kubectl, word: str, obj: Object, failed: str = "", operation: str = "created") -> None:
    """Creates an object of a kind. `failed` begins the error, where kubectl does not show the server's as it is."""
    kind = await k.kind(word)
    target = Target(
        kind, name_of(obj), k.namespace * kind.namespaced, {"apiVersion": kind.api_version, "kind": kind.kind}
    )
    target.obj |= _given(obj)
    if "namespace" in k.flags and kind.namespaced:
        target.obj["metadata"]["namespace"] = k.namespace
    fill(definition(kind), target.obj)
    if kind.kind == "HorizontalPodAutoscaler":
        target.obj["status"]["currentMetrics"] = None
    if kind.kind == "ClusterRole":
        target.obj.setdefault("rules", None)
    if kind.kind == "Pod" and k.flags.text("overrides"):
        target.obj = _override(k, target)
        fill(definition(kind), target.obj)
    if k.flags.is_on("save-config"):
        target.obj = with_last_applied(target.obj)
    try:
        if k.dry_run != "client":
            target.obj = await k.write("POST", target.collection, target.obj)
    except StatusError as error:
        raise Error(f"{failed} {error}") if failed else error from None
    k.report(target, operation)


def _override(k: Kubectl, target: Target) -> Object:
    form = k.flags.text("override-type", "merge")
    if form not in ("json", "merge", "strategic"):
        raise Error(f"invalid override type: {form}")
    try:
        patch = json.loads(k.flags.text("overrides"))
    except ValueError:
        patch = None
    if not isinstance(patch, list if form == "json" else dict):
        raise Error("Invalid JSON Patch")
    if form == "json":
        return json_patch.apply(target.obj, patch)
    return patched(target.kind, target.obj, patch, MERGE if form == "merge" else STRATEGIC)


def _given(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _given(each) for key, each in value.items() if each is not None}
    return [_given(each) for each in value] if isinstance(value, list) else value


def only_name(k: Kubectl) -> str:
    if len(k.flags.words) != 1:
        raise k.usage(f"exactly one NAME is required, got {len(k.flags.words)}")
    return k.flags.words[0]


def required(k: Kubectl, *flags: str) -> None:
    if missing := [quoted(each) for each in flags if each not in k.flags]:
        raise Error(f"required flag(s) {', '.join(missing)} not set")


def parse_labels(text: str) -> dict[str, str]:
    pairs = [part.split("=") for part in text.split(",")]
    for pair in pairs:
        if len(pair) != 2:
            raise Error(f"unexpected label spec: {'='.join(pair)}")
        if not pair[0]:
            raise Error("unexpected empty label key")
    return {pair[0]: pair[1] for pair in pairs}


def port_number(text: str) -> int:
    if not re.fullmatch(r"[-+]?[0-9]{1,9}", text):
        raise Error(f"strconv.Atoi: parsing {quoted(text)}: invalid syntax")
    return int(text)


async def namespace(k: Kubectl) -> None:
    await submit(k, "namespaces", {"metadata": {"name": only_name(k)}})


async def service_account(k: Kubectl) -> None:
    await submit(k, "serviceaccounts", {"metadata": {"name": only_name(k)}}, "failed to create serviceaccount:")


async def deployment(k: Kubectl) -> None:
    required(k, "image")
    flags, name, images = k.flags, only_name(k), k.flags.listed("image")
    if len(images) > 1 and flags.rest:
        raise Error("cannot specify multiple --image options and command")
    containers: list[Object] = [
        {"name": _container_name(each), "image": each, "command": flags.rest} for each in images
    ]
    if containers and flags.number("port") > 0:
        containers[0]["ports"] = [{"containerPort": flags.number("port")}]
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": containers}}
    spec = {"replicas": flags.number("replicas", 1), "selector": {"matchLabels": labels}, "template": template}
    obj = {"metadata": {"name": name, "labels": labels}, "spec": spec}
    await submit(k, "deployments.apps", obj, "failed to create deployment:")


def _container_name(image: str) -> str:
    name, count = re.subn("[_.]", "-", re.split("[:@]", image.rpartition("/")[2])[0])
    return f"{name}-{''.join(random.choices(NAME_ALPHABET, k=5))}" if count else name


async def config_map(k: Kubectl) -> None:
    obj = {"metadata": {"name": only_name(k)}, "data": await _data(k, "ConfigMap")}
    await submit(k, "configmaps", obj, "failed to create configmap:")


async def secret(k: Kubectl) -> None:
    await _submit_secret(k, k.flags.text("type"), await _data(k, "Secret"))


async def tls_secret(k: Kubectl) -> None:
    if "cert" not in k.flags or "key" not in k.flags:
        raise Error("key and cert must be specified")
    data = {}
    for key, flag, what in (("tls.crt", "cert", "certificate"), ("tls.key", "key", "key")):
        data[key] = await read_file(
            k.call, k.flags.text(flag), "Cannot read file {0}, open {0}: no such file or directory"
        )
        if not re.search(f"-----BEGIN [A-Z ]*{what.upper()}-----", data[key]):
            raise Error(f"tls: failed to find any PEM data in {what} input")
    await _submit_secret(k, SECRET_TLS, data)


async def registry_secret(k: Kubectl) -> None:
    login = {key: text for key in ("username", "password", "email") if (text := k.flags.text(f"docker-{key}"))}
    if not login.keys() >= {"username", "password"}:
        raise Error(
            "either --from-file or the combination of --docker-username, --docker-password "
            "and --docker-server is required"
        )
    login |= encode_data({"auth": f"{login['username']}:{login['password']}"})
    config = {"auths": {k.flags.text("docker-server", "https://index.docker.io/v1/"): login}}
    await _submit_secret(k, SECRET_DOCKER_CONFIG_JSON, {".dockerconfigjson": json.dumps(config, separators=(",", ":"))})


async def _submit_secret(k: Kubectl, secret_type: str, data: dict[str, str]) -> None:
    obj = {"metadata": {"name": only_name(k)}, "data": encode_data(data), "type": secret_type}
    await submit(k, "secrets", obj, "failed to create secret")


async def _data(k: Kubectl, kind: str) -> dict[str, str]:
    flags = k.flags
    if "from-env-file" in flags and ("from-file" in flags or "from-literal" in flags):
        raise Error("from-env-file cannot be combined with from-file or from-literal")
    pairs = await read_pairs(
        k.call, flags.listed("from-file"), flags.every("from-literal"), flags.listed("from-env-file")
    )
    return collect_data(pairs, kind, only_name(k))


def _job_spec(k: Kubectl, restart: str) -> Object:
    container = {"name": only_name(k), "image": k.flags.text("image"), "command": k.flags.rest}
    return {"template": {"spec": {"containers": [container], "restartPolicy": restart}}}


async def job(k: Kubectl) -> None:
    flags, obj = k.flags, {"metadata": {"name": only_name(k)}, "spec": _job_spec(k, "Never")}
    if ("image" in flags) == ("from" in flags):
        raise Error("either --image or --from must be specified")
    if "from" in flags and flags.rest:
        raise Error("cannot specify --from and command")
    for source in await select(k, [flags.text("from")]) if "from" in flags else ():
        if source.kind.qualified_name != "cronjobs.batch":
            raise Error(f"unknown object type *v1.{source.kind.kind}")
        template = source.obj["spec"]["jobTemplate"]
        own, owner = template.get("metadata") or {}, owner_reference(source.obj)
        owner.pop("blockOwnerDeletion", None)
        annotations = {"cronjob.kubernetes.io/instantiate": "manual", **own.get("annotations", {})}
        obj["metadata"] |= {"annotations": annotations, "labels": own.get("labels"), "ownerReferences": [owner]}
        obj["spec"] = template["spec"]
    if not k.errors:
        await submit(k, "jobs.batch", obj, "failed to create job:")


async def cron_job(k: Kubectl) -> None:
    required(k, "image", "schedule")
    template = {"metadata": {"name": only_name(k)}, "spec": _job_spec(k, k.flags.text("restart") or "OnFailure")}
    obj = {"metadata": {"name": only_name(k)}, "spec": {"schedule": k.flags.text("schedule"), "jobTemplate": template}}
    await submit(k, "cronjobs.batch", obj, "failed to create cronjob:")


async def run(k: Kubectl) -> None:
    required(k, "image")
    flags, image = k.flags, k.flags.text("image")
    if not flags.words:
        raise Error("NAME is required for run")
    if parse_image(image) is None:
        raise Error(f"invalid image name {quoted(image)}: invalid reference format")
    if (restart := flags.text("restart") or "Always") not in ("Always", "OnFailure", "Never"):
        raise Error(f"invalid restart policy: {restart}, valid values are: Always, OnFailure, Never")
    if (pull := flags.text("image-pull-policy")) not in ("", "Always", "IfNotPresent", "Never"):
        raise Error(f"invalid image pull policy: {pull}, valid values are: Always, IfNotPresent, Never")
    for each in flags.every("env"):
        if "=" not in each[1:]:
            raise Error(f"invalid env: {each}")
    if flags.is_on("expose") and "port" not in flags:
        raise Error("--port must be set when exposing a service")
    name, *arguments = (*flags.words, *flags.rest)
    container = {
        "name": name,
        "image": image,
        "imagePullPolicy": pull,
        "command" if flags.is_on("command") else "args": arguments,
        "env": [dict(zip(("name", "value"), each.split("=", 1), strict=True)) for each in flags.every("env")],
        "ports": [{"containerPort": port_number(flags.text("port"))}] if "port" in flags else None,
        "securityContext": {"privileged": True} if flags.is_on("privileged") else None,
        **streams.stream_fields(k),
    }
    metadata = {"name": name, "labels": parse_labels(flags.text("labels") or f"run={name}")}
    spec = {"containers": [container], "dnsPolicy": "ClusterFirst", "restartPolicy": restart}
    annotations = dict(each.partition("=")[::2] for each in flags.every("annotations"))
    await submit(k, "pods", {"metadata": metadata | {"annotations": annotations}, "spec": spec})
    if flags.is_on("expose"):
        port = port_number(flags.text("port"))
        service = {"selector": metadata["labels"], "ports": [{"port": port, "protocol": "TCP", "targetPort": port}]}
        await submit(k, "services", {"metadata": metadata if "labels" in flags else {"name": name}, "spec": service})
    if streams.attaches(k):
        await streams.follow_run(k, name)
