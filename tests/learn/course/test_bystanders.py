"""The end of a lesson deletes nothing that the user had before, of any kind."""

from kajitori.api.kinds import core
from kajitori.api.meta import is_deleting, name_of, uid_of
from kajitori.api.registry import BUILTIN, Registry
from tests.support.apiserver.every_kind import DOCUMENTS, NAMES
from tests.support.course import learning

LEFT_OUT = ("apiservices", "certificatesigningrequests", "ipaddresses", "nodes", "volumeattachments")
"""These need a server, a key or a machine."""


async def test_objects_of_every_kind_outlast_a_lesson():
    async with learning() as learner:
        client = learner.client
        await client.create(core.NAMESPACE, {"metadata": {"name": "team"}})
        await learner.clock.advance(1)
        created = {}
        for kind in Registry(BUILTIN):
            if {"create", "delete"} <= {*kind.verbs} and kind.stored_as is None and kind.plural not in LEFT_OUT:
                metadata = {"name": NAMES.get(kind.plural, f"lesson-{kind.plural}")}
                body = {"metadata": metadata, **DOCUMENTS.get((kind.group, kind.plural), {})}
                created[kind] = await client.create(kind, body, "team")
        await learner.start("deployments")
        await learner.call("endLesson")
        for kind, obj in created.items():
            found = await client.get(kind, name_of(obj), "team")
            assert uid_of(found) == uid_of(obj) and not is_deleting(found), kind.kind
