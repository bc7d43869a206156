"""Encodes a cluster's endpoints. Envoy takes them only as a whole, although a change touches few."""

from functools import lru_cache
from typing import Any

import orjson

from kajitori.network.envoy.xds.encoding import TYPE_PREFIX, any_of, encode, field
from kajitori.network.envoy.xds.stream import ENDPOINTS

Resource = dict[str, Any]

_ASSIGNMENT = ENDPOINTS.removeprefix(TYPE_PREFIX)
_LOCALITY = "envoy.config.endpoint.v3.LocalityLbEndpoints"
_CACHED_MAX = 16_384


def encode_endpoints(assignment: Resource) -> bytes:
    """A ClusterLoadAssignment as a google.protobuf.Any."""
    parts = [encode(_ASSIGNMENT, {**assignment, "endpoints": ()})]
    for locality in assignment.get("endpoints", ()):
        rest = encode(_LOCALITY, {**locality, "lb_endpoints": ()})
        endpoints = [_encode_endpoint(orjson.dumps(each).decode()) for each in locality["lb_endpoints"]]
        parts.append(field(_ASSIGNMENT, "endpoints", b"".join([rest, *endpoints])))
    return any_of(ENDPOINTS, b"".join(parts))


@lru_cache(maxsize=_CACHED_MAX)
def _encode_endpoint(text: str) -> bytes:
    """A locality's field for one LbEndpoint, which is given as JSON because a dictionary cannot be a key."""
    return encode(_LOCALITY, {"lb_endpoints": [orjson.loads(text)]})
