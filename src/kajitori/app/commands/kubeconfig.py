"""`kajitori kubeconfig` prints the administrator's kubeconfig for use on other machines."""

from pathlib import Path
from urllib.parse import urlsplit

import yaml

from kajitori.cluster.credentials.prepare import alternative_names
from kajitori.cluster.datadir.known_servers import read_servers
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.node_ip import reached_at
from kajitori.cluster.datadir.record import require_server
from kajitori.cluster.datadir.sandbox import HOST_ADDRESS
from kajitori.kit.errors import CommandError


def kubeconfig_text(data_dir: Path, server: str) -> str:
    """The administrator's kubeconfig for use on other machines. Raises CommandError.

    A kubeconfig's context has one server, so every further server gets a context of its own.
    """
    layout = Layout(data_dir)
    record = require_server(layout)
    is_sandboxed = layout.sandbox.root.is_dir()
    url = server or f"https://{f'127.0.0.1:{record.port}' if is_sandboxed else reached_at(record)}"
    host = urlsplit(url).hostname
    if not url.startswith("https://") or not host:
        raise CommandError(f"--server {server}: must be https://HOST:PORT")
    if host not in {*([HOST_ADDRESS] * is_sandboxed), *(name.lower() for name in alternative_names(record))}:
        raise CommandError(
            f"the API server's certificate is not valid for {host}: run `kajitori restart --tls-san {host}`"
        )
    document = yaml.safe_load(layout.kubeconfig.read_text("utf-8"))
    cluster = document["clusters"][0]["cluster"]
    cluster["server"] = url
    others = (
        []
        if server or is_sandboxed or not record.has_switch
        else [f"https://{other}" for other in read_servers(layout.servers)]
    )
    for other in others:
        if other != url:
            name = str(urlsplit(other).hostname)
            document["clusters"].append({"name": name, "cluster": {**cluster, "server": other}})
            context = {**document["contexts"][0]["context"], "cluster": name}
            document["contexts"].append({"name": f"{context['user']}@{name}", "context": context})
    return yaml.safe_dump(document, sort_keys=False)
