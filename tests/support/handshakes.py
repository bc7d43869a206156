"""TLS handshakes in memory."""

import ssl
from contextlib import suppress

from tools.harness.certificate_forms import HOST


def connect(client, server_context, host=HOST, session=None, *, step="do_handshake"):
    """Makes both sides of a handshake in memory, and returns the client's. Raises ssl.SSLError."""
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    near = client.wrap_bio(back, there, server_hostname=host, session=session)
    far = server_context.wrap_bio(there, back, server_side=True)
    act = {"do_handshake": near.do_handshake, "write": lambda: near.write(b"token"), "read": near.read}[step]
    for _ in range(5):
        for side in (act, far.do_handshake):
            with suppress(ssl.SSLWantReadError):
                side()
    assert near.version()
    return near
