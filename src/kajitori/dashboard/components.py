"""Reads the health of the control plane from whatever the user may read. None stands for unknown."""

from contextlib import suppress

import orjson

from kajitori.api.errors import BadRequest, Forbidden, NotFound, StatusError
from kajitori.api.meta import Object, name_of, status_of
from kajitori.client.interface import Disconnected
from kajitori.client.servers import has_expired
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params, Target
from kajitori.dashboard.permissions import is_allowed
from kajitori.kit.clock import within
from kajitori.kit.translations import Message
from kajitori.learn.shell.components import is_apiserver_stopped, set_stopped

PING_S = 5.0
_NAMES = {"scheduler": "scheduler", "controllers": "controller-manager"}


async def ping(cluster: Cluster, _: Params) -> Object:
    if cluster.describe_stop and (problem := await cluster.describe_stop()):
        raise Disconnected(problem)
    try:
        return {"version": (await within(cluster.clock, PING_S, cluster.json("/version"))).get("gitVersion", "")}
    except TimeoutError:
        raise Disconnected(f"{cluster.address}: " + Message(t"no response within {PING_S:g} s")) from None


async def identity(cluster: Cluster) -> Object:
    """The user's name, and whether they may list pods in all namespaces."""
    user, is_cluster_wide = "", False
    with suppress(Forbidden, NotFound):
        body = orjson.dumps({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"})
        found = await cluster.json("/apis/authentication.k8s.io/v1/selfsubjectreviews", method="POST", body=body)
        user = status_of(found).get("userInfo", {}).get("username", "")
    with suppress(Forbidden, NotFound):
        is_cluster_wide = await is_allowed(cluster, {"verb": "list", "resource": "pods"})
    return {"user": user, "clusterWide": is_cluster_wide}


async def components(cluster: Cluster, _: Params) -> dict[str, bool | None]:
    ready = await cluster.request("GET", "/readyz?verbose", b"", {"Accept": "*/*"})
    found = {
        "apiserver": ready.status < 500,
        "store": True if b"[+]etcd " in ready.body else False if b"[-]etcd " in ready.body else None,
    }
    if cluster.containers and await is_apiserver_stopped(cluster.client):
        found["apiserver"] = False
    statuses: dict[str, bool] = {}
    with suppress(StatusError):
        for each in (await cluster.json("/api/v1/componentstatuses"))["items"] or ():
            statuses[name_of(each)] = all(condition["status"] == "True" for condition in each["conditions"])
    for component, name in _NAMES.items():
        found[component] = statuses.get(name) or await _leads(cluster, f"kube-{name}") or statuses.get(name)
    return found


async def _leads(cluster: Cluster, name: str) -> bool:
    """Where a component runs on another machine than the API server, only its lease shows it."""
    with suppress(StatusError):
        lease = await cluster.json(Target("coordination.k8s.io/v1", "leases", "kube-system", name).path())
        return not has_expired(lease, cluster.clock.now())
    return False


async def control(cluster: Cluster, params: Params) -> None:
    """Stops or starts a component of the playground."""
    if not cluster.containers:
        raise BadRequest(
            Message("only the playground stops components from its page: run `kajitori component` on the machine")
        )
    if (action := params.text("action")) not in ("stop", "start"):
        raise BadRequest("action must be stop or start")
    await set_stopped(cluster.client, params.text("component"), params.segment("node"), is_stopped=action == "stop")
