"""The line with which a client presents its certificate on the API server's Unix socket, before its first request.

The server responds with 204, or closes the connection; the client then uses TLS (decision 17).
"""

from base64 import b64decode, b64encode
from dataclasses import dataclass, field

START = b"\0"
"""No HTTP request begins with this byte."""
END = b"\n"


@dataclass(frozen=True, slots=True)
class Greeting:
    """`address` is the client's source IP over TCP. The certificate and its key are PEM."""

    address: str
    certificate: bytes
    key: bytes = field(repr=False)

    def encode(self) -> bytes:
        return START + b" ".join(map(b64encode, (self.address.encode(), self.certificate, self.key))) + END

    @staticmethod
    def decode(line: bytes) -> Greeting:
        """Raises ValueError."""
        words = line.removeprefix(START).removesuffix(END).split(b" ")
        address, certificate, key = (b64decode(word, validate=True) for word in words)
        return Greeting(address.decode(), certificate, key)
