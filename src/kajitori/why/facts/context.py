"""Relates an error in a log to the spec of its container, and to the server that has sent it."""

import re
from contextlib import suppress
from itertools import takewhile
from typing import NamedTuple

from kajitori.api.kinds import core
from kajitori.api.meta import name_of
from kajitori.kit.translations import Message
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.access_log import find_failed_request
from kajitori.why.facts.addresses import servers_named_by
from kajitori.why.facts.containers import Container
from kajitori.why.facts.credentials import mask_for
from kajitori.why.facts.errors import KNOWN_ERRORS, LoggedError
from kajitori.why.facts.log_text import is_success
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.servers import find_servers, has_lasting_data, product_of
from kajitori.why.facts.services import selects
from kajitori.why.facts.settings import describe_identity, describe_volumes, find_inputs, find_settings
from kajitori.why.facts.severity import Severity, severity_of
from kajitori.why.facts.variables import variables_of
from kajitori.why.view import Unreadable, View

_TOPICS = {
    "heap": r"-Xm[xs]|MaxRAM|Metaspace|max.old.space|GOMEMLIMIT",
    "proxy": r"^(https?|no|all)_proxy=",
    "credentials": r"^\w*(user(name)?|pass(word)?|token|api_?key)=|requirepass|masterauth",
    "no_password": r"^\w*pass(word)?=|requirepass",
    "needless_password": r"^\w*pass(word)?=",
    "protocol": r"ssl|tls|https://|rediss://",
    "untrusted_certificate": r"ca.?(cert|bundle|file)|ssl_cert|sslmode|truststore",
    "connections": r"max.?(connections|clients)|pool",
    "pool": r"pool|overflow|max.?(children|conn)",
    "transaction_lock": r"lock.?(wait.)?timeout",
    "signature": r"^\w*(secret|signing|jwt)\w*=",
    "origin": r"allowed.?hosts|trusted.?origins|proxy_set_header host|(base|root|site).?url",
    "large_header": r"buffer",
    "server_memory": r"maxmemory",
    "server_disk": r"^(--)?(dir|save)\b",
    "replica": r"replicaof|slaveof|read.only",
    "host_rule": r"protected-mode|^host(ssl)? |^(--)?bind ",
    "module": r"^(PYTHON|NODE_|CLASS)PATH=",
    "not_run": r"^(LD_LIBRARY_)?PATH=",
    "option": r"^\w*_OPT(ION)?S=",
    "time_zone": r"^TZ=",
    "too_large": r"max_body_size|max.?(content|request|file|upload).?(length|size)",
    "slow_server": r"timeout",
    "query_timeout": r"statement.?timeout|execution.?time",
    "worker_timeout": r"timeout",
    "not_found": r"proxy_pass|\b(root|alias|try_files|location) ",
    "file": r"(^|[{;] )(root|alias|try_files) ",
    "access_rule": r"\b(allow|deny|limit_req\w*|limit_conn\w*) ",
    "index": r"\b(root|alias|index) ",
    "resolver": r"proxy_pass",
    "silent_resolver": r"(^|[{;] )resolver ",
    "short_name": r"proxy_pass|^(resolver|set \$)",
    "open_files": r"worker_connections|nofile",
}
"""The settings that can cause a known error, in a client or in its server."""
SERVER_ERRORS = (
    *("credentials", "no_password", "protocol", "connections", "server_memory", "server_disk", "replica", "host_rule"),
    *("schema", "grant", "extension", "not_found", "slow_server", "hangup", "server_error", "too_large"),
    *("query_timeout", "transaction_lock"),
)
"""The known errors that a server has sent."""
_OF_AN_IDENTITY = (
    "permission",
    "capability",
    "privileged_port",
    "unknown_user",
    "database_file",
    "as_root",
    "ownership",
)
_WITHOUT_SUBJECT = ("", "option", "module", "attribute", "connection", "file", "syntax", "url", "scheme", "port_number")
"""The errors that say too little by themselves."""
_SOURCE_LINE = re.compile(r"environ\b|getenv|process\.env|^    \w.*\w\[['\"]")
_LINES_QUOTED, _COMMAND_MAX = 3, 600


