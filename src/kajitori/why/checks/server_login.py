"""A client's user, password, database or protocol differs from that of its server."""

import re
from collections.abc import Mapping
from dataclasses import replace
from urllib.parse import unquote

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import Container
from kajitori.why.facts.credentials import mask_for
from kajitori.why.facts.errors import LoggedError, list_failures
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.servers import find_servers, product_in, product_of
from kajitori.why.facts.settings import find_settings
from kajitori.why.facts.variables import Variable, is_newer, list_values_in_use, variables_of
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View

_PASSWORD = re.compile(
    r"(POSTGRES(QL)?|MYSQL|MARIADB|MONGO_INITDB|MONGODB|REDIS)(_ROOT)?_PASSWORD|RABBITMQ_DEFAULT_PASS"
)
_REQUIRED = re.compile(r"""requirepass[ =]["']?(?:\$[({]?(?P<variable>\w+)|(?P<value>[^\s"']+))""")
_IN_URL = re.compile(r"://[^:/@\s]*:(\S+)@")
_USER = re.compile(r"""(?:for user|role) ["']([^"']+)["']""")
_DATABASE = re.compile(r"""database "([^"]+)" does not exist|Unknown database '([^']+)'""")
_HTTP = re.compile(
    r"RemoteDisconnected|BadStatusLine|socket hang up|Empty reply|Parse Error|no valid HTTP|malformed HTTP"
)


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for client, failure in await list_failures(pod, view):
        if failure.known not in ("credentials", "no_password", "schema", "hangup"):
            continue
        servers = await find_servers(client, failure.line, view)
        if len(servers) == 1 and (found := await _compare(client, servers[0], failure, view)):
            mask, server = await mask_for(servers[0].pod, view), Ref.of(await view.workload_of(servers[0].pod))
            about = {name: mask.hide(str(each)) for name, each in found.parameters.items()}
            about |= {"container": client.name, "server": str(server)}
            root = server if found.case == "rotated" else None
            yield replace(found, parameters=about, evidence=[failure.evidence], root=root)


async def _compare(client: Container, server: Container, failure: LoggedError, view: View) -> Observation | None:
    theirs = await variables_of(server, view, with_secrets=True)
    if failure.known == "hangup":
        wanted, actual = "HTTP" if _HTTP.search(failure.line) else product_in(failure.line), product_of(server)
        return Observation("protocol", {"wanted": wanted, "actual": actual}) if "" != wanted != actual != "" else None
    if match := _DATABASE.search(failure.line):
        return _compare_name("database", match[1] or match[2], theirs, ("POSTGRES_DB", "MYSQL_DATABASE"))
    user = match[1] if (match := _USER.search(failure.line)) else "root"
    if user != "root" and (found := _compare_name("user", user, theirs, ("POSTGRES_USER", "MYSQL_USER"))):
        # A script may have created further users. PostgreSQL logs whether it has this one.
        text = "\n".join((failure.line, *(await log_of(server, view)).lines))
        if f'ole "{user}" does not exist' in text:
            return found
        return None if text.count(f'failed for user "{user}"') > 1 else replace(found, case="user/unconfirmed")
    if failure.known == "schema":
        return None
    required = await _find_required(server, product_of(server) or product_in(failure.line), theirs, view)
    return await _compare_passwords(client, server, required, view)


def _compare_name(case: str, wanted: str, theirs: Mapping[str, Variable], names: tuple[str, ...]) -> Observation | None:
    for name in (each for each in names if each in theirs and theirs[each].value != wanted.strip()):
        actual = f"in {_locate(name, theirs[name])}" if theirs[name].is_secret else theirs[name].value
        return Observation(case, {"wanted": wanted, "actual": actual})
    return None


async def _compare_passwords(
    client: Container, server: Container, required: Mapping[str, Variable], view: View
) -> Observation | None:
    variables = await variables_of(client, view, with_secrets=True)
    own = {name: each.value for name, each in variables.items() if re.search(r"(?i)pass|pwd", name)}
    own = {name: value for name, value in own.items() if not name.upper().endswith(("FILE", "PATH"))}
    own |= {name: unquote(match[1]) for name, each in variables.items() if (match := _IN_URL.search(each.value))}
    if not required or any("$(" in each.value for each in required.values()):
        return None
    about = {"other": " or ".join(required), "own": " or ".join(_locate(name, variables[name]) for name in own)}
    for each in required.values():
        # variable-value reports a password that is only quoted, encoded or followed by a line break.
        if any(each.resembles(one.value) for one in variables.values()) or each.value in own.values():
            has_it = any(each.value in unquote(value) for value in await list_values_in_use(client, view))
            return Observation("rotated", about) if has_it and is_newer(each.source, server) else None
    if own:
        return None if any(value.startswith("$") for value in own.values()) else Observation("password", about)
    # It may have one in a file, in its command, or in a Secret that cannot be read.
    spec = str([client.words, client.spec.get("env"), client.spec.get("envFrom"), client.pod["spec"].get("volumes")])
    return None if re.search(r"(?i)secret|pass|-a\b|://\S*@", spec) else Observation("no_password", about)


async def _find_required(
    server: Container, product: str, theirs: Mapping[str, Variable], view: View
) -> dict[str, Variable]:
    """The passwords of a server, by the places that have them. Those of other products are for its own calls."""
    names = (name for name in theirs if _PASSWORD.fullmatch(name) and product_in(name) == product)
    found = {_locate(name, theirs[name]): theirs[name] for name in names}
    for setting in await find_settings(server, "", "", "requirepass", view):
        match = _REQUIRED.search(setting.text)
        if match and match["variable"] in theirs:
            found[_locate(match["variable"], theirs[match["variable"]])] = theirs[match["variable"]]
        elif match and match["value"]:
            found[f"{setting.name} (requirepass)"] = Variable(match["value"])
    return found


def _locate(name: str, variable: Variable) -> str:
    source = variable.source
    return f"{name} (key {variable.key} of {source['kind']} {name_of(source)})" if source else f"the variable {name}"
