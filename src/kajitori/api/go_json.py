"""JSON with the escapes of Go's encoder, for clients that compare bytes."""

_ESCAPES = {mark.encode(): b"\\u%04x" % ord(mark) for mark in "<>&\u2028\u2029"}


def with_go_escapes(document: bytes) -> bytes:
    for mark, code in _ESCAPES.items():
        document = document.replace(mark, code)
    return document
