"""The web server that every simulated pod is taken to run. Annotations of the pod describe it."""

from functools import partial

from kajitori.api.kinds import core
from kajitori.api.meta import Object, annotations_of, name_of, namespace_of, status_of
from kajitori.api.objects.machines import PLAYGROUND_IMAGE
from kajitori.api.objects.pods import node_name
from kajitori.api.values.expansion import TooLarge, expand, references
from kajitori.history.config_maps import config_map_users
from kajitori.kit.translations import Message
from kajitori.learn.traffic.responses import Fault, Response, failed
from kajitori.why.view import View

RESPONSE = "kajitori.dev/simulated-response"
"""The text of a response, with `$(NAME)` for environment variables."""
DEPENDENCY = "kajitori.dev/simulated-dependency"
"""`HOST:PORT`, to which the server connects for each request."""
OUTSIDE = "kajitori.dev/simulated-outside"
"""The addresses outside the cluster that accept that connection, separated by commas."""
SCRIPTED_IMAGE = "simulated://"
"""How the `imageID` begins in a pod that `sim` reports."""


def has_containers(pod: Object) -> bool:
    statuses = status_of(pod).get("containerStatuses") or ()
    return any(each.get("imageID", "").startswith(PLAYGROUND_IMAGE) for each in statuses)


def server_at(pod: Object, port: int) -> Object | Response:
    """The running container that listens on the port. If no container declares a port, the first listens on all."""
    name, containers = name_of(pod), pod["spec"]["containers"]
    statuses = {each["name"]: each for each in status_of(pod).get("containerStatuses") or ()}
    if any(not each.get("imageID", "").startswith(SCRIPTED_IMAGE) for each in statuses.values() if each.get("imageID")):
        why = Message(t"Pod {name} runs real containers, and no real request is sent here: use `kubectl port-forward`")
        return failed(Fault.NOT_SIMULATED, why)
    declared = {
        each["containerPort"]: container
        for container in containers
        for each in container.get("ports") or ()
        if each.get("protocol", "TCP") == "TCP"
    }
    container: Object | None = declared.get(port) if declared else containers[0]
    if container is None:
        ports = ", ".join(map(str, sorted(declared)))
        return failed(
            Fault.NO_CONNECTION,
            Message(t"Pod {name} listens on port {ports}, not {port}"),
        )
    if "running" not in (statuses.get(container["name"], {}).get("state") or ()):
        return failed(
            Fault.NO_CONNECTION,
            Message(t"the container {container['name']} of Pod {name} is not running"),
        )
    return container


def signed(status: int, text: str, pod: Object, container: Object) -> Response:
    """One line that names the pod."""
    about = f"pod {name_of(pod)}, image {container['image']}, node {node_name(pod)}"
    return Response(status, f"{text} ({about})\n", name_of(pod))


async def annotation(pod: Object, container: Object, name: str, view: View) -> str:
    """With the environment that the container got when it started."""
    text = annotations_of(pod).get(name, "")
    try:
        return expand(text, await _environment(pod, container, view)) if references(text) else text
    except TooLarge as error:
        return str(error)


async def _environment(pod: Object, container: Object, view: View) -> dict[str, str]:
    """Only literal values and those of ConfigMaps. Secrets are never read."""
    found: dict[str, str] = {}
    for source in container.get("envFrom") or ():
        if reference := source.get("configMapRef"):
            values = await _values_at_start(pod, container, reference["name"], view)
            found |= {source.get("prefix", "") + key: value for key, value in values.items()}
    for variable in container.get("env") or ():
        if reference := (variable.get("valueFrom") or {}).get("configMapKeyRef"):
            values = await _values_at_start(pod, container, reference["name"], view)
            found |= {variable["name"]: values[reference["key"]]} if reference["key"] in values else {}
        elif variable.get("valueFrom"):
            found.pop(variable["name"], None)
        else:
            found[variable["name"]] = expand(variable.get("value", ""), found)
    return found


async def _values_at_start(pod: Object, container: Object, name: str, view: View) -> dict[str, str]:
    """The journal has the values that were changed since."""
    namespace = namespace_of(pod)
    values = dict((await view.get(core.CONFIG_MAP, name, namespace) or {}).get("data") or {})
    read = partial(config_map_users, view.client, namespace, name, await view.all(core.POD, namespace))
    for use in (await view.once(("uses", namespace, name), read))["items"]:
        if (use["pod"], use["container"]) == (name_of(pod), container["name"]) and use["via"].startswith("env"):
            values |= {each["key"]: each["old"] for each in use["keys"]}
            if use["state"] == "unknown":
                view.note(
                    Message(
                        t"the journal does not show what ConfigMap {name} held earlier, so its current values are used"
                    )
                )
    return {key: value for key, value in values.items() if value is not None}
