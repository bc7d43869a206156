"""`kubectl create KIND` and `kubectl run`: objects that are generated from flags."""

import random
import re
from base64 import b64encode
from typing import Any

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, name_of, owner_reference
from kajitori.api.schema.conform import fill
from kajitori.api.values.go_text import quoted
from kajitori.api.values.images import parse_image
from kajitori.learn.shell.kubectl import streams
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.differences import definition
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.targets import select

_KEY_RULE = (
    "a valid config key must consist of alphanumeric characters, '-', '_' or '.' "
    "(e.g. 'key.name',  or 'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')"
)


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
    try:
        if k.dry_run != "client":
            target.obj = await k.write("POST", target.collection, target.obj)
    except StatusError as error:
        raise Error(f"{failed} {error}") if failed else error from None
    k.report(target, operation)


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
    return f"{name}-{''.join(random.choices('bcdfghjklmnpqrstvwxz2456789', k=5))}" if count else name


async def config_map(k: Kubectl) -> None:
    obj = {"metadata": {"name": only_name(k)}, "data": await _data(k, "ConfigMap")}
    await submit(k, "configmaps", obj, "failed to create configmap:")


async def secret(k: Kubectl) -> None:
    data = {key: b64encode(value.encode()).decode() for key, value in (await _data(k, "Secret")).items()}
    obj = {"metadata": {"name": only_name(k)}, "data": data, "type": k.flags.text("type")}
    await submit(k, "secrets", obj, "failed to create secret")


async def _data(k: Kubectl, kind: str) -> dict[str, str]:
    name, flags, pairs = only_name(k), k.flags, []
    if "from-env-file" in flags and ("from-file" in flags or "from-literal" in flags):
        raise Error("from-env-file cannot be combined with from-file or from-literal")
    for source in flags.listed("from-file"):
        key, _, path = source.rpartition("=")
        pairs.append((key or path.removeprefix("./"), await _file(k, path)))
    for literal in flags.every("from-literal"):
        if "=" not in literal[1:]:
            raise Error(f"invalid literal source {literal}, expected key=value")
        pairs.append(literal.partition("=")[::2])
    for path in flags.listed("from-env-file"):
        lines = (line.lstrip() for line in (await _file(k, path)).splitlines())
        pairs += (line.partition("=")[::2] for line in lines if line and not line.startswith("#"))
    data: dict[str, str] = {}
    for key, value in pairs:
        if not re.fullmatch(r"[-._a-zA-Z0-9]+", key):
            problem = "valid key name for a Secret" if kind == "Secret" else "a valid key name for a ConfigMap:"
            raise Error(f"{quoted(key)} is not {problem} {_KEY_RULE}")
        if key in data and kind == "Secret":
            raise Error(f"cannot add key {key}, another key by that name already exists")
        if key in data:
            raise Error(
                f'cannot add key "{key}", another key by that name already exists in Data for ConfigMap "{name}"'
            )
        data[key] = value
    return data


async def _file(k: Kubectl, path: str) -> str:
    try:
        return await k.call.read(path)
    except FileNotFoundError:
        raise Error(f"error reading {path}: no such file or directory") from None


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
    name, *arguments = (*flags.words, *flags.rest)
    container = {
        "name": name,
        "image": image,
        "imagePullPolicy": pull,
        "command" if flags.is_on("command") else "args": arguments,
        "env": [dict(zip(("name", "value"), each.split("=", 1), strict=True)) for each in flags.every("env")],
        "ports": [{"containerPort": port_number(flags.text("port"))}] if "port" in flags else None,
        **streams.stream_fields(k),
    }
    metadata = {"name": name, "labels": parse_labels(flags.text("labels") or f"run={name}")}
    spec = {"containers": [container], "dnsPolicy": "ClusterFirst", "restartPolicy": restart}
    await submit(k, "pods", {"metadata": metadata, "spec": spec})
    if streams.attaches(k):
        await streams.follow_run(k, name)
