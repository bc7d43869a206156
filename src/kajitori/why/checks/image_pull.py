"""A container's image cannot be pulled. The check reads the runtime's error, the pull Secrets and the node's images."""

import base64
import re
from contextlib import suppress
from fnmatch import fnmatchcase

import orjson

from kajitori.api.kinds import core
from kajitori.api.meta import Object, annotations_of, name_of, namespace_of, status_of
from kajitori.api.objects.machines import IMAGE_ALWAYS_PULLED, IMAGE_NOT_BUILT, IMAGE_NOT_LOADED, NOTICE_SUBJECT
from kajitori.api.objects.pods import node_name
from kajitori.api.values.images import full_repository, parse_image
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.errors import classify
from kajitori.why.facts.names import closest, listed, namespaces_with
from kajitori.why.facts.status import quoted
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import Command, edit_pods
from kajitori.why.view import Unreadable, View

_REASONS = ("ErrImagePull", "ImagePullBackOff", "RegistryUnavailable", "ErrImageNeverPull", "InvalidImageName")
_ERRORS = {
    "rate_limit": "toomanyrequests|429 Too Many",
    "platform": "no match for platform|no matching manifest",
    "certificate": "x509:",
    "plain_http": "HTTP response to HTTPS",
    "disk": "no space left",
    "owner": r"(?i)lchown.*invalid argument",
    "unauthorized": "(?i)unauthorized|access denied|authoriz|403 Forbidden|no basic auth",
    "not_found": "not found|manifest unknown",
    "unreachable": "dial tcp|no such host|timeout|connection refused|unreachable",
    "stalled": "context canceled|unexpected EOF",
}
_NOTICES = {
    "NotSimulated": "playground",
    IMAGE_NOT_BUILT: "unbuilt",
    IMAGE_NOT_LOADED: "unloaded",
    IMAGE_ALWAYS_PULLED: "always",
}
"""The cases by the reasons of the playground's events."""


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for container in containers(pod):
        if (reason := container.waiting.get("reason", "")) in _REASONS:
            events = await view.warnings(pod)
            # The status of a backoff only says that there is one; the event has the error.
            pull = container.event(events, "Failed", "Failed to pull")
            secrets = container.event(events, "FailedToRetrieveImagePullSecret")
            error = quoted(pull) if pull else Evidence(Message("status"), container.waiting.get("message") or "")
            case, details, commands = await _cause(container, reason, error.text, view)
            if notice := _find_notice(container, events):
                case, error, commands = _NOTICES[notice["reason"]], quoted(notice), []
            about = {"container": container.name, "image": container.spec.get("image", ""), **details}
            yield Observation(case, about, [error, quoted(secrets)], commands, reason=reason, signature=about["image"])


def _find_notice(container: Container, events: list[Object]) -> Object | None:
    """Return the playground's latest event about the container's image."""
    wanted = _identify(container.spec.get("image", ""))
    notices = (each for each in events if each.get("reason") in _NOTICES)
    return next((each for each in notices if _identify(annotations_of(each).get(NOTICE_SUBJECT, "")) == wanted), None)


def _identify(name: str) -> tuple[str, str]:
    """Return what all spellings of an image have in common."""
    image = parse_image(name)
    return (full_repository(image.repository), image.tag or "latest") if image else (name, "")


