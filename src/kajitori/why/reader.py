"""Reads the supporting objects of an explanation. A missing permission becomes a note instead of an error."""

from urllib.parse import quote

import orjson

from kajitori.api.errors import Forbidden, NotFound, StatusError
from kajitori.api.kinds import core
from kajitori.api.kinds.scheduler_queries import EXPLANATION
from kajitori.api.meta import Object, namespace_of, uid_of
from kajitori.api.resource import Resource
from kajitori.api.values.cluster_domain import CLUSTER_DOMAIN
from kajitori.client.interface import Client
from kajitori.client.paging import list_all
from kajitori.kit.translations import Message, decode_message
from kajitori.why.masking import hide_credentials


class NotInDump(Forbidden):
    """A dump lacks these objects. As without a permission, they may well exist."""


class Reader:
    """`notes` receives a line for everything that could not be read."""

    def __init__(self, client: Client, notes: list[str]) -> None:
        self.client = client
        self._notes = notes
        self._domain = ""

    def note(self, text: str) -> None:
        if (text := hide_credentials(text)) not in self._notes:
            self._notes.append(text)

    async def cluster_domain(self) -> str:
        """The default if the cluster does not publish it, or the user may not read it."""
        if not self._domain:
            try:
                facts = await self.client.get(core.CONFIG_MAP, "kajitori-cluster", "kube-system")
            except Forbidden, NotFound:
                facts = {}
            self._domain = (facts.get("data") or {}).get("clusterDomain") or CLUSTER_DOMAIN
        return self._domain

    async def get(self, resource: Resource, name: str, namespace: str | None = None) -> Object | None:
        """None without the permission. Raises NotFound."""
        try:
            return await self.client.get(resource, name, namespace)
        except Forbidden as error:
            self.note(describe_denial(resource, "get", error))
            return None

    async def all(self, resource: Resource, namespace: str, labels: str = "", fields: str = "") -> list[Object]:
        return await self.listed(resource, namespace, labels, fields) or []

    async def visible(self, resource: Resource, namespace: str) -> list[Object]:
        """The objects of all namespaces, or with fewer permissions those of one; none if the kind is not served."""
        try:
            found = await Reader(self.client, []).listed(resource)
            if found is None:
                self.note(
                    Message(
                        "{plural} of other namespaces were not checked: you may not list them", plural=resource.plural
                    )
                )
                found = await self.all(resource, namespace) if namespace else None
            return found or []
        except NotFound:
            return []

    async def listed(
        self, resource: Resource, namespace: str | None = None, labels: str = "", fields: str = ""
    ) -> list[Object] | None:
        """None without the permission."""
        try:
            return await list_all(self.client, resource, namespace, label_selector=labels, field_selector=fields)
        except Forbidden as error:
            self.note(describe_denial(resource, "list", error))
            return None

    async def events(self, obj: Object) -> list[Object]:
        """The object's events, the latest first."""
        events = await self.all(core.EVENT, namespace_of(obj), fields=f"involvedObject.uid={uid_of(obj)}")
        return sorted(events, key=last_seen)[::-1]

    async def ask_scheduler(self, namespace: str, question: Object) -> Object:
        """Raises StatusError, also if the scheduler could not evaluate the query."""
        response = await self.post(EXPLANATION, namespace, question)
        if "error" in response:
            raise StatusError(response["error"])
        trials = (each["firstUnschedulable"] for each in response.get("workloads", ()))
        for decision in filter(None, (response.get("now"), *trials)):
            for miss in decision.get("nearMisses", ()):
                for obstacle in miss["obstacles"]:
                    obstacle |= {name: decode_message(each) for name, each in obstacle.pop("messages", {}).items()}
        return response

    async def post(self, resource: Resource, namespace: str, body: Object, query: str = "") -> Object:
        """Raises StatusError."""
        root = f"/apis/{resource.api_version}" if resource.group else "/api/v1"
        path = f"{root}/namespaces/{quote(namespace, safe='')}/{resource.plural}{query}"
        code, _, text = await self.client.raw("POST", path, orjson.dumps(body), {"content-type": "application/json"})
        try:
            response: Object = orjson.loads(text)
        except orjson.JSONDecodeError:
            response = {"message": text[:200].decode(errors="replace"), "reason": "NotFound" if code == 404 else ""}
        if code >= 300:
            raise StatusError.from_status(response)
        return response


def describe_denial(resource: Resource, verb: str, error: Forbidden) -> str:
    if isinstance(error, NotInDump):
        return Message("{kinds} were not checked: {reason}", kinds=resource.plural, reason=error.message)
    return Message(
        "{kinds} were not checked: this needs the permission to {verb} {kinds}", kinds=resource.plural, verb=verb
    )


def without_scheduler(error: StatusError) -> str:
    """Why the scheduler's response is missing."""
    if isinstance(error, NotFound) and not (error.details or {}).get("name"):
        return Message("this API server does not pass queries to the scheduler; it needs a current release of Kajitori")
    return error.message


def last_seen(event: Object) -> str:
    observed = (event.get("series") or {}).get("lastObservedTime")
    return str(observed or event.get("lastTimestamp") or event.get("eventTime") or "")[:19]
