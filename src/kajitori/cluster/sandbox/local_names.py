"""Responds to DNS queries for the host's fixed name, and for names below `localhost` (RFC 6761)."""

from kajitori.cluster.datadir.sandbox import HOST_ADDRESS, HOST_NAME

_TTL_S = 300
_ENDINGS = (b"\x08kajitori\x08internal\x00", b"\x09localhost\x00")


def respond_locally(query: bytes) -> bytes | None:
    """None for other queries. Most sandboxes never get such a query, and do without dnspython."""
    if not any(ending in query.lower() for ending in _ENDINGS):
        return None
    import dns.exception
    import dns.message
    import dns.rdatatype
    import dns.rrset

    try:
        response = dns.message.make_response(dns.message.from_wire(query), recursion_available=True)
        (question,) = response.question
    except dns.exception.DNSException, ValueError:
        return None
    name = question.name.to_text(omit_final_dot=True).lower()
    if name != HOST_NAME and name.rpartition(".")[2] != "localhost":
        return None
    if question.rdtype == dns.rdatatype.A:
        address = HOST_ADDRESS if name == HOST_NAME else "127.0.0.1"
        response.sections[1].append(dns.rrset.from_text(question.name, _TTL_S, "IN", "A", address))
    return response.to_wire()
