"""Converts a JSON response for a client that accepts nothing but protobuf."""

from dataclasses import replace

import orjson

from kajitori.api.protobuf.encoding import encode_protobuf
from kajitori.api.protobuf.numbers import message_of
from kajitori.apiserver.requests.negotiation import PROTOBUF
from kajitori.apiserver.requests.response import JSON, Response


def in_protobuf(response: Response) -> Response:
    """A copy in protobuf. A document without such a form stays JSON: Go clients read what Content-Type says."""
    if response.protobuf:
        return replace(response, body=response.protobuf, content_type=PROTOBUF, end=b"")
    if response.content_type != JSON or not response.body:
        return response
    try:
        document = {"apiVersion": "v1", **orjson.loads(response.body)}  # the discovery of the core group names none
        if not message_of(document["apiVersion"], document["kind"]):
            return response
        return replace(response, body=encode_protobuf(document), content_type=PROTOBUF, end=b"")
    except ValueError, TypeError, KeyError, AttributeError:  # an aggregated server can respond with anything
        return response
