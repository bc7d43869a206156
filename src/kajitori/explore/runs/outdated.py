"""Outdated reads, within the guarantees of "Resource versions" in Kubernetes' API concepts.

A watch may be late by any time, but keeps its order. A list with `resourceVersion=0` may return any earlier state.
Every other read is current. Each resource has its own watch cache, so one may be outdated while another is not.
"""

from collections import Counter
from collections.abc import Collection
from dataclasses import replace
from urllib.parse import urlencode

from kajitori.api.meta import Object
from kajitori.apiserver.http.disruption import OpenWatch
from kajitori.apiserver.requests.info import RequestInfo
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.types import Request
from kajitori.apiserver.server import ApiServer
from kajitori.explore.runs.activity import Activity

HOLD_MAX_S = 86400.0


def accepts_any_state(request: Request, info: RequestInfo) -> bool:
    return info.verb == "list" and request.query.get("resourceVersion") == "0" and not request.query.get("continue")


async def outdate_object(server: ApiServer, info: RequestInfo) -> None:
    """Give the request's object a new resourceVersion, as another field manager does. Its content stays, because a
    correct operator may copy a new label or annotation to other objects."""

    def add_manager(obj: Object) -> Object:
        entry = {
            "manager": "kajitori-explore",
            "operation": "Update",
            "apiVersion": obj["apiVersion"],
            "fieldsType": "FieldsV1",
            "fieldsV1": {"f:metadata": {"f:annotations": {}}},
        }
        managers = [*(obj["metadata"].get("managedFields") or ()), entry]
        return {**obj, "metadata": {**obj["metadata"], "managedFields": managers}}

    resource = next(each for each in server.registry if (each.group, each.plural) == (info.group, info.resource))
    namespace = info.namespace if resource.namespaced else ""
    await server.objects.update(resource.stored_as or resource, info.name, namespace, add_manager, keep_generation=True)
    await server.objects.caught_up()


class OutdatedReads:
    """The operator's view of the cluster. The operator is not idle while events are held back."""

    def __init__(self, activity: Activity) -> None:
        self.watches: dict[OpenWatch, None] = {}
        self.backdated_lists = Counter[str]()
        """The number of lists that returned an earlier state, by resource."""
        self._activity = activity
        self._revision = ""
        """The earlier state that lists return."""
        self._resources: Collection[str] | None = None

    def watches_of(self, info: RequestInfo) -> list[OpenWatch]:
        return [each for each in self.watches if (each.info.group, each.info.resource) == (info.group, info.resource)]

    def hold(self, watch: OpenWatch) -> None:
        watch.delay = lambda: HOLD_MAX_S
        self._activity.is_behind = True

    def rewind(self, revision: int, resources: Collection[str] | None = None) -> None:
        """`resources` has the plurals whose lists are outdated, or is None for all."""
        self._revision = str(revision)
        self._resources = resources
        self._activity.is_behind = True

    def catch_up(self) -> None:
        self._revision = ""
        self._activity.is_behind = False
        for watch in list(self.watches):
            watch.be_punctual()

    def backdate(self, request: Request, info: RequestInfo) -> Request:
        """The request for the earlier state, if the client allows that."""
        if not self._revision or not accepts_any_state(request, info):
            return request
        if self._resources is not None and info.resource not in self._resources:
            return request
        self.backdated_lists[info.resource] += 1
        exact = {"resourceVersion": [self._revision], "resourceVersionMatch": ["Exact"], "limit": []}
        return replace(request, query=Query(urlencode({**request.query.values, **exact}, doseq=True)))

    def hold_if_backdated(self, watch: OpenWatch) -> None:
        if self._revision and watch.request.query.get("resourceVersion") == self._revision:
            self.hold(watch)
