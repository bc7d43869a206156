"""Says what is not simulated, in a pod's events and in the terminal, in the page's language."""

from collections.abc import Callable, Mapping

from kajitori.api.meta import Object, name_of, uid_of
from kajitori.api.objects.machines import IMAGE_ALWAYS_PULLED, IMAGE_NOT_BUILT, IMAGE_NOT_LOADED, NOTICE_SUBJECT
from kajitori.client.events import NORMAL, WARNING, EventRecorder
from kajitori.kit.cache import BoundedCache
from kajitori.kit.translations import Message, translate
from kajitori.learn.shell.filesystem import printable
from kajitori.learn.shell.streams import Write

REASON = "NotSimulated"
_REASONS = {"unbuilt": IMAGE_NOT_BUILT, "unloaded": IMAGE_NOT_LOADED, "always": IMAGE_ALWAYS_PULLED}
_REMEMBERED_MAX = 4096
_VALUE_MAX = 200
_TEXTS: Mapping[str, Callable[..., Message]] = {
    "offer": lambda image: Message(t"`placeholder {image}` runs a stand-in under this name"),
    "image": lambda image: Message(
        t"the image {image} is not simulated in the playground. If its name is right, "
        t"`placeholder {image}` runs a stand-in under this name"
    ),
    "tag": lambda image: Message(
        t"the playground does not know the tag of {image}: it does not exist, or is not simulated. "
        t"`placeholder {image}` runs a stand-in under this name"
    ),
    "unbuilt": lambda image: Message(
        t"the image {image} has not been built: run `docker build -t {image} .`, "
        t"or use a tag that `docker images` lists"
    ),
    "unloaded": lambda image: Message(
        t"the image {image} is built, but the nodes do not have it: run `kind load docker-image {image}`, or, "
        t"unless imagePullPolicy is Never, `docker push {image}`"
    ),
    "always": lambda image: Message(
        t"the nodes have the image {image}, but imagePullPolicy is Always: set it to IfNotPresent, "
        t"or run `docker push {image}`"
    ),
    "placeholder": lambda image: Message(t"a placeholder runs instead of the image {image}"),
    "program": lambda program, image: Message(
        t"the program {program} is not in the image {image}, or is not simulated in the playground"
    ),
    "node": lambda node: Message(
        t"the playground has no node {node}. Its nodes have other names, which `kubectl get nodes` lists"
    ),
    "hostPath": lambda path, node, holder: Message(
        t"this pod is on {node}, and does not see the files that {holder} has in {path}. If your tutorial expects one "
        t"node, run `kubectl cordon -l kubernetes.io/hostname!={holder}`, and create the pod again"
    ),
    "inside": lambda host: Message(
        t"This terminal is inside the cluster's network. From your own computer, {host} would not be reachable"
    ),
    "nodePort": lambda tool, port: Message(
        t"On a real {tool} cluster, the node port {port} is on localhost only if it was mapped when the cluster was "
        t"created. Otherwise, use `kubectl port-forward`"
    ),
    "imitation": lambda image: Message(
        t"Sample images such as {image} are imitated here: they have fewer paths, and shorter responses and logs"
    ),
    "components": lambda: Message(
        "The playground's store, proxy, DNS server, storage provisioner and dashboard do not run as pods"
    ),
    "claim": lambda: Message(
        "A claim of the class standard is Pending until a pod uses it, as in kind. minikube would bind it at once"
    ),
    "etcd": lambda: Message("The playground's store is in memory, so the list has no etcd"),
    "usage": lambda: Message(
        "Usage is simulated here. It counts only the programs of pods, so an idle node shows none"
    ),
    "log": lambda: Message("The playground's components log only their starts, stops and problems"),
    "table": lambda problem: Message(t"the images of this site are ignored: {problem}"),
    "gap": lambda subject: Message(t"not simulated in the playground: {subject}"),
    "scripted": lambda image: Message(
        t"the image {image} is a placeholder here: the pod's status is scripted, and its programs are not simulated"
    ),
}


class Notices:
    def __init__(self, events: EventRecorder, show: Write) -> None:
        self.language = "en"
        self._events, self.show = events, show
        self._reported: BoundedCache[tuple[str, str], bool] = BoundedCache(_REMEMBERED_MAX)

    def text(self, kind: str, *values: str) -> str:
        shown = (printable(self.translate(each)[:_VALUE_MAX]) for each in values)
        return self.translate(_TEXTS[kind](*shown))

    def translate(self, text: str) -> str:
        return translate(text, self.language)

    def record(self, obj: Object, kind: str, *values: str) -> None:
        """Only as an event."""
        if self._is_new(f"event {uid_of(obj)}", text := self.text(kind, *values)):
            type_ = NORMAL if kind in ("scripted", "placeholder") else WARNING
            subject = {NOTICE_SUBJECT: values[0][:_VALUE_MAX]} if values else None
            self._events.event(obj, type_, _REASONS.get(kind, REASON), text, annotations=subject)

    def report(self, pod: Object, kind: str, *values: str) -> None:
        """The terminal shows it once for all pods of an owner, and that of a placeholder once in all."""
        text, is_scripted = self.text(kind, *values), kind == "scripted"
        self.record(pod, kind, *values)
        owner = next((each["uid"] for each in pod["metadata"].get("ownerReferences") or ()), uid_of(pod))
        if self._is_new("" if is_scripted else owner, text):
            self.show(f"[{pod.get('kind', 'Pod').lower()}/{name_of(pod)}: {text}]\n")

    def show_once(self, kind: str, *values: str) -> None:
        if self._is_new("", kind):
            self.show(f"[{self.text(kind, *values)}]\n")

    def _is_new(self, subject: str, text: str) -> bool:
        is_new = (subject, text) not in self._reported
        self._reported[subject, text] = True
        return is_new
