"""`lsof -i :PORT`, with which tutorials find a `kubectl port-forward` or `proxy` in order to end it."""

import re

from kajitori.kit.tables import aligned
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.utilities import options

_HEADER = ("COMMAND", "PID", "USER", "TYPE", "NODE", "NAME")


async def run(call: Call) -> int:
    flags = options("lsof", "i= s= t n P", call.arguments, 0)
    found = [re.fullmatch("(?i)(?:tcp)?:([0-9]{1,5})", each) for each in flags.every("i")]
    if not (found and all(found)) or flags.text("s", "TCP:LISTEN").upper() != "TCP:LISTEN":
        problem = Message("lsof: only `lsof [-t] -i :PORT` is available here")
        raise Failure(call.context.translate(problem), 2)
    wanted = sorted({int(each[1]) for each in found if each})
    owners = {port: each for each in call.machine.processes.values() for port in each.ports}
    host, rows = "127.0.0.1" if "n" in flags else "localhost", list[tuple[str, ...]]()
    for port in wanted:
        if port in owners:
            rows.append(("kubectl", str(owners[port].pid), "root", "IPv4", "TCP", f"{host}:{port} (LISTEN)"))
        elif port in call.machine.network.listeners:
            note = Message(t"[Another terminal, node or docker uses port {port}: see `jobs` and `docker ps`.]\n")
            call.err(call.context.translate(note))
    lines = dict.fromkeys(row[1] for row in rows) if "t" in flags else aligned([_HEADER, *rows])
    call.out("".join(f"{line}\n" for line in lines if rows))
    return int(len(rows) < len(wanted))
