"""A small synchronous client for tests and short commands. It uses plain JSON, and finds kinds through discovery.

server = BlockingClient(read_kubeconfig(path))
server.apply(Path("app.yaml").read_text())
server.get("deployment", "web")["status"]
"""

import json
import time
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlencode

from kajitori.api.manifests import Manifests, objects_in
from kajitori.api.resource import Resource
from kajitori.client.blocking_transport import BlockingTransport
from kajitori.client.credentials import impersonation_headers
from kajitori.client.kinds import DISCOVERY, Kind, named, parse_group, to_kind
from kajitori.client.kubeconfig import ClusterAccess

_KIND_SERVED_WITHIN_S = 10.0
"""The time to wait for a kind whose CRD has just been created."""
_POLL_INTERVAL_S = 0.02
__tracebackhide__ = True
"""Keeps pytest from printing the arguments of these functions, which may be Secrets."""


class ApiFailure(Exception):
    """An error response. `code` is the HTTP status, and `status` the Status object."""

    def __init__(self, code: int, status: Mapping[str, Any]) -> None:
        super().__init__(status.get("message") or f"the server responded with {code}")
        self.code, self.status = code, status


class BlockingClient:
    """A synchronous client that names kinds as kubectl does. Thread-safe: each thread has a separate connection."""

    def __init__(self, access: ClusterAccess, headers: Mapping[str, str] | None = None) -> None:
        """Make a client that sends `headers` with every request."""
        self.access = access
        self._headers = {**impersonation_headers(access), **(headers or {})}
        self._transport = BlockingTransport(access)
        self._kinds: list[Resource] = []

    # --- requests

    def request(
        self, method: str, path: str, body: Any = None, content_type: str = "application/json", accept: str = ""
    ) -> Any:
        """Send any request. Return the decoded response, or its text if it is not JSON. Raises ApiFailure, or OSError
        if there is no response."""
        headers = {**self._headers, "Accept": accept or "application/json", "Content-Type": content_type}
        encoded_body = b"" if body is None else json.dumps(body).encode()
        response = self._transport.request(method, path, encoded_body, headers)
        has_json = response.body and "json" in response.headers.get("content-type", "")
        reply = json.loads(response.body) if has_json else response.body.decode(errors="replace")
        if response.status >= 400:
            raise ApiFailure(response.status, reply if isinstance(reply, dict) else {"message": reply})
        return reply

    def close(self) -> None:
        """Close the connections of all threads; the next request opens another."""
        self._transport.close()

    # --- kinds

    def kinds(self) -> list[Kind]:
        """All kinds, with the server's preferred version first."""
        resources: list[Resource] = []
        for path in ("/api", "/apis"):
            for group in self.request("GET", path, accept=DISCOVERY)["items"]:
                resources += parse_group(group)
        self._kinds = resources
        return list(map(to_kind, resources))

    def kind(self, name: str, api_version: str = "") -> Kind:
        """Find a kind by its name, plural or short name, as kubectl does. Raises LookupError."""
        # The kind of a new CRD appears in discovery only after a moment, so discovery is read until the deadline.
        deadline = time.monotonic() + _KIND_SERVED_WITHIN_S
        while True:
            candidates = (each for each in self._kinds if not api_version or each.api_version == api_version)
            if resource := named(name, candidates):
                return to_kind(resource)
            if time.monotonic() > deadline:
                in_version = f" in {api_version}" if api_version else ""
                raise LookupError(f"the server has no kind {name}{in_version}")
            # The first read of discovery needs no pause.
            if self._kinds:
                time.sleep(_POLL_INTERVAL_S)
            self.kinds()  # reads discovery again, into `_kinds`

    # --- objects

    def get(self, kind: str, name: str, namespace: str = "default") -> dict[str, Any]:
        """Read one object. Raises ApiFailure."""
        obj: dict[str, Any] = self.request("GET", self.kind(kind).path(namespace, name))
        return obj

    def all(self, kind: str, namespace: str = "", **query: str) -> list[dict[str, Any]]:
        """List objects in one or all namespaces. `query` takes the API's parameter names, such as labelSelector."""
        path = self.kind(kind).path(namespace)
        items: list[dict[str, Any]] = self.request("GET", f"{path}?{urlencode(query)}" if query else path)["items"]
        return items

    def create(self, obj: Mapping[str, Any]) -> dict[str, Any]:
        """Create an object, and return it as stored. Raises ApiFailure."""
        kind, metadata = self.kind(obj["kind"], obj["apiVersion"]), obj["metadata"]
        created: dict[str, Any] = self.request("POST", kind.path(metadata.get("namespace", "default")), obj)
        return created

    def delete(self, kind: str, name: str, namespace: str = "default") -> None:
        """Delete one object, without waiting until it is gone. Raises ApiFailure."""
        self.request("DELETE", self.kind(kind).path(namespace, name))

    def apply(self, manifests: Manifests, namespace: str = "default", manager: str = "test") -> list[dict[str, Any]]:
        """Apply all objects with server-side apply. Raises ValueError, before applying any, if a document is not an
        object."""
        return [self._apply(obj, namespace, manager) for obj in list(objects_in(manifests))]

    def _apply(self, obj: Mapping[str, Any], namespace: str, manager: str) -> dict[str, Any]:
        kind, metadata = self.kind(obj["kind"], obj["apiVersion"]), obj["metadata"]
        path = kind.path(metadata.get("namespace", namespace), metadata["name"])
        query = urlencode({"fieldManager": manager, "force": "true"})
        applied: dict[str, Any] = self.request("PATCH", f"{path}?{query}", obj, "application/apply-patch+yaml")
        return applied
