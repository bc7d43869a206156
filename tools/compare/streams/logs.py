"""The cases of container logs.

Times differ between two runs. So the cases with options read the same file on both sides, which a pod has written over
its own log. The others read what the runtime has written.
"""

import re
from collections.abc import Iterator
from functools import partial
from itertools import product

from kajitori.api.kinds.core import POD
from kajitori.kit.http_parser import Message, read_response
from tools.compare.streams.channels import connect
from tools.compare.streams.sessions import completed, run
from tools.compare.streams.side import (
    BODY_BYTES_MAX,
    OWN_NAMESPACE,
    Case,
    Side,
    container,
    show,
    show_rejection,
    state_of,
)

FILES = {
    "whole": (
        b"2020-01-01T00:00:01Z stdout F no fraction\n"
        b"2020-01-01T00:00:01.5Z stderr F  two  spaces \n"
        b"2020-01-01T00:00:01.12345678Z stdout F \n"
        b"2020-01-01T00:00:01.999999999Z stdout P begins before, \n"
        b"2020-01-01T00:00:02Z stdout F and ends after\n"
        b"2020-01-01T09:00:02.25+09:00 stdout F 10%\r20%\r\n"
        b"2020-01-01T00:00:03.000000001Z stdout F \xff\xfe\x00 \xe8\x88\xb5\n"
        b"2020-01-01T00:00:04.1Z stdout P " + b"x" * 70_000 + b"\n"
        b"2020-01-01T00:00:04.2Z stderr F between\n"
        b"2020-01-01T00:00:04.3Z stdout P:tag more\n"
        b"2020-01-01T00:00:04.4Z stdout F end\n"
        b"2120-01-01T00:00:05Z stdout P no newline\n"
    ),
    "damaged": (
        b"2020-01-01T00:00:01Z stdout F first\n"
        b"\x00\x00\x002020-01-01T00:00:02Z stdout F after a power failure\n"
        b"2020-13-01T00:00:02Z stdout F no such month\n"
        b"2020-01-01T00:00:02Z stdin F no such stream\n"
        b"2020-01-01T00:00:02Z stdout P \n"
        b"2020-01-01T00:00:03Z stdout F after an empty part\n"
        b"2020-01-01T00:00:03Z stdout F\n"
        b"\n"
        b"2020-01-01T00:00:04Z stdout F after an empty line\n"
        b"2020-01-01T00:00:04Z stdout F last\n"
        b"2020-01-01T00:00:05Z stdout F cut o"
    ),
}
_CHOICES = (
    ("", "follow=true"),
    ("", "timestamps=true"),
    ("", "tailLines=0", "tailLines=2", "tailLines=99"),
    ("", "sinceTime=2020-01-01T00:00:02Z", "sinceSeconds=60"),
    ("", "limitBytes=40"),
)
QUERIES = ["&".join(filter(None, chosen)) for chosen in product(*_CHOICES)]
_ODD_QUERIES = """
    timestamps timestamps=True timestamps=yes timestamps=0 timestamps=False previous=true previous=yes pretty=true
    tailLines=-1 tailLines=x tailLines= tailLines=%2B1 tailLines=1&tailLines=2 tailLines=9223372036854775807
    tailLines=9223372036854775808 limitBytes=0 limitBytes=1.5 sinceSeconds=0 tailLines=-1&limitBytes=-1
    sinceTime= sinceTime=yesterday sinceTime=2020-01-01T00:00:01.7Z sinceTime=2020-01-01T09:00:03%2B09:00
    sinceTime=2020-01-01T00:00:02 sinceSeconds=1&sinceTime=2020-01-01T00:00:02Z stream=Stderr container=main
    container=other container=other&limitBytes=0 insecureSkipTLSVerifyBackend=true
"""
_ACCEPTED = ("*/*", "application/json", "text/plain", "text/plain,*/*")
_WRITES = r"seq 500; printf 'a\rb\r\n\n\377\000\n'; head -c 40000 /dev/zero; printf '\nno newline'"
_FILL = "yes $(seq -s, 1000) | head -c"
_WAIT = "until [ -e /go ]; do sleep 0.2; done"
_TIMESTAMP = re.compile(rb"^[0-9T:-]{19}\.[0-9]{9}(Z|[+-][0-9:]{5}) ", re.MULTILINE)


def show_log(body: bytes | bytearray) -> str:
    return show(body, 40)


def _describe(response: Message) -> str:
    return show_log(response.body) if response.status == 200 else show_rejection(response)


async def _start_with_own_log(side: Side, name: str, script: str) -> str:
    """The script finds its log file in $log."""
    mounts = [{"name": "logs", "mountPath": "/logs"}]
    main = container(f"log=$(echo /logs/{OWN_NAMESPACE}_{name}_*/main)/0.log; {script}", volumeMounts=mounts)
    return await side.start(name, main, volumes=[{"name": "logs", "hostPath": {"path": "/var/log/pods"}}])


async def _with_file(name: str, side: Side) -> str:
    await _start_with_own_log(side, name, f"{_WAIT}; cat /file >$log")
    await run(side, name, f"head -c {len(FILES[name])} >/file; touch /go", FILES[name])
    await side.wait_for(name, lambda pod: "terminated" in state_of(pod))
    return name


