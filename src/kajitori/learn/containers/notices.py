"""Says what is not simulated, in a pod's events and in the terminal, in the page's language."""

from kajitori.api.meta import Object, name_of, uid_of
from kajitori.client.events import NORMAL, WARNING, EventRecorder
from kajitori.kit.cache import BoundedCache
from kajitori.learn.shell.streams import Write

REASON = "NotSimulated"
_REMEMBERED_MAX = 4096
_VALUE_MAX = 200
_TEXTS = {
    "image": (
        "the image {0} is not simulated in the playground: check its name, or use one such as nginx, busybox or redis",
        "イメージ{0}は、プレイグラウンドではシミュレートされていません。"
        "名前を確認するか、nginx、busybox、redisなどを使ってください",
    ),
    "tag": (
        "the playground does not know the tag of {0}: it does not exist, or is not simulated",
        "{0}のタグは、存在しないか、プレイグラウンドではシミュレートされていません",
    ),
    "program": (
        "the program {0} is not in the image {1}, or is not simulated in the playground",
        "プログラム{0}は、イメージ{1}に含まれていないか、プレイグラウンドではシミュレートされていません",
    ),
    "table": ("the images of this site are ignored: {0}", "このサイトのイメージ定義は読み込めませんでした: {0}"),
    "gap": ("not simulated in the playground: {0}", "プレイグラウンドではシミュレートされていません: {0}"),
    "scripted": (
        "the image {0} is a placeholder here: the pod's status is scripted, and its programs are not simulated",
        "イメージ{0}は説明用のものです。Podの状態だけを再現しており、中のプログラムはシミュレートされていません",
    ),
}


class Notices:
    def __init__(self, events: EventRecorder, show: Write) -> None:
        self.language = "en"
        self._events, self._show = events, show
        self._reported: BoundedCache[tuple[str, str], bool] = BoundedCache(_REMEMBERED_MAX)

    def text(self, kind: str, *values: str) -> str:
        return _TEXTS[kind][self.language == "ja"].format(*(each[:_VALUE_MAX] for each in values))

    def report(self, pod: Object, kind: str, *values: str) -> None:
        """The terminal shows it once for all pods of an owner, and that of a placeholder once in all."""
        text, is_scripted = self.text(kind, *values), kind == "scripted"
        if self._is_new(f"event {uid_of(pod)}", text):
            self._events.event(pod, NORMAL if is_scripted else WARNING, REASON, text)
        owner = next((each["uid"] for each in pod["metadata"].get("ownerReferences") or ()), uid_of(pod))
        if self._is_new("" if is_scripted else owner, text):
            self._show(f"[pod/{name_of(pod)}: {text}]\n")

    def _is_new(self, subject: str, text: str) -> bool:
        is_new = (subject, text) not in self._reported
        self._reported[subject, text] = True
        return is_new