async def _cause(container: Container, reason: str, error: str, view: View) -> tuple[str, Object, list[Command]]:
    image, pod = container.spec.get("image", ""), container.pod
    if re.search(r"[$<{]", image):
        return "placeholder", {}, []
    if reason == "InvalidImageName" or (wanted := parse_image(image)) is None:
        repository, colon, tag = image.strip().removeprefix("https://").removeprefix("http://").rpartition(":")
        meant = f"{repository.lower()}{colon}{tag}" if colon else tag.lower()
        return "invalid", {}, await container.edit(view, lambda e: e.update(image=meant)) if parse_image(meant) else []
    present = {name: each for name in await _images(pod, view) if (each := parse_image(name)) and each.tag}
    repository, tag = full_repository(wanted.repository), wanted.tag or "latest"
    is_present = any((full_repository(each.repository), each.tag) == (repository, tag) for each in present.values())
    if is_present and container.spec.get("imagePullPolicy") == "Always":
        return "policy", {}, await container.edit(view, lambda each: each.update(imagePullPolicy="IfNotPresent"))
    case = "never" if reason == "ErrImageNeverPull" else classify(error, _ERRORS)
    for name in (each.get("name", "") for each in pod["spec"].get("imagePullSecrets") or ()):
        with suppress(Unreadable):
            secret = await view.get(core.SECRET, name, namespace_of(pod))
            if secret is None and case in ("unauthorized", "rate_limit", "other"):
                return (
                    "secret",
                    {"secret": name, "others": listed(await namespaces_with(view, core.SECRET, name))},
                    [],
                )
            if secret and "docker" not in secret.get("type", "") and case in ("unauthorized", "other"):
                return "secret_type", {"secret": name, "type": secret.get("type")}, []
    registry = repository.partition("/")[0]
    if case == "unauthorized" and (found := await _credentials(pod, registry, view)):
        return found
    if "connection refused" in error and await _is_announced(registry, view):
        return "local_registry", {"registry": registry}, []
    if case == "plain_http" and await _is_announced(registry, view):
        # The node has tried plain HTTP too, but containerd reports only the first error.
        case = "not_found"
    base = repository.rpartition("/")[2]
    base = (
        closest(base, bases) or base
        if base not in (bases := {e.repository.rpartition("/")[2] for e in present.values()})
        else base
    )
    others = {name: each.tag for name, each in present.items() if each.repository.rpartition("/")[2] == base}
    tag = tag if tag in others.values() else closest(tag, filter(None, others.values()))
    same_tag = sorted(name for name in others if others[name] == tag)
    if is_present or not others or not (same_tag or case in ("never", "not_found", "other")):
        return case, {}, []
    implied = "" if "/" in image else "docker.io/library/"
    meant = same_tag[0].removeprefix(implied) if same_tag else ""
    commands = await container.edit(view, lambda each: each.update(image=meant)) if len(same_tag) == 1 else []
    return "similar", {"similar": listed(same_tag or sorted(others))}, commands


async def _is_announced(registry: str, view: View) -> bool:
    """Whether the cluster names this as its local registry (KEP-1755)."""
    with suppress(Unreadable):
        hosting = await view.get(core.CONFIG_MAP, "local-registry-hosting", "kube-public") or {}
        text = (hosting.get("data") or {}).get("localRegistryHosting.v1", "")
        return registry in re.findall(r"^host\w*: *[\"']?([^\s\"']+)", text, re.MULTILINE)
    return False


async def _credentials(pod: Object, registry: str, view: View) -> tuple[str, Object, list[Command]] | None:
    used = [each.get("name") for each in pod["spec"].get("imagePullSecrets") or ()]
    secrets = await view.some(core.SECRET, namespace_of(pod), fields="type=kubernetes.io/dockerconfigjson")
    registries = {name_of(each): _registries(each) for each in secrets}
    fitting = [name for name, hosts in registries.items() if any(fnmatchcase(registry, e) for e in hosts)]
    if name := next((each for each in fitting if each in used), ""):
        return "secret_rejected", {"secret": name}, []
    if fitting:
        added = {"name": fitting[0]}
        commands = await edit_pods(view, pod, lambda spec: spec.setdefault("imagePullSecrets", []).append(added))
        return "secret_unused", {"secret": fitting[0], "registry": registry}, commands
    if name := next((each for each in registries if each in used), ""):
        return "secret_registry", {"secret": name, "registry": registry, "registries": listed(registries[name])}, []
    return None


def _registries(secret: Object) -> list[str]:
    with suppress(ValueError, LookupError, TypeError):
        urls = orjson.loads(base64.b64decode(secret["data"][".dockerconfigjson"]))["auths"]
        return [each.rpartition("//")[2].partition("/")[0].removeprefix("index.") for each in urls]
    return []


async def _images(pod: Object, view: View) -> list[str]:
    images = status_of(await view.find(core.NODE, node_name(pod)) or {}).get("images") or ()
    return [name for each in images for name in each.get("names") or ()]
