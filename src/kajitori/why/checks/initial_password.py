"""A database rejects the password of its own variable, which it reads only when its volume is empty."""

import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.errors import list_failures
from kajitori.why.facts.servers import find_servers, has_lasting_data
from kajitori.why.facts.variables import list_values_in_use, variables_of
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View

_INITIAL = re.compile(r"(POSTGRES(QL)?|MYSQL|MARIADB|MONGO_INITDB|MONGODB)(_ROOT)?_PASSWORD|RABBITMQ_DEFAULT_PASS")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for client, failure in await list_failures(pod, view):
        if failure.known != "credentials":
            continue
        values = await list_values_in_use(client, view)
        for server in filter(has_lasting_data, await find_servers(client, failure.line, view)):
            for name, each in (await variables_of(server, view, with_secrets=True)).items():
                is_shared = each.value in values or any(f":{each.value}@" in value for value in values)
                if _INITIAL.fullmatch(name) and is_shared:
                    root = Ref.of(await view.workload_of(server.pod))
                    about = {"container": client.name, "variable": name, "server": root}
                    yield Observation("kept", about, [failure.evidence], root=root)
