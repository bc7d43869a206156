"""Pairs pods with the objects that select them, without comparing each pod with each selector of its namespace."""

from collections.abc import Iterator

from kajitori.api.meta import Object, labels_of, namespace_of
from kajitori.api.selectors import IN, LabelSelector, from_label_selector
from kajitori.api.selectors.indexes import required_labels
from kajitori.client.informer import Informer

_BY_LABEL, _BY_KEYS, _BY_VALUES = "label", "selector-keys", "selector-values"


class LabelMatches:
    """`selecting` has objects with a metav1.LabelSelector in `spec.selector`. Selectors that name no value, such as
    `Exists`, are still compared with every pod."""

    def __init__(self, selecting: Informer, pods: Informer) -> None:
        self._selecting, self._pods = selecting, pods
        selecting.add_index(_BY_KEYS, _keys)
        selecting.add_index(_BY_VALUES, _values)

    def selecting(self, pod: Object) -> Iterator[Object]:
        labels = labels_of(pod)
        for keys in self._selecting.index_values(_BY_KEYS):
            wanted = " ".join([namespace_of(pod), *(f"{key}={labels.get(key)}" for key in keys.split())])
            yield from (
                each for each in self._selecting.by_index(_BY_VALUES, wanted) if selector_of(each).matches(labels)
            )

    def pods(self, namespace: str, selector: LabelSelector) -> list[Object]:
        return selected_pods(self._pods, namespace, selector)


def selected_pods(pods: Informer, namespace: str, selector: LabelSelector) -> list[Object]:
    pods.add_index(_BY_LABEL, _labels)  # only now, so that a cluster without such objects does not pay for it
    choices = [
        [f"{namespace} {each.key}={value}" for value in each.values]
        for each in selector.requirements
        if each.operator == IN
    ]
    if choices:
        rarest = min(choices, key=lambda values: sum(pods.count_by_index(_BY_LABEL, each) for each in values))
        candidates = [pod for value in rarest for pod in pods.by_index(_BY_LABEL, value)]
    else:
        candidates = [] if selector.nothing else pods.list(namespace)
    return [pod for pod in candidates if selector.matches(labels_of(pod))]


def selector_of(obj: Object) -> LabelSelector:
    return from_label_selector(obj["spec"].get("selector"))


def _labels(pod: Object) -> list[str]:
    return [f"{namespace_of(pod)} {key}={value}" for key, value in labels_of(pod).items()]


def _keys(obj: Object) -> list[str]:
    return [" ".join(labels) for labels in required_labels(selector_of(obj))[:1]]


def _values(obj: Object) -> list[str]:
    return [
        " ".join([namespace_of(obj), *map("=".join, labels.items())]) for labels in required_labels(selector_of(obj))
    ]
