"""Serves `kajitori why`: checks what the user may read, and passes the query to the scheduler."""

from collections.abc import Mapping

import orjson

from kajitori.api.defaults.pods import default_pod
from kajitori.api.errors import BadRequest, Invalid, RequestEntityTooLarge
from kajitori.api.kinds import core
from kajitori.api.kinds.scheduler_queries import (
    EXPLANATION,
    GROUP,
    QUERY,
    RESPONSE,
    TRIAL_PODS_MAX,
    TRIAL_WORKLOADS_MAX,
)
from kajitori.api.meta import Object, uid_of
from kajitori.api.metadata import validate_labels
from kajitori.api.schema.conform import conform_definition
from kajitori.api.validation.pods import validate_new_pod
from kajitori.apiserver.offload import Offloader
from kajitori.apiserver.pods.scheduler_relay import SchedulerRelay
from kajitori.apiserver.requests.interfaces import Attributes, Authorizer, Objects, User, Verdict, decided
from kajitori.apiserver.requests.rejections import forbidden
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Handler, HandlerKey, RequestContext
from kajitori.apiserver.rest.unstored import only

BODY_MAX_BYTES = 512 * 1024
_DEFAULT_SCHEDULER = "default-scheduler"


class Explanations:
    def __init__(self, objects: Objects, authorizer: Authorizer, relay: SchedulerRelay) -> None:
        self._objects = objects
        self._authorizer = authorizer
        self._relay = relay
        self._offloader = Offloader()

    def handlers(self) -> Mapping[HandlerKey, Handler]:
        return {
            (GROUP, EXPLANATION.plural, ""): self._explain,
            (GROUP, QUERY.plural, ""): self._watch_queries,
            (GROUP, RESPONSE.plural, ""): self._respond,
        }

    async def _explain(self, context: RequestContext) -> Response:
        """The body is `{"pod": NAME}`, or `{"workloads": [{"pod": POD, "replicas": N}, ...]}` for a trial. With
        `"drain": {"nodes": [NAME, ...], "pods": [UID, ...]}`, the trial replaces these pods."""
        body, user = _posted(context), context.user
        await self._require(Attributes(user, "list", "", "v1", "nodes"))
        if "drain" in body:
            await self._require(Attributes(user, "list", "", "v1", "pods"))
            question = await self._trial(body.get("workloads"), user, len(context.body), TRIAL_PODS_MAX)
            question["drain"] = _decode_drain(body["drain"])
        elif "workloads" in body:
            question = await self._trial(body["workloads"], user, len(context.body), TRIAL_WORKLOADS_MAX)
        else:
            question = await self._about_pod(body.get("pod"), context.namespace, user)
        verdict, _ = await decided(self._authorizer, Attributes(user, "list", "", "v1", "pods"))
        question["namesOtherPods"] = verdict is Verdict.ALLOW
        return Response(200, orjson.dumps(await self._relay.ask(question, user.name)))

    async def _about_pod(self, name: object, namespace: str, user: User) -> Object:
        if not isinstance(name, str) or not name or not namespace:
            raise BadRequest("an explanation needs a namespace, and `pod` (a name) or `workloads`")
        await self._require(Attributes(user, "get", "", "v1", "pods", namespace=namespace, name=name))
        pod = await self._objects.get(core.POD, name, namespace)
        return {"scheduler": pod["spec"].get("schedulerName") or _DEFAULT_SCHEDULER, "uid": uid_of(pod)}

    async def _trial(self, workloads: object, user: User, size_bytes: int, most: int) -> Object:
        """A trial shows where a pod would run, so it needs the permission to create that pod."""
        if not isinstance(workloads, list) or not 0 < len(workloads) <= most:
            raise BadRequest(f"`workloads` must be a list of 1 to {most} entries")
        try:
            namespaces = {each["pod"]["metadata"]["namespace"] for each in workloads}
            scheduler = workloads[0]["pod"]["spec"].get("schedulerName") or _DEFAULT_SCHEDULER
            if not all(isinstance(text, str) and text for text in (scheduler, *namespaces)):
                raise TypeError
        except KeyError, TypeError, AttributeError:
            raise BadRequest("each workload needs a `pod` with metadata.namespace and a spec") from None
        for namespace in sorted(namespaces):
            await self._require(Attributes(user, "create", "", "v1", "pods", namespace=namespace))
        await self._offloader.run(size_bytes, decode_pods, workloads)
        return {"scheduler": scheduler, "workloads": workloads}

    async def _watch_queries(self, context: RequestContext) -> Response:
        """The label selector lists the scheduler's profiles."""
        only(context, "GET")
        if context.attributes.verb != "watch":
            raise BadRequest("queries can only be watched")
        # A role that may read everything must not take queries away from the scheduler.
        await self._require(Attributes(context.user, "create", GROUP, RESPONSE.version, RESPONSE.plural))
        return Response(200, source=self._relay.connect(context.query.get("labelSelector").split(",")))

    async def _respond(self, context: RequestContext) -> Response:
        body = _posted(context)
        if context.namespace or not isinstance(body.get("query"), str) or not isinstance(body.get("status"), dict):
            raise BadRequest("an answer has no namespace, and needs `query` (a name) and `status`")
        await self._relay.responded(body["query"], body["status"])
        return Response(201, b"{}")

    async def _require(self, attributes: Attributes) -> None:
        verdict, reason = await decided(self._authorizer, attributes)
        if verdict is not Verdict.ALLOW:
            raise forbidden(attributes, reason)


def _posted(context: RequestContext) -> Object:
    only(context, "POST")
    if len(context.body) > BODY_MAX_BYTES:
        raise RequestEntityTooLarge(f"the request has more than {BODY_MAX_BYTES} bytes: send fewer workloads")
    try:
        body = orjson.loads(context.body)
    except orjson.JSONDecodeError as error:
        raise BadRequest(f"the request is not JSON: {error}") from None
    if not isinstance(body, dict):
        raise BadRequest("the request must be a JSON object")
    return body


def _decode_drain(drain: object) -> Object:
    found = {name: drain.get(name) if isinstance(drain, dict) else None for name in ("nodes", "pods")}
    for name, values in found.items():
        is_list = isinstance(values, list) and len(values) <= TRIAL_PODS_MAX and all(isinstance(e, str) for e in values)
        if not is_list:
            raise BadRequest(f"`drain.{name}` must be a list of at most {TRIAL_PODS_MAX} strings")
    return found


def decode_pods(workloads: list[Object]) -> None:
    """Decode, default and validate the pods, as a create does: the scheduler relies on that. Raises StatusError."""
    for workload in workloads:
        pod, replicas = workload["pod"], workload.get("replicas")
        if replicas is not None and (type(replicas) is not int or replicas < 0):
            raise BadRequest("`replicas` must be a whole number, 0 or more; leave it out for a DaemonSet")
        conform_definition("io.k8s.api.core.v1.Pod", pod, kind="Pod")
        if not pod["metadata"].get("name") or not pod.get("spec"):
            raise BadRequest("the `pod` of each workload needs metadata.name and a spec")
        _drop_claims(pod["spec"])
        default_pod(pod)
        if errors := validate_labels(pod["metadata"].get("labels") or {}, "metadata.labels") + validate_new_pod(pod):
            raise Invalid.of("", "Pod", pod["metadata"]["name"], errors)


def _drop_claims(spec: Object) -> None:
    """Devices are allocated only for real pods."""
    spec.pop("resourceClaims", None)
    for container in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
        (container.get("resources") or {}).pop("claims", None)
