"""An incomplete view is never a clean result, and reads overlap within a limit."""

import asyncio

from kajitori.api.errors import Forbidden, InternalError, TooManyRequests
from kajitori.client.interface import Disconnected
from kajitori.why.questions import Question, respond
from kajitori.why.view import View
from tests.support.why import in_cluster
from tests.why.catalogue.manifests import WEB, service


class Flaky:
    """Fails the lists of one kind, or the logs."""

    def __init__(self, client, failing="", error=None):
        self.get, self._client, self._failing, self._error = client.get, client, failing, error
        self.listed, self.open, self.most = set(), 0, 0

    async def list(self, resource, *arguments, **options):
        self.listed.add(resource.plural)
        self.open += 1
        self.most = max(self.most, self.open)
        await asyncio.sleep(0)
        self.open -= 1
        if resource.plural == self._failing:
            raise self._error
        return await self._client.list(resource, *arguments, **options)

    async def raw(self, method, path, *arguments, **options):
        if self._failing == "log" and "/log?" in path:
            return 500, {}, b"no route to the kubelet"
        return await self._client.raw(method, path, *arguments, **options)


@in_cluster
async def test_any_failed_read_makes_the_result_unknown(cluster):
    async def ask(client, *words):
        return await respond(Question(words=words), View(client, cluster.clock), "default")

    await cluster.apply([WEB, service()])
    await cluster.advance(5)
    errors = (TooManyRequests("busy"), InternalError("lost"), Disconnected("reset"))
    for words in ((), ("deploy/web",)):
        sound = Flaky(cluster.client)
        assert (await ask(sound, *words)).exit_code("progressing") == 0
        assert words or sound.most == 8
        for number, name in enumerate(["log", *sorted(sound.listed)]):
            response = await ask(Flaky(cluster.client, name, errors[number % 3]), *words)
            assert (response.exit_code("never"), response.result.state) == (3, "unknown"), response.text()
            assert " read: " in str(response.document() if words else response.document()["notes"])
    assert (await ask(Flaky(cluster.client, "nodes", Forbidden("no")))).exit_code("unknown") == 0
    assert (await ask(Flaky(cluster.client, "pods", Forbidden("no")))).exit_code("broken") == 1
