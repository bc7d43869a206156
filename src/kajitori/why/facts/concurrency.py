"""Whether a server works on only one request at a time."""

import re

from kajitori.kit.translations import Message
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import Container
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.settings import find_settings
from kajitori.why.view import View

_WORKERS = r"(?:workers|(?<!num_)threads|concurrency|max.children|(?<!\S)-w)\W{1,3}(\d+)\b"
_CONNECTIONS = r"(?<!min.)(?:pool(?:.?max)?(?:.?size)?|max.?(?:open.?)?conn(?:ection)?s)\W{1,3}(\d+)\b"


async def has_one_worker(container: Container, view: View) -> bool:
    """A default gunicorn serves one request at a time."""
    if text := "\n".join((await log_of(container, view)).lines).partition("Using worker: ")[2]:
        return text.startswith("sync") and text.count("Booting worker") - text.count("WORKER TIMEOUT") <= 1
    command = container.command_text
    has_one = re.search(r"gunicorn.* (-w|--workers)[ =]?1\b", command)
    return bool(has_one) and not re.search("--threads|-k |-class", command)


async def find_single_lane(container: Container, view: View) -> Evidence | None:
    """Quote the settings that allow it only one worker, or only one connection to its server."""
    label = Message(t"related settings of container {container.name}")
    for topic in (_WORKERS, _CONNECTIONS):
        settings = await find_settings(container, "", "", topic, view)
        counts = {count for each in settings for count in re.findall(topic, each.text, re.IGNORECASE)}
        # One process of an asynchronous server takes many requests.
        is_asynchronous = topic is _WORKERS and re.search("uvicorn|gevent|-k |-class", container.command_text)
        if counts == {"1"} and not is_asynchronous:
            return Evidence(label, "\n".join(map(str, settings)))
    return container.quote_command() if await has_one_worker(container, view) else None
