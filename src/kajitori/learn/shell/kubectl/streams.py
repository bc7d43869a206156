"""`kubectl exec`, `attach` and `cp`, and the attaching of `run`. They need the playground's containers."""

import posixpath
from contextlib import suppress
from urllib.parse import quote

from kajitori.api.errors import BadRequest, InternalError, NotFound
from kajitori.api.meta import Object
from kajitori.api.objects.pods import is_terminal
from kajitori.kit.clock import within
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Containers, Failure, Inside
from kajitori.learn.shell.filesystem import DIRECTORY
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.logs import container_names, pod_of
from kajitori.learn.shell.kubectl.targets import select
from kajitori.learn.shell.streams import Input, Keyboard, Screen

_STATUSES = ("containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses")


def containers_of(k: Kubectl) -> Containers:
    if (context := k.call.context).containers is None:
        name = "run -i" if k.name == "run" else k.name
        problem = Message(
            t"`kubectl {name}` is not available here for this cluster: use the pod's page, or your own kubectl"
        )
        raise Error(context.translate(problem))
    return context.containers


async def select_one(k: Kubectl, word: str) -> Target:
    containers_of(k)
    if not word:
        raise Error("pod, type/name or --filename must be specified")
    targets = await select(k, [word if "/" in word else f"pods/{word}"])
    if k.errors:
        raise k.errors.pop()
    return targets[0]


async def authorize(k: Kubectl, pod: Target, subresource: str) -> None:
    """The API server checks permissions and admission before it finds that the request asks for no stream."""
    try:
        await k.write("POST", pod.path(subresource), b"")
    except BadRequest:
        return


async def _enter(k: Kubectl, word: str, subresource: str) -> tuple[Target, str, Inside]:
    pod = await pod_of(k, await select_one(k, word), is_quiet=True)
    if is_terminal(pod.obj):
        verb = "exec into" if subresource == "exec" else "attach"
        raise Error(f"cannot {verb} a container in a completed pod; current phase is {pod.obj['status']['phase']}")
    [name] = container_names(k, pod, k.flags.text("container"))
    await authorize(k, pod, subresource)
    if pod.obj["spec"].get("nodeName") and "running" not in _state_of(pod.obj, name):
        raise Error(f'Internal error occurred: unable to upgrade connection: container not found ("{name}")')
    return pod, name, containers_of(k).find(pod.obj, name)


def _state_of(pod: Object, name: str, which: str = "state") -> Object:
    statuses = (each for field in _STATUSES for each in pod["status"].get(field) or ())
    return next((each.get(which) or {} for each in statuses if each["name"] == name), {})


def _has_tty(k: Kubectl) -> bool:
    is_wanted = k.flags.is_on("tty") and k.flags.is_on("stdin")
    if is_wanted and not isinstance(k.call.stdin, Keyboard):
        k.note("Unable to use a TTY - input is not a terminal or the right kind of file")
        return False
    return is_wanted


async def execute(k: Kubectl) -> None:
    call, flags = k.call, k.flags
    if flags.words[1:] and not flags.rest:
        raise k.usage("exec [POD] [COMMAND] is not supported anymore. Use exec [POD] -- [COMMAND] instead")
    if flags.words and not flags.rest:
        raise Error("you must specify at least one command for the container")
    _, _, inside = await _enter(k, "".join(flags.words[:1]), "exec")
    plain = call.out.write if isinstance(call.out, Screen) else call.out
    out, err = (Screen(plain), plain) if _has_tty(k) else (plain, call.err)
    try:
        code = await inside.execute(flags.rest, call.stdin if flags.is_on("stdin") else Input.of(), out, err)
    except InternalError as error:
        raise Error(f"Internal error occurred: error executing command in container: {error}") from None
    if code:
        raise Failure(f"command terminated with exit code {code}", code)


async def _attach(k: Kubectl, inside: Inside, *, is_running: bool, replays: bool) -> int:
    if is_running and _has_tty(k) and not k.flags.is_on("quiet"):
        k.note("If you don't see a command prompt, try pressing enter.")
    return await inside.attach(
        k.call.stdin if k.flags.is_on("stdin") else None, k.call.out, k.call.err, replays=replays
    )


async def attach(k: Kubectl) -> None:
    _, _, inside = await _enter(k, "/".join(k.flags.words), "attach")
    await _attach(k, inside, is_running=True, replays=False)


