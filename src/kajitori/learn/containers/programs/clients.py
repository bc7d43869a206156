"""nslookup, dig, getent, nc and ping."""

import re
from itertools import count, islice

from kajitori.api.kinds.core import POD
from kajitori.kit.translations import Message
from kajitori.learn.containers import dns
from kajitori.learn.containers.machine import machine_of, not_simulated
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.requests import send
from kajitori.learn.shell.utilities import options, parse_seconds
from kajitori.learn.traffic.responses import CONNECT, Fault, Request
from kajitori.network.envoy.resources.clusters import address_in
from kajitori.why.http_request import HttpRequest

_DNS_TIMEOUT_S = 5


async def _reach_dns(call: Call, host: str, server: str) -> None:
    network = machine_of(call).network
    if (server := server or network.dns_server) != dns.SERVER:
        call.machine.report_gap(Message(t"the DNS server {server}"))
    if server != dns.SERVER or not await network.reaches_dns():
        await call.machine.pace.sleep(_DNS_TIMEOUT_S)
        call.out(";; connection timed out; no servers could be reached\n\n")
        raise Failure("")
    if not network.address_of(host) and network.is_outside(host):
        call.machine.report_gap(Message(t"the Internet ({host})"))


def _records(records: dns.Records) -> str:
    alias = f"{records.name}\tcanonical name = {records.alias}\n" * bool(records.alias)
    return alias + "".join(f"Name:\t{records.alias or records.name}\nAddress: {each}\n" for each in records.addresses)


async def nslookup(call: Call) -> int:
    machine = machine_of(call)
    words = [each for each in call.arguments if not re.fullmatch("(?i)-(type|query|q)=a", each)]
    if not 1 <= len(words) <= 2 or any(each.startswith("-") for each in words):
        raise not_simulated(call, f"nslookup {' '.join(words)}")
    host, objects, image = words[0], machine.network.fabric.objects, machine.image
    await _reach_dns(call, host, "".join(words[1:]))
    is_bind = bool({"dig", "nslookup"} & set(image.programs)) or not machine.is_busybox
    is_official = image.name.startswith("docker.io/library/")
    if image.base == "busybox" and (re.match(r"1\.2[0-8]", image.tag) or not is_official):
        return _old_nslookup(call, host)
    call.out(f"Server:\t\t{dns.SERVER}\nAddress:\t{dns.SERVER}{'#' if is_bind else ':'}53\n\n")
    if address_in(host) and (name := dns.name_of_address(objects, host)):
        call.out(f"{'.'.join(reversed(host.split('.')))}.in-addr.arpa\tname = {name}\n\n")
        return 0
    if is_bind:
        results = {host: machine.network.search(host)}
    else:  # BusyBox tries the search domains only for a name without a dot, and then all of them
        names = [host] if "." in host else [f"{host}.{domain}" for domain in machine.network.searches]
        results = {name: dns.look_up(objects, name.lower().removesuffix(".")) for name in names}
    for name, records in results.items():
        call.out(f"{_records(records)}\n" if records else f"** server can't find {name}: NXDOMAIN\n\n")
    return int(not all(results.values()))


def _old_nslookup(call: Call, host: str) -> int:
    """Up to BusyBox 1.28, which tutorials choose for that reason, it uses the C library's resolver."""
    network = machine_of(call).network
    call.out(f"Server:    {dns.SERVER}\nAddress 1: {dns.SERVER} kube-dns.kube-system.svc.cluster.local\n\n")
    if not (first := network.address_of(host)):
        raise Failure(f"nslookup: can't resolve '{host}'")
    call.out(f"Name:      {host}\n")
    for number, address in enumerate((network.search(host) or dns.Records(host, (first,))).addresses, 1):
        call.out(f"Address {number}: {address} {dns.name_of_address(network.fabric.objects, address)}".rstrip() + "\n")
    return 0


