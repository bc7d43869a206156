"""`kubectl events`."""

from contextlib import aclosing

from kajitori.api.columns.cells import at
from kajitori.api.meta import Object, namespace_of
from kajitori.api.values.durations import time_since
from kajitori.learn.shell.kubectl.command import Kubectl
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.tabs import Columns


def interval(event: Object, now_s: float) -> str:
    first = time_since(event.get("eventTime") or event.get("firstTimestamp"), now_s)
    if series := event.get("series"):
        return f"{time_since(series.get('lastObservedTime'), now_s)} (x{series.get('count', 0)} over {first})"
    if event.get("count", 0) > 1:
        return f"{time_since(event.get('lastTimestamp'), now_s)} (x{event['count']} over {first})"
    return first


async def events(k: Kubectl) -> None:
    types = [each.lower() for each in k.flags.listed("types")]
    if not {"normal", "warning"}.issuperset(types):
        raise Error("valid --types are Normal or Warning")
    fields, columns = "", Columns()
    if "for" in k.flags:
        word, _, name = k.flags.text("for").partition("/")
        if not word or not name or "/" in name:
            raise Error("--for must be in resource/name form")
        kind = await k.kind(word)
        fields = (
            f"involvedObject.kind={kind.kind},involvedObject.apiVersion={kind.api_version},involvedObject.name={name}"
        )
    headers = [["NAMESPACE", "LAST SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE"]] * (not k.flags.is_on("no-headers"))

    def show(found: list[Object]) -> bool:
        if rows := [_row(k, each) for each in found if not types or each.get("type", "").lower() in types]:
            k.call.out(columns.text(row[not k.all_namespaces :] for row in (*headers, *rows)))
            headers.clear()
        return bool(rows)

    path = "/api/v1/events" if k.all_namespaces else f"/api/v1/namespaces/{k.namespace}/events"
    listed = await k.read(path, fieldSelector=fields)
    if not show(sorted(listed.get("items") or (), key=_last_seen)):
        k.note("No events found." if k.all_namespaces else f"No events found in {k.namespace} namespace.")
    if k.flags.is_on("watch"):
        since = listed["metadata"]["resourceVersion"]
        async with aclosing(k.watch(path, fieldSelector=fields, resourceVersion=since)) as changes:
            async for change, event in changes:
                show([event] * (change != "DELETED"))


def _last_seen(event: Object) -> str:
    return str(at(event, "series.lastObservedTime") or event.get("lastTimestamp") or event.get("eventTime")).rstrip("Z")


def _row(k: Kubectl, event: Object) -> list[str]:
    subject = f"{at(event, 'involvedObject.kind', '')}/{at(event, 'involvedObject.name', '')}"
    what = [event.get("type", ""), event.get("reason", ""), subject, event.get("message", "").strip()]
    return [namespace_of(event), interval(event, k.clock.now()), *what]
