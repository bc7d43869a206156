"""The same objects with addresses of IPv6: what holds for one family must hold for the other."""

import json
import re

_IPV4 = re.compile(r"\b0*(\d+)\.0*(\d+)\.0*(\d+)\.0*(\d+)(?:/(\d+))?(?![\w.])")


def mirrored(text: str) -> str:
    """`a.b.c.d` becomes an address whose last 32 bits are the same; a range keeps its size."""

    def turn(found: re.Match[str]) -> str:
        a, b, c, d = (int(found[index]) for index in range(1, 5))
        high, low = f"{a << 8 | b:x}", f"{c << 8 | d:x}"
        address = f"2001:db8:1:1:1:1:{high}:{low}"
        if found[5] is None:
            return address
        return "::/0" if found[5] == "0" else f"{address}/{int(found[5]) + 96}"

    return _IPV4.sub(turn, text).replace('"IPv4"', '"IPv6"')


def mirrored_object[T](document: T) -> T:
    found: T = json.loads(mirrored(json.dumps(document)))
    return found
