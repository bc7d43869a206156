"""The firewalls of machines, and the commands that open their ports."""

FIREWALLD, IPTABLES, NFTABLES, UFW = "firewalld", "iptables", "nftables", "ufw"


def allow_command(firewall: str, port: int) -> str:
    """Return the command that lets other machines connect to a TCP port. For nftables, it has Debian's names."""
    commands = {
        FIREWALLD: f"firewall-cmd --add-port={port}/tcp",
        IPTABLES: f"iptables -I INPUT -p tcp --dport {port} -j ACCEPT",
        UFW: f"ufw allow {port}/tcp",
    }
    return commands.get(firewall, f"nft insert rule inet filter input tcp dport {port} accept")
