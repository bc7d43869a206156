"""ip, ifconfig, netstat and ss, which show a pod's address and ports."""

from ipaddress import ip_address

from kajitori.kit.tables import aligned
from kajitori.kit.translations import Message
from kajitori.learn.containers.machine import machine_of, not_simulated
from kajitori.learn.shell.call import Call


def _mac_address(address: str) -> str:
    return ":".join(f"{byte:02x}" for byte in (0x0A, 0x58, *ip_address(address).packed[-4:]))


async def ip(call: Call) -> int:
    subject, *rest = [each for each in call.arguments if each not in ("-4", "show", "dev")] or [""]
    if not (subject and "address".startswith(subject)) or rest not in ([], ["lo"], ["eth0"]):
        raise not_simulated(call, f"ip {' '.join(call.arguments)}")
    address = machine_of(call).network.address
    devices = {
        "lo": "1: lo: <LOOPBACK,UP,LOWER_UP> mtu 65536\n    inet 127.0.0.1/8 scope host lo\n",
        "eth0": "2: eth0: <BROADCAST,MULTICAST,UP,LOWER_UP> mtu 1500\n"
        f"    link/ether {_mac_address(address)} brd ff:ff:ff:ff:ff:ff\n    inet {address}/24 scope global eth0\n",
    }
    call.out("".join(devices[name] for name in rest or devices))
    return 0


async def ifconfig(call: Call) -> int:
    if (names := [each for each in call.arguments if each != "-a"]) not in ([], ["lo"], ["eth0"]):
        raise not_simulated(call, f"ifconfig {' '.join(call.arguments)}")
    address = machine_of(call).network.address
    devices = {
        "eth0": f"Ethernet  HWaddr {_mac_address(address).upper()}\n{'':10}inet addr:{address}  Mask:255.255.255.0",
        "lo": f"Local Loopback\n{'':10}inet addr:127.0.0.1  Mask:255.0.0.0",
    }
    call.out("".join(f"{name:10}Link encap:{devices[name]}\n\n" for name in names or devices))
    return 0


async def netstat(call: Call) -> int:
    """A request holds no connection open, so there are only servers."""
    letters = set("".join(call.arguments))
    if not (letters <= set("-alnptu") and letters & set("al")):
        raise not_simulated(call, f"netstat {' '.join(call.arguments)}".strip())
    call.out(f"Active Internet connections ({'servers and established' if 'a' in letters else 'only servers'})\n")
    call.out(f"Proto Recv-Q Send-Q {'Local Address':24}{'Foreign Address':24}State\n")
    for port in sorted(machine_of(call).network.listeners) if "t" in letters or "u" not in letters else ():
        call.out(f"tcp        0      0 {f'0.0.0.0:{port}':24}{'0.0.0.0:*':24}LISTEN\n")
    return 0


async def ss(call: Call) -> int:
    """Like `netstat`, for TCP."""
    letters = set("".join(call.arguments))
    if not (letters <= set("-alnptu") and letters & set("al") and "t" in letters):
        raise not_simulated(call, f"ss {' '.join(call.arguments)}".strip())
    if "p" in letters:
        call.machine.report_gap(Message("ss: the processes of sockets"))
    rows = [("Netid", "State", "Recv-Q", "Send-Q", "Local Address:Port", "Peer Address:Port")]
    ports = sorted(machine_of(call).network.listeners)
    rows += [("tcp", "LISTEN", "0", "511", f"0.0.0.0:{port}", "0.0.0.0:*") for port in ports]
    call.out("".join(f"{line}\n" for line in aligned(row if "u" in letters else row[1:] for row in rows)))
    return 0
