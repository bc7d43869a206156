"""An incomplete view is never a clean result, and reads overlap within a limit."""

import asyncio

from kajitori.api.errors import Forbidden, InternalError, NotFound, TooManyRequests
from kajitori.client.interface import Disconnected
from kajitori.why.questions import Question, respond
from kajitori.why.view import View
from tests.why.catalogue.manifests import WEB, app, service


class Flaky:
    """Fails the lists of one kind, or the logs."""

    log_code = 500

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
            return self.log_code, {}, b"no route to the kubelet"
        return await self._client.raw(method, path, *arguments, **options)


async def test_any_failed_read_makes_the_result_unknown(cluster):
    async def ask(client, *words):
        return await respond(Question(words=words), View(client, cluster.clock), "default")

    await cluster.apply([WEB, service()])
    await cluster.advance(5)
    errors = (TooManyRequests("busy"), InternalError("lost"), Disconnected("reset"))
    for words in ((), ("deploy/web",)):
        sound = Flaky(cluster.client)
        assert (await ask(sound, *words)).exit_code("progressing") == 0
        assert words or sound.most == 16
        for number, name in enumerate(["log", *sorted(sound.listed)]):
            response = await ask(Flaky(cluster.client, name, errors[number % 3]), *words)
            assert (response.exit_code("never"), response.result.state) == (3, "unknown"), response.text()
            assert " read: " in str(response.document() if words else response.document()["notes"])
    assert (await ask(Flaky(cluster.client, "nodes", Forbidden("no")))).exit_code("unknown") == 0
    assert (await ask(Flaky(cluster.client, "pods", Forbidden("no")))).exit_code("broken") == 1


async def test_the_errors_of_a_proxy_are_failed_reads(cluster):
    await cluster.apply([WEB])
    await cluster.advance(5)
    for name in ("pods", "nodes", "deployments", "log"):
        client = Flaky(cluster.client, name, NotFound("no route"))
        client.log_code = 408
        assert (await respond(Question(), View(client, cluster.clock), "default")).exit_code("never") == 3, name


async def test_a_connection_between_pods_is_unknown_after_a_failed_read(cluster):
    await cluster.apply([app(name=name, kind="Pod") for name in "ab"])
    await cluster.advance(5)
    view = View(cluster.client, cluster.clock)
    question = Question(words=["pod/a"], to="b:8080")
    assert (await respond(question, view, "default")).result.ok
    view.record_failure("policies could not be read")
    assert (await respond(question, view, "default")).result.state == "unknown"


async def test_a_lost_connection_to_a_container_is_a_failed_read(cluster):
    def upgrade(*_arguments):
        raise Disconnected("reset")

    await cluster.apply([WEB, service()])
    await cluster.advance(5)
    response = await respond(Question(words=["svc/web"]), View(cluster.client, cluster.clock, upgrade), "default")
    assert (response.exit_code("never"), response.result.state) == (3, "unknown")
