"""The containers that serve a failing client."""

import re
from collections.abc import Sequence

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.why.facts.addresses import addresses_of
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.mounts import mounts_of
from kajitori.why.facts.services import pods_of, selects
from kajitori.why.facts.variables import variables_of
from kajitori.why.view import View

_SERVERS_MAX = 3
_HOST = re.compile(r"(?:^|@|//)([\w-]+)(?:$|[./]|:\d)")
_NO_ADDRESS = re.compile(r"(?i)(user(name)?|_db|database|password)$")
"""A user or a database is often named after the application, and so is its Service."""
_PRODUCTS = {
    "PostgreSQL": (r"psycopg|postgres|pg_hba|SCRAM|authentication failed for user|\" does not exist", 5432),
    "Redis": (r"redis|NOAUTH|WRONGPASS|READONLY|MISCONF|maxmemory|ERR AUTH", 6379),
    "MySQL": (r"mysql|mariadb|Access denied for user|Unknown database", 3306),
    "MongoDB": (r"mongo", 27017),
    "RabbitMQ": (r"amqp|rabbit|ACCESS_REFUSED", 5672),
}
"""The words by which an error or a container shows a product, and its usual port."""


async def find_servers(client: Container, error: str, view: View, further: Sequence[Object] = ()) -> list[Container]:
    """One for each Service that the client names, also in a Secret, and each `further` one. Those that the error
    points to exclude the rest. Raises Unreadable."""
    pod, variables = client.pod, await variables_of(client, view, with_secrets=True)
    settings = (each for name, each in variables.items() if not _NO_ADDRESS.search(name) or ":" in each.value)
    hosts = {match[1] for each in settings for match in _HOST.finditer(each.value)}
    services = [*(each.service for each in await addresses_of(pod, view) if each.service), *further]
    services += [each for each in await view.some(core.SERVICE, namespace_of(pod)) if name_of(each) in hosts]
    others = {name_of(each): each for each in services if not selects(each, pod)}
    servers = {name: server for name, each in others.items() if (server := await _find_server(each, view))}
    if (product := product_in(error)) and product == product_of(client):
        # A database logs the failures of its clients in the same words, so only its primary can be meant.
        servers = {name: each for name, each in servers.items() if product_of(each) == product}
    named = [each for name, each in servers.items() if re.search(rf"(?<![\w.-]){re.escape(name)}[\"':/]", error)]
    alike = [each for each in servers.values() if product_of(each) == product != ""]
    return (named or alike or list(servers.values()))[:_SERVERS_MAX]


def product_in(text: str) -> str:
    return next((name for name, (words, _) in _PRODUCTS.items() if re.search(words, text, re.IGNORECASE)), "")


def product_at(port: int) -> str:
    return next((name for name, (_, usual) in _PRODUCTS.items() if usual == port), "")


def product_of(server: Container) -> str:
    """Empty unless it is a well-known database or broker."""
    if re.search(r"exporter|proxy|bouncer|pool|commander|insight|admin", server.spec.get("image", "")):
        return ""
    ports = {each["containerPort"] for each in server.spec.get("ports") or ()}
    by_port = next((name for name, (_, port) in _PRODUCTS.items() if port in ports), "")
    image = server.spec.get("image", "").rpartition("/")[2]
    programs = re.findall(r"\b(?:redis-server|postgres(?= -)|mysqld|mongod)\b", server.command_text)
    return product_in(" ".join((image, *programs))) or by_port


def has_lasting_data(server: Container) -> bool:
    return any(each.volume.keys() & {"persistentVolumeClaim", "hostPath"} for each in mounts_of(server))


async def _find_server(service: Object, view: View) -> Container | None:
    for pod in (await pods_of(service, view))[:1]:
        running = [each for each in containers(pod) if each.spec in pod["spec"]["containers"]]
        return max(running, key=lambda each: bool(product_of(each)), default=None)
    return None
