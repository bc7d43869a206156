"""The calls of the etcd page."""

from pathlib import Path
from urllib.parse import quote

import orjson

from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params
from kajitori.learn.course.variables import ETCD_PATH, etcd_members

RECORDING = Path(__file__).with_name("raft-recording.json")
"""`./run raft` makes it."""


async def members(cluster: Cluster, _: Params) -> Object | None:
    return await etcd_members(cluster.client)


async def control(cluster: Cluster, params: Params) -> None:
    name, verb = params.segment("name", required=True), params.text("verb")
    if verb not in ("start", "stop"):
        raise BadRequest("verb must be start or stop")
    await cluster.json(f"{ETCD_PATH}/{quote(name)}/{verb}", method="POST")


async def recording(_cluster: Cluster, _: Params) -> object:
    return orjson.loads(RECORDING.read_bytes())
