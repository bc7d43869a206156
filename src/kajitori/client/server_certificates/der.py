"""Splits DER, the encoding of certificates, into its elements. Pure; everything raises ValueError."""

from collections.abc import Iterator

BOOLEAN, INTEGER, BIT_STRING, OCTET_STRING, OID, SEQUENCE, SET = 0x01, 0x02, 0x03, 0x04, 0x06, 0x30, 0x31
IMPLICIT, EXPLICIT = 0x80, 0xA0
"""The tags of a simple and of a composite field [0]. Add the number for another field."""
_ARC_MAX = 1 << 128


class Reader:
    """Reads consecutive elements. As in Go, whatever follows the last one that is read is ignored."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._at = 0

    @property
    def is_at_end(self) -> bool:
        return self._at == len(self._data)

    def is_at(self, tag: int) -> bool:
        return not self.is_at_end and self._data[self._at] == tag

    def read_any(self) -> tuple[int, bytes]:
        """Return the tag and the content of the next element."""
        start = self._at + 2
        if start > len(self._data):
            raise ValueError("an element is missing")
        tag, length = self._data[self._at : start]
        if tag & 0x1F == 0x1F:
            raise ValueError("a tag has several bytes")
        if length >= 0x80:  # the other seven bits say how many bytes the length has
            digits = self._data[start : start + length - 0x80]
            start += length - 0x80
            length = int.from_bytes(digits)
            if length < 0x80 or digits[0] == 0:
                raise ValueError("a length is not in its shortest form")
        if start + length > len(self._data):
            raise ValueError("an element is truncated")
        self._at = start + length
        return tag, self._data[start : self._at]

    def read(self, tag: int) -> bytes:
        """Return the content of the next element, which must have this tag."""
        found, content = self.read_any()
        if found != tag:
            raise ValueError(f"an element has the tag {found:#04x}, not {tag:#04x}")
        return content

    def read_optional(self, tag: int) -> bytes:
        """Like `read`, but return nothing if another element is next."""
        return self.read(tag) if self.is_at(tag) else b""

    def read_whole(self, tag: int) -> bytes:
        """Like `read`, but include the tag and the length."""
        start = self._at
        self.read(tag)
        return self._data[start : self._at]

    def enter(self, tag: int = SEQUENCE) -> Reader:
        """Return a reader for the content of the next element."""
        return Reader(self.read(tag))

    def enter_each(self, tag: int = SEQUENCE) -> Iterator[Reader]:
        while not self.is_at_end:
            yield self.enter(tag)

    def read_flag(self) -> bool:
        """Read a BOOLEAN that may be left out if it is false."""
        content = self.read(BOOLEAN) if self.is_at(BOOLEAN) else b"\x00"
        if content not in (b"\x00", b"\xff"):
            raise ValueError("invalid boolean")
        return content == b"\xff"

    def read_integer(self) -> int:
        content = self.read(INTEGER)
        value = int.from_bytes(content, signed=True)
        if not content or (len(content) > 1 and value == int.from_bytes(content[1:], signed=True)):
            raise ValueError("an integer is not in its shortest form")
        return value

    def read_bits(self) -> bytes:
        """Read a BIT STRING, whose first byte says how many zeros fill the last one."""
        content = self.read(BIT_STRING)
        if not content or content[0] > 7 or content[-1] % (1 << content[0]):
            raise ValueError("invalid bit string")
        return content[1:]

    def read_oid(self) -> str:
        """Read an object identifier, such as "2.5.29.17". Only a number's last byte lacks the top bit."""
        arcs, arc = [], 0
        for byte in self.read(OID):
            if (arc == 0 and byte == 0x80) or arc > _ARC_MAX:
                raise ValueError("invalid object identifier")
            arc = arc << 7 | byte & 0x7F
            if byte < 0x80:
                arcs.append(arc)
                arc = 0
        if arc or not arcs:
            raise ValueError("invalid object identifier")
        first = min(arcs[0] // 40, 2)  # the first two numbers are encoded as one
        return ".".join(map(str, (first, arcs[0] - 40 * first, *arcs[1:])))
