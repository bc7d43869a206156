"""Finds the name that a user probably meant."""

import difflib
import re
from collections.abc import Iterable, Mapping
from itertools import islice, zip_longest

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.resource import Resource
from kajitori.api.well_known import LABEL_APP_NAME
from kajitori.kit.lists import list_first
from kajitori.why.kinds import workload_kind
from kajitori.why.view import View

_COMPARED_MAX = 2000
_LISTED_MAX = 8
_NAMING_LABELS = {"app", "run", "name", "k8s-app", LABEL_APP_NAME}


def closest(wanted: str, names: Iterable[str]) -> str:
    """The one name that differs by a typing error, if there is one. Another number names another thing."""
    others = {name: _plain(name) for name in islice(names, _COMPARED_MAX) if name != wanted}
    plain = _plain(wanted)
    near = [name for name, other in others.items() if _is_misspelled(plain, other) and not _are_siblings(wanted, name)]
    matches = (
        [name for name, other in others.items() if other == plain] or [e for e in near if is_typo(wanted, e)] or near
    )
    return matches[0] if len(matches) == 1 else ""


def is_typo(wrong: str, right: str) -> bool:
    """Stricter than `closest`: the names differ in case or separators, or by one missing, extra or swapped letter.
    A replaced letter often gives another word, as in `cart` and `card`."""
    if re.findall(r"\d+", wrong) != re.findall(r"\d+", right) or not wrong or not right:
        return False
    if _plain(stem(wrong)) == _plain(stem(right)):
        return True
    words = _differing_words(wrong, right)
    if len(words) != 1:
        return False
    short, long = sorted(words[0], key=len)
    swapped = (long[:at] + long[at + 1] + long[at] + long[at + 2 :] for at in range(len(long) - 1))
    shortened = (long[:at] + long[at + 1 :] for at in range(1, len(long) - 1))
    is_plural = long == f"{short}s" and long not in ("https", "grpcs", "amqps", "ldaps", "rediss")
    return len(short) >= 3 and (short in swapped or short in shortened or is_plural)


def is_respelled_label(wrong: tuple[str, str], right: tuple[str, str]) -> bool:
    """Whether two labels mean the same. Several keys are in use for the name of an application."""
    has_key = is_typo(wrong[0], right[0]) or {wrong[0], right[0]} <= _NAMING_LABELS
    return has_key and (wrong[1] == right[1] or is_typo(wrong[1], right[1]))


def _differing_words(one: str, other: str) -> list[tuple[str, str]]:
    words = (re.split(r"[-_./:]", each.lower()) for each in (one, other))
    return [(first, second) for first, second in zip_longest(*words, fillvalue="") if first != second]


def _are_siblings(one: str, other: str) -> bool:
    """Names such as `data-eu` and `data-us` differ by a whole word."""
    words = _differing_words(one, other)
    return len(words) == 1 and not _is_misspelled(*words[0])


def stem(name: str) -> str:
    """Without an ending that only repeats the kind."""
    first, _, last = name.rpartition("-")
    return first if first and last in ("svc", "service", "deployment", "deploy", "app", "pod", "headless") else name


def _plain(name: str) -> str:
    return re.sub(r"[-_.]", "", name.lower())


def _is_misspelled(one: str, other: str) -> bool:
    if abs(len(one) - len(other)) > 3 or re.sub(r"\d", "", one) == re.sub(r"\d", "", other):
        return False
    if sorted(one) == sorted(other):
        return True
    same = sum(block.size for block in difflib.SequenceMatcher(None, one, other).get_matching_blocks())
    longest = max(len(one), len(other))
    return longest - same <= (0 if longest < 4 else 1 if longest < 9 else 2)


def names_host(text: str, host: str, port: int | None = None) -> bool:
    """Whether a text has a host, or a longer form of it such as `web.shop.svc`, and this port after it. Neither
    `my-web` nor `web:8080` is `web:80`."""
    ending = rf"(\.[\w.-]*)?:{port}(?!\d)" if port else r"(?![\w-])"
    beginning = r"((?<![\w-])(?<!\w\.)|(?<=\\[nt]))"  # JSON escapes the line break before it
    return host in text and bool(re.search(beginning + re.escape(host) + ending, text))


def listed(names: Iterable[object]) -> str:
    return list_first(dict.fromkeys(map(str, names)), _LISTED_MAX) or "none"


def pairs(labels: Mapping[str, object]) -> str:
    return ",".join(f"{name}={value}" for name, value in labels.items())


async def similar_object(view: View, resource: Resource, name: str, namespace: str = "") -> Object | None:
    by_name = {name_of(each): each for each in await view.some(resource, namespace)}
    namesakes = [each for each in by_name if stem(each) == stem(name) and each != name]
    return by_name.get(closest(name, by_name) or (namesakes[0] if len(namesakes) == 1 else ""))


async def elsewhere(view: View, resource: Resource, name: str) -> list[Object]:
    """The objects with this name in any namespace."""
    is_plain = re.fullmatch(r"[\w.:-]+", name)
    return await view.some(resource, fields=f"metadata.name={name}") if is_plain and resource.namespaced else []


async def namespaces_with(view: View, resource: Resource, name: str) -> list[str]:
    return [namespace_of(each) for each in await elsewhere(view, resource, name)]


async def services_elsewhere(view: View, name: str, client: Object) -> list[Object]:
    """The Services of this name that a pod may mean. One beside a copy of its workload serves another installation."""
    workload = await view.workload_of(client)
    copies = await namespaces_with(view, workload_kind(workload) or core.POD, name_of(workload))
    taken = set(copies) - {namespace_of(client)}
    return [each for each in await elsewhere(view, core.SERVICE, name) if namespace_of(each) not in taken]
