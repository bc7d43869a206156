"""Programs with which tutorials use up CPU, memory and disk."""

import math
import re
from decimal import Decimal, localcontext

from kajitori.learn.containers.machine import machine_of, not_simulated
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import DEVICES, SIZE_MAX, decode, encode
from kajitori.learn.shell.utilities import options, parse_seconds

_PI_DIGITS_PER_S = 500


def parse_size(call: Call, word: str) -> int:
    if not (found := re.fullmatch(r"([0-9]{1,15})([kmg]?)i?b?", word.lower())):
        raise Failure(f"{call.name}: invalid number '{word}'")
    return int(found[1]) << 10 * ("", "k", "m", "g").index(found[2])


async def _burn(call: Call, duration_s: float, cores: int) -> None:
    while duration_s > 0:
        await call.machine.pace.burn(min(1, duration_s), cores)
        duration_s -= 1


async def stress(call: Call) -> int:
    """Also takes the flags of vish/stress."""
    declared = "c,cpu# m,vm# vm-bytes= vm-hang# vm-keep t,timeout= q,quiet v,verbose cpus# mem-total="
    flags = options("stress", declared, [re.sub("^-(?=cpus|mem-)", "--", each) for each in call.arguments], 0)
    cpus, vms = max(0, flags.number("cpu") + flags.number("cpus")), max(0, flags.number("vm"))
    size_bytes = vms * parse_size(call, flags.text("vm-bytes", "256M")) + parse_size(call, flags.text("mem-total", "0"))
    duration_s = parse_seconds(call, flags.text("timeout", "inf"))
    if "quiet" not in flags:
        call.out(f"stress: info: [{call.pid}] dispatching hogs: {cpus} cpu, 0 io, {vms} vm, 0 hdd\n")
    with machine_of(call).allocating(size_bytes):
        await _burn(call, duration_s, cpus + vms * ("vm-hang" not in flags))
    if "quiet" not in flags:
        call.out(f"stress: info: [{call.pid}] successful run completed in {duration_s:.0f}s\n")
    return 0


async def dd(call: Call) -> int:
    given = {name: text for name, _, text in (each.partition("=") for each in call.arguments)}
    if given.keys() - {"if", "of", "bs", "count"} or given.get("if") not in DEVICES or "of" not in given:
        raise not_simulated(call, f"dd {' '.join(call.arguments)}")
    block_bytes, count = parse_size(call, given.get("bs", "512")), parse_size(call, given.get("count", "1024g"))
    with machine_of(call).allocating(block_bytes):
        if given["of"] == "/dev/null":
            await _burn(call, block_bytes * count / 1e10, 1)
        else:
            piece, size = encode(DEVICES[given["if"]]()), min(block_bytes * count, SIZE_MAX)
            call.machine.files.write(call.path(given["of"]), decode((piece * (1 + size // (len(piece) or 1)))[:size]))
    call.err(f"{count}+0 records in\n{count}+0 records out\n")
    return 0


async def perl(call: Call) -> int:
    """Only the example of the Kubernetes documentation for Jobs, by the Gauss-Legendre algorithm."""
    if not (found := re.fullmatch(r"-Mbignum=bpi -w?le print bpi\(([1-9][0-9]{0,3})\);?", " ".join(call.arguments))):
        raise not_simulated(call, f"perl {' '.join(call.arguments)}")
    digits = int(found[1])
    await _burn(call, digits / _PI_DIGITS_PER_S, 1)
    with localcontext(prec=digits + 10) as context:
        a, b, t = Decimal(1), Decimal("0.5").sqrt(), Decimal("0.25")
        for step in range(int(math.log2(digits)) + 3):
            a, b, t = (a + b) / 2, (a * b).sqrt(), t - 2**step * ((a - b) / 2) ** 2
        pi = (a + b) ** 2 / (4 * t)
        context.prec = digits
        call.out(f"{+pi}\n")
    return 0