async def _with_output(name: str, side: Side) -> str:
    return await side.start(name, container(_WRITES, tty=name == "tty"), "terminated")


async def _unscheduled(side: Side) -> str:
    return await side.create("unscheduled", container(""), nodeName="", schedulerName="none")


async def _initializing(side: Side) -> str:
    init = [container("echo init; sleep 9999", name="init")]
    await side.create("initializing", container(""), container("", name="second"), initContainers=init)
    await side.wait_for("initializing", lambda pod: "running" in str(pod["status"].get("initContainerStatuses")))
    return "initializing"


async def _read(pod: Case, query: str, side: Side, **headers: str) -> str:
    return _describe(await side.get(f"{await side.shared(pod)}/log?{query}", **headers))


async def _read_output(pod: Case, query: str, side: Side) -> str:
    return show_log(_TIMESTAMP.sub(b"TIME ", (await side.get(f"{await side.shared(pod)}/log?{query}")).body))


async def _read_websocket(pod: Case, via: str, side: Side) -> str:
    async with connect(side, f"{await side.shared(pod)}/log", via, {}) as session:
        await session.receive()
        return f"{show_log(session.received[0])} close={session.close_code}"


async def _content_type(side: Side) -> str:
    response = await side.get(f"{await side.shared(completed)}/log")
    return next(value for name, value in response.headers if name.lower() == "content-type")


async def _follow(side: Side, pod: str) -> str:
    """Follows a log to its end. The container waits for the file /go after its first line."""
    async with side.kubectl("logs", "--follow", pod) as output:
        first = await output.readline()
        await run(side, pod, "touch /go")
        return show_log(first + await output.read())


async def _rotation(side: Side) -> str:
    rotated = "until [ -e $log.2* -a -e $log ]; do sleep 0.2; done; sleep 3"
    # The last lines pass the limit of 10 MiB. Upstream's kubelet skips what it has not read at the rotation.
    fill = f"{_FILL} 10300000; sleep 10; {_FILL} 200000; echo"
    pod = await _start_with_own_log(side, side.new_name(), f"echo first; {_WAIT}; {fill}; {rotated}; echo last")
    return f"followed {await _follow(side, pod)}, then {_describe(await side.get(f'{pod}/log'))}"


async def _restart(side: Side) -> str:
    script = "[ -e /dev/shm/ran ] && echo again && sleep 9999; touch /dev/shm/ran"
    script = f"{script}; echo first; {_WAIT}; printf last; exit 1"
    pod = await side.start(side.new_name(), container(script), restartPolicy="OnFailure")
    followed = await _follow(side, pod)
    await side.wait_for(pod, lambda found: "running" in state_of(found) and "'restartCount': 1" in str(found["status"]))
    await side.wait_for_log(pod, b"again")
    logs = [_describe(await side.get(f"{pod}/log?{query}")) for query in ("", "previous=true&follow=true")]
    return f"followed {followed}, then {logs[0]}, previous {logs[1]}"


async def _deletion(side: Side) -> str:
    main = container("trap 'echo last; exit' TERM; echo first; sleep 9999 & wait")
    pod = await side.start(side.new_name(), main, terminationGracePeriodSeconds=60)
    async with side.kubectl("logs", "--follow", pod) as output:
        first = await output.readline()
        await side.client.delete(POD, pod, OWN_NAMESPACE)
        return show_log(first + await output.read())


async def _large(side: Side) -> str:
    return await side.start("large", container(f"{_FILL} 10000000"), "terminated")


async def _read_slowly(length: int, side: Side) -> str:
    async with side.request(f"{await side.shared(_large)}/log?limitBytes={length}", {}, slow=True) as (reader, _):
        return _describe(await read_response(reader, BODY_BYTES_MAX))


def cases() -> Iterator[tuple[str, Case]]:
    files = {name: partial(_with_file, name) for name in FILES}
    for name, query in [
        *product(FILES, QUERIES),
        *product(["whole"], _ODD_QUERIES.split()),
        ("damaged", "tailLines=3"),
    ]:
        yield f"log {name}?{query}", partial(_read, files[name], query)
    for accepted in _ACCEPTED:
        yield f"log accept {accepted}", partial(_read, completed, "", Accept=accepted)
    for via in ("ws:binary", "ws:base64.binary"):
        yield f"log {via}", partial(_read_websocket, files["whole"], via)
    for name in ("output", "tty"):
        pod = partial(_with_output, name)
        for query in ("", "timestamps=true", "tailLines=2", "follow=true&timestamps=true&sinceSeconds=9999"):
            yield f"log {name}?{query}", partial(_read_output, pod, query)
    for query in ("", "container=main", "container=init"):
        yield f"log initializing?{query}", partial(_read, _initializing, query)
    for query in ("", "tailLines=-1"):
        yield f"log unscheduled?{query}", partial(_read, _unscheduled, query)
    yield "log content-type", _content_type
    yield from {"follow rotation": _rotation, "follow restart": _restart, "follow deletion": _deletion}.items()
    for megabytes in (5, 7, 8, 9):
        yield f"slow log {megabytes}MB", partial(_read_slowly, megabytes * 1_000_000)
