"""metrics.k8s.io/v1beta1: the current resource usage of nodes and pods, for `kubectl top` and autoscalers."""

from collections.abc import Iterator, Mapping

from kajitori.api.errors import NotFound, ServiceUnavailable
from kajitori.api.kinds import core
from kajitori.api.meta import Object, labels_of, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import node_name
from kajitori.api.resource import Resource
from kajitori.api.selectors import LabelSelector, parse_label_selector
from kajitori.api.selectors.indexes import LabelIndex
from kajitori.api.times import timestamp
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Handler, HandlerKey, RequestContext
from kajitori.apiserver.rest.unstored import only, respond
from kajitori.apiserver.streams.node_measurements import Measuring, NodeMeasurements
from kajitori.kit.clock import Clock
from kajitori.kit.once import once

GROUP, VERSION = "metrics.k8s.io", "v1beta1"
# The time over which a kubelet averages CPU usage.
_WINDOW = "10s"

NODE_METRICS = Resource(
    group=GROUP, version=VERSION, kind="NodeMetrics", plural="nodes", namespaced=False, verbs=("get", "list")
)
POD_METRICS = Resource(group=GROUP, version=VERSION, kind="PodMetrics", plural="pods", verbs=("get", "list"))


class ResourceMetrics:
    """Lists leave out nodes that do not respond within five seconds."""

    def __init__(self, objects: Objects, kubelets: Measuring, clock: Clock) -> None:
        self._objects = objects
        self._measurements = NodeMeasurements(objects, kubelets, clock)
        self._clock = clock

    def handlers(self) -> Mapping[HandlerKey, Handler]:
        return {(GROUP, "nodes", ""): self._nodes, (GROUP, "pods", ""): self._pods}

    async def _nodes(self, context: RequestContext) -> Response:
        only(context, "GET")
        nodes = [self._node(context.name)] if context.name else list(self._objects.cached_list(core.NODE))
        chosen = _selected(nodes, parse_label_selector(context.attributes.label_selector))
        measured = await self._measurements.get(name_of(node) for node in chosen)
        items = [
            self._metrics("NodeMetrics", node, found.at_s, {"usage": _usage(found.node)})
            for node in chosen
            if (found := measured.get(name_of(node)))
        ]
        return self._respond(context, NODE_METRICS, items)

    async def _pods(self, context: RequestContext) -> Response:
        only(context, "GET")
        selector = parse_label_selector(context.attributes.label_selector)
        if context.name:
            pods = [await self._objects.get(core.POD, context.name, context.namespace)]
        else:
            pods = self._candidates(context.namespace, selector)
        chosen = [pod for pod in _selected(pods, selector) if node_name(pod)]
        measured = await self._measurements.get(map(node_name, chosen))
        items = []
        for pod in chosen:
            found = measured.get(node_name(pod))
            if found and (containers := list(_containers(found.pods.get(uid_of(pod), {})))):
                items.append(self._metrics("PodMetrics", pod, found.at_s, {"containers": containers}))
        return self._respond(context, POD_METRICS, items)

    def _candidates(self, namespace: str, selector: LabelSelector) -> list[Object]:
        """Pods, among which are all selected ones. The first query of an autoscaler's form creates the index."""
        names = self._pod_labels.candidates(namespace, selector) if namespace and not selector.empty else None
        if names is None:
            return list(self._objects.cached_list(core.POD, namespace))
        return [pod for name in names if (pod := self._objects.cached(core.POD, name, namespace))]

    @once
    def _pod_labels(self) -> LabelIndex:
        index = LabelIndex()

        def follow(change: str, pod: Object) -> None:
            index.put(namespace_of(pod), name_of(pod), {} if change == "DELETED" else labels_of(pod))

        self._objects.subscribe(core.POD, follow)
        return index

    def _node(self, name: str) -> Object:
        node = self._objects.cached(core.NODE, name)
        if node is None:
            raise NotFound.of(GROUP, "nodes", name)
        return node

    def _metrics(self, kind: str, obj: Object, at_s: float, content: Object) -> Object:
        now = timestamp(self._clock.now())
        meta: Object = {"name": name_of(obj), "creationTimestamp": now}
        if obj["metadata"].get("namespace"):
            meta["namespace"] = obj["metadata"]["namespace"]
        if labels_of(obj):
            meta["labels"] = dict(labels_of(obj))
        head = {"kind": kind, "apiVersion": f"{GROUP}/{VERSION}", "metadata": meta}
        return {**head, "timestamp": timestamp(at_s), "window": _WINDOW, **content}

    @staticmethod
    def _respond(context: RequestContext, resource: Resource, items: list[Object]) -> Response:
        if not context.name:
            ordered = sorted(items, key=lambda item: (item["metadata"].get("namespace", ""), item["metadata"]["name"]))
            head = {"kind": f"{resource.kind}List", "apiVersion": resource.api_version, "metadata": {}}
            return respond(context, {**head, "items": ordered})
        if not items:
            if resource is NODE_METRICS:
                raise ServiceUnavailable(f"the kubelet of node {context.name} does not respond")
            raise NotFound.of(GROUP, resource.plural, context.name)
        return respond(context, items[0])


def _selected(objects: list[Object], selector: LabelSelector) -> list[Object]:
    return [obj for obj in objects if selector.matches(labels_of(obj))]


def _containers(measured: Object) -> Iterator[Object]:
    for container in measured.get("containers") or ():
        if container.get("cpu") and container.get("memory"):
            yield {"name": container["name"], "usage": _usage(container)}


def _usage(measured: Object) -> Object:
    cpu, memory = measured.get("cpu") or {}, measured.get("memory") or {}
    return {
        "cpu": f"{int(cpu.get('usageNanoCores') or 0)}n",
        "memory": f"{int(memory.get('workingSetBytes') or 0) // 1024}Ki",
    }
