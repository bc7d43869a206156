"""The content of /etc/hosts for a pod's containers."""

from kajitori.api.meta import Object

_LOCAL = """127.0.0.1\tlocalhost
::1\tlocalhost ip6-localhost ip6-loopback
fe00::0\tip6-localnet
fe00::0\tip6-mcastprefix
fe00::1\tip6-allnodes
fe00::2\tip6-allrouters
"""


HOSTNAME_LENGTH_MAX = 64
"""The longest host name that the kernel accepts."""


class LongHostname(Exception):
    """The pod's FQDN is too long for a host name. The message goes into the FailedCreatePodSandBox event."""


def hosts_text(pod: Object, ips: tuple[str, ...], hostname: str, domain: str, host_file: str) -> str:
    """Return the content of a pod's /etc/hosts. Pods with `hostNetwork` get `host_file`, the text of the node's."""
    if pod["spec"].get("hostNetwork"):
        text = "# Kubernetes-managed hosts file (host network).\n" + host_file
    else:
        text = "# Kubernetes-managed hosts file.\n" + _LOCAL
        names = f"{hostname}.{domain}\t{hostname}" if domain else hostname
        text += "".join(f"{ip}\t{names}\n" for ip in ips)
    aliases = pod["spec"].get("hostAliases") or ()
    if aliases:
        text += "\n# Entries added by HostAliases.\n"
        text += "".join(f"{alias['ip']}\t" + "\t".join(alias.get("hostnames") or ()) + "\n" for alias in aliases)
    return text


def with_node(host_file: str, ip: str, name: str) -> str:
    """Return the text of the machine's /etc/hosts, with a line for the node's name added if it has none."""
    if name in host_file.split():
        return host_file
    return f"{host_file.rstrip()}\n{ip}\t{name}\n".lstrip()  # an empty file gets no blank first line


def pod_hostname(pod: Object, cluster_domain: str) -> tuple[str, str]:
    """The host name (at most 63 characters), and the domain it is in, "" when the pod has no subdomain."""
    spec = pod["spec"]
    if override := spec.get("hostnameOverride"):
        return override, ""
    # The cut may leave a "-" or "." at the end, which a host name must not have.
    hostname = (spec.get("hostname") or pod["metadata"]["name"])[:63].rstrip("-.")
    subdomain = spec.get("subdomain")
    domain = f"{subdomain}.{pod['metadata']['namespace']}.svc.{cluster_domain}" if subdomain else ""
    return hostname, domain


def kernel_hostname(pod: Object, cluster_domain: str) -> str:
    """The host name of the sandbox's UTS namespace; raises LongHostname."""
    hostname, domain = pod_hostname(pod, cluster_domain)
    if not domain or not pod["spec"].get("setHostnameAsFQDN"):
        return hostname
    name = f"{hostname}.{domain}"
    if len(name) > HOSTNAME_LENGTH_MAX:
        raise LongHostname(
            f"failed to construct FQDN from pod hostname and cluster domain, FQDN {name} is too long "
            f"({HOSTNAME_LENGTH_MAX} characters is the max, {len(name)} characters requested)"
        )
    return name
