"""Reads the state of all machines through the API."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from email.utils import parsedate_to_datetime
from http import HTTPStatus

import orjson

from kajitori.api.errors import Forbidden
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object
from kajitori.api.objects.machines import SIMULATED
from kajitori.client.interface import Client
from kajitori.client.paging import list_all
from kajitori.client.verbs import error_of
from kajitori.client.wire import WireResponse
from kajitori.kit.clock import Clock
from kajitori.machines.model import Survey, build_survey, members_of

_MEMBERS_PATH, _LEASE_NAMESPACE = "/etcd/members", "kube-node-lease"


def server_time_s(headers: Mapping[str, str]) -> float | None:
    """The time in a response's `Date` header."""
    try:
        return parsedate_to_datetime(headers["date"]).timestamp()
    except LookupError, ValueError:
        return None


async def read_survey(client: Client, clock: Clock, nodes: Sequence[Object] | None = None) -> Survey:
    """Reads the Nodes too, unless they are given. A missing permission for anything else is a gap of the survey. Raises
    StatusError and Disconnected."""
    if nodes is None:
        nodes = await list_all(client, NODE, label_selector=f"!{SIMULATED}")
    if not nodes:
        return Survey(())
    gaps = []
    status, headers, body = await client.raw("GET", _MEMBERS_PATH)
    if status == HTTPStatus.FORBIDDEN:
        gaps.append(f"etcd's members are unknown without the permission to get {_MEMBERS_PATH}")
    elif status not in (HTTPStatus.OK, HTTPStatus.NOT_FOUND):
        raise error_of(WireResponse(status, headers, body))
    members = members_of(orjson.loads(body)) if status == HTTPStatus.OK else []
    try:
        leases = await list_all(client, LEASE, _LEASE_NAMESPACE)
    except Forbidden:
        leases = None
        gaps.append(f"the heartbeats are unknown without the permission to list leases in {_LEASE_NAMESPACE}")
    # A workstation's own clock may be wrong.
    now_s = server_time_s(headers) or clock.now()
    return replace(build_survey(nodes, leases, members, now_s), gaps=gaps)