async def dig(call: Call) -> int:
    network, flags = machine_of(call).network, {"+short", "+search", "+noall", "+answer", "A", "a"}
    words = [each for each in call.arguments if each not in flags and not each.startswith("@")]
    if len(words) != 1 or words[0].startswith(("+", "-")):
        raise not_simulated(call, f"dig {' '.join(words)}")
    host = words[0].removesuffix(".")
    await _reach_dns(call, host, "".join(each[1:] for each in call.arguments if each.startswith("@")))
    name, addresses, alias = network.search(host if "+search" in call.arguments else f"{host}.") or dns.Records(host)
    rows = [(name, "CNAME", f"{alias}.")] * bool(alias) + [(alias or name, "A", each) for each in addresses]
    if not {"+short", "+noall"} & set(call.arguments):
        call.out(f";; ->>HEADER<<- opcode: QUERY, status: {'NOERROR' if rows else 'NXDOMAIN'}\n\n")
        call.out(f";; QUESTION SECTION:\n;{name}.\tIN\tA\n\n" + ";; ANSWER SECTION:\n" * bool(rows))
    for owner, kind, data in rows:
        call.out(f"{data}\n" if "+short" in call.arguments else f"{owner}.\t30\tIN\t{kind}\t{data}\n")
    return 0


async def getent(call: Call) -> int:
    if len(call.arguments) != 2 or call.arguments[0] != "hosts":
        raise not_simulated(call, f"getent {' '.join(call.arguments)}")
    network, host = machine_of(call).network, call.arguments[1]
    records, addresses = network.search(host) or dns.Records(host), await network.resolve(host)
    if not addresses and network.is_outside(host):
        call.machine.report_gap(Message(t"the Internet ({host})"))
    call.out("".join(f"{each:15} {records.alias or records.name}\n" for each in addresses))
    return 0 if addresses else 2


async def nc(call: Call) -> int:
    flags = options("nc", "z v n w= l p= k u", call.arguments)
    if flags.given.keys() - {"v", "n", "w"} != {"z"} or len(flags.words) != 2 or not flags.words[1].isdecimal():
        raise not_simulated(call, Message("nc without -z HOST PORT"))
    host, port = flags.words[0], int(flags.words[1])
    request = Request(HttpRequest("tcp", host, port, "/", ""), CONNECT)
    [response] = await send(call, request, parse_seconds(call, flags.text("w", "0")))
    if response.fault is Fault.UNKNOWN_HOST:
        raise Failure(f"nc: bad address '{host}'")
    if "v" in flags:
        place = f"{host} ({call.machine.network.address_of(host)}:{port})"
        reason = "Connection timed out" if response.fault is Fault.TIMEOUT else "Connection refused"
        call.err(f"nc: {place}: {reason}\n" if response.fault else f"{place} open\n")
    return int(bool(response.fault))


async def ping(call: Call) -> int:
    """Pods respond unless a policy denies all ports. The address of a Service never does."""
    flags, network = options("ping", "c# W# w# q", call.arguments, 1), machine_of(call).network
    host = "".join(flags.words)
    [response] = (found := await network.send(Request(HttpRequest("tcp", host, 0, "/", ""), CONNECT))).responses
    for note in found.notes:
        call.machine.report_gap(note)
    if response.fault is Fault.UNKNOWN_HOST:
        raise Failure(f"ping: bad address '{host}'")
    address, packets = network.address_of(host), max(0, flags.number("c", flags.number("w")))
    hosts = {
        each["status"].get(field) for each in network.fabric.objects.cached_list(POD) for field in ("podIP", "hostIP")
    }
    responds = response.fault is not Fault.TIMEOUT and address in {"127.0.0.1", network.address, *hosts}
    call.out(f"PING {host} ({address}): 56 data bytes\n")
    for number in islice(count(), packets or None):
        await call.machine.pace.sleep(min(1, number))
        if responds and "q" not in flags:
            call.out(f"64 bytes from {address}: seq={number} ttl=64 time=0.100 ms\n")
    totals = (
        f"{packets} packets transmitted, {packets * responds} packets received, {0 if responds else 100}% packet loss"
    )
    call.out(f"\n--- {host} ping statistics ---\n{totals}\n")
    return int(not responds)