async def attach_when_started(k: Kubectl, pod: Target, name: str) -> int:
    def has_started(found: Object | None) -> bool:
        if found is None:
            raise Error(f'pods "{pod.name}" not found')
        pod.obj = found
        return is_terminal(found) or bool(
            _state_of(found, name).keys() - {"waiting"} or _state_of(found, name, "lastState")
        )

    try:
        await within(k.clock, k.duration_s("pod-running-timeout", "1m"), k.until(pod, has_started))
    except TimeoutError:
        raise Error("timed out waiting for the condition") from None
    await authorize(k, pod, "attach")
    inside = containers_of(k).find(pod.obj, name)
    await k.clock.sleep(0.2)  # a short command ends before a real kubectl has attached
    return await _attach(k, inside, is_running=inside.is_running, replays=True)


def attaches(k: Kubectl) -> bool:
    return k.flags.is_on("attach", default=k.flags.is_on("stdin"))


def stream_fields(k: Kubectl) -> Object:
    """Those of the container of `kubectl run`."""
    flags = k.flags
    if flags.is_on("tty") and not flags.is_on("stdin"):
        raise Error("-i/--stdin is required for containers with -t/--tty=true")
    if flags.is_on("rm") and not attaches(k):
        raise Error("--rm should only be used for attached containers")
    if attaches(k) and k.dry_run:
        raise Error(
            "--dry-run=[server|client] can't be used with attached containers options (--attach, --stdin, or --tty)"
        )
    if attaches(k):
        containers_of(k)
        k.printer = lambda _: ""
    return {
        field: True for field, flag in (("stdin", "stdin"), ("stdinOnce", "stdin"), ("tty", "tty")) if flags.is_on(flag)
    }


async def follow_run(k: Kubectl, name: str) -> None:
    """Attaches to the pod that `kubectl run` has created. With --rm, it is deleted also after Ctrl-C."""

    def has_ended(found: Object | None) -> bool:
        pod.obj = found or pod.obj
        return found is None or is_terminal(found)

    pod = await select_one(k, name)
    container, restarts = pod.obj["spec"]["containers"][0]["name"], pod.obj["spec"]["restartPolicy"] != "Never"
    try:
        code = await attach_when_started(k, pod, container)
        if not restarts:
            await k.until(pod, has_ended)
        elif k.flags.is_on("tty") and not k.flags.is_on("quiet"):
            k.say(
                f"Session ended, resume using 'kubectl attach {name} -c {container} -i -t' "
                "command when the pod is running"
            )
    finally:
        if k.flags.is_on("rm"):
            with suppress(NotFound):
                await k.write("DELETE", pod.path(), {})
            if not k.flags.is_on("quiet"):
                k.say(f'pod "{name}" deleted from {pod.namespace} namespace')
    if code and not restarts:
        ended = _state_of(pod.obj, container).get("terminated") or {}
        raise Failure(
            f"pod {pod.namespace}/{name} terminated ({ended.get('reason')})\n{ended.get('message', '')}", code
        )


async def copy(k: Kubectl) -> None:
    if len(words := k.flags.words) != 2:
        raise Error("source and destination are required")
    if (is_download := ":" in words[0]) == (":" in words[1]):
        raise Error(f"one of src or dest must be a {'local' if is_download else 'remote'} file specification")
    place, _, path = words[not is_download].partition(":")
    if not path:
        raise Error("filepath can not be empty")
    namespace, _, name = place.rpartition("/")
    k.namespace = quote(namespace, safe="") or k.namespace
    _, _, inside = await _enter(k, name, "exec")
    if not inside.files.kind("/bin/sh"):
        raise Error('Internal error occurred: exec: "tar": executable file not found in $PATH')
    ends = [
        (k.call.machine.files, k.call.path(words[is_download])),
        (inside.files, posixpath.join(inside.directory, path)),
    ]
    (source, origin), (target, goal) = ends[::-1] if is_download else ends
    if not source.kind(origin):
        raise Error(
            f"{path}: No such file or directory" if is_download else f"{words[0]} doesn't exist in local filesystem"
        )
    if is_download:
        k.call.out("tar: removing leading '/' from member names\n" * path.startswith("/"))
        target.make_directories(posixpath.dirname(goal))
    elif target.kind(goal) == DIRECTORY:
        goal = posixpath.join(goal, posixpath.basename(origin.rstrip("/")))
    source.copy(origin, goal, target)