class Context(NamedTuple):
    """`names` lists the settings that the error refers to, and is empty if there are none."""

    names: str
    evidence: list[Evidence]
    root: Ref | None
    """The server or its Service, if that has to change and not the container."""


async def context_of(container: Container, failure: LoggedError, view: View) -> Context:
    log, topic = await log_of(container, view), _TOPICS.get(failure.known, "")
    code = "\n".join(filter(_SOURCE_LINE.search, log.lines))
    # A value that the error shows as a credential must not be quoted from its variable.
    error = (await mask_for(container.pod, view)).hide(failure.line)
    settings = await find_settings(container, error, code, topic, view)
    is_open = not settings and failure.known in _WITHOUT_SUBJECT
    inputs = await find_inputs(container, error, code, view) if is_open and error else []
    lines = [*map(str, (*settings, *inputs)), *await describe_volumes(container, failure.line, view)]
    lines += describe_identity(container) if failure.known in _OF_AN_IDENTITY else []
    limit = container.limit("memory")
    lines += [f"memory limit: {limit}"] if limit and failure.known in ("heap", "child_killed") else []
    if failure.variable:
        lines.append(f"its variables: {listed(await variables_of(container, view, with_secrets=True))}")
    evidence = [Evidence(Message(t"related settings of container {container.name}"), "\n".join(lines))]
    if is_open and len(container.command_text) <= _COMMAND_MAX:
        evidence.append(container.quote_command())
    with suppress(Unreadable):
        for server in await find_servers(container, failure.line, view) if failure.known in SERVER_ERRORS else ():
            evidence += await _describe_server(server, failure.known, view)
    return Context(
        listed(each.name for each in settings) if settings else "", evidence, await _find_root(container, failure, view)
    )


async def _find_root(client: Container, failure: LoggedError, view: View) -> Ref | None:
    """None unless the error is one that only its sender can end, and there is one server that can have sent it."""
    if not (kind := KNOWN_ERRORS.get(failure.known, {}).get("root")):
        return None
    with suppress(Unreadable):
        # The address may be in its image, and then only its lookups show the server.
        named = [await view.find(core.SERVICE, e.name, e.namespace) for e in await servers_named_by(client.pod, view)]
        servers = await find_servers(client, failure.line, view, list(filter(None, named)))
        if len(servers) == 1 and kind == "server":
            return Ref.of(await view.workload_of(servers[0].pod))
        if len(servers) == 1:
            return next((Ref.of(each) for each in named if each and selects(each, servers[0].pod)), None)
    return None


async def _describe_server(server: Container, known: str, view: View) -> list[Evidence]:
    """A server may log its own credentials, which the mask of its client does not know."""
    mask, log = await mask_for(server.pod, view), await log_of(server, view)
    settings = await find_settings(server, "", "", _TOPICS.get(known, ""), view)
    # What it has logged before it was ready for clients is not about them.
    latest = list(takewhile(lambda each: not is_success(each), reversed(log.statements[-10:])))[::-1]
    errors = [each for each in latest if severity_of(each) >= Severity.TROUBLE and "WARNING" not in each]
    errors = list(dict.fromkeys([*errors, find_failed_request(log)]))[-_LINES_QUOTED:]
    lines = list(map(str, settings))
    if known == "schema" and product_of(server) and not has_lasting_data(server):
        lines.append(f"it has no claim, so its data is only from after its start at {server.started_at}")
    return [
        Evidence(Message(t"related settings of its server {name_of(server.pod)}"), mask.hide("\n".join(lines))),
        Evidence(log.source, mask.hide("\n".join(errors).strip())),
    ]
