"""Derives wrong commands from a step's solution, and from what that did to the cluster. Pure."""

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, zip_longest
from typing import NamedTuple

import orjson

from kajitori.api.meta import Object, controller_of, is_deleting, labels_of, name_of
from kajitori.api.objects.pods import is_ready

GENERATED_MAX = 24
"""For one step. The kinds of mistakes take turns, so that each is tried."""
UNRELATED_PODS_MAX = 6
_OBSERVING = re.compile(
    r"(#|sleep |etcdctl |curl (?!.* -d)|kubectl (get|describe|logs|wait|events|top|explain|auth|rollout status) )"
)
"""Commands that change no object. No check can know whether they were run."""
_HEREDOC = re.compile(r"""<<-?\s*['"]?(\w+)""")
_IMAGE = re.compile(r"""(?:--image=|\bimage"?: *"?|set image \S+ \S+=)([\w./:-]+)""")
_NAME = re.compile(
    r"(?:kubectl (?:run|create (?:(?:secret|service) )?[a-z]+) |--name=|metadata:\s+\{?name: )([a-z][a-z0-9-]*)"
)
_NUMBER = re.compile(r"(?<![\w.:$-])(\d+)(?=(?:m|Mi|Gi|%)?(?![\w.:-]))|(?<=[a-z]:)(\d+)(?=')")
_FIELD = re.compile(r"\s+(?!name:)\w+: \S.*")
_SIMILAR_IMAGES = {"nginx": "httpd", "busybox": "alpine"}
_CONTENT = ("spec", "data", "rules")


class Generated(NamedTuple):
    name: str
    commands: str


def generate_mistakes(
    solution: str, images: Sequence[str], before: Mapping[str, Object], after: Mapping[str, Object]
) -> list[Generated]:
    """`images` are the lesson's placeholders. `before` and `after` the solution, they are its objects by uid."""
    commands = split_commands(solution)
    acting = [place for place, each in enumerate(commands) if not _OBSERVING.match(each)]
    if not acting:
        return []
    kinds = (
        _with_unrelated_pods(before, after),
        _created_again(solution, before, after),
        _without_commands(commands, acting),
        *(
            _with_changed_commands(commands, acting, [list(change(each)) for each in commands])
            for change in (lambda each: _other_images(each, images), _other_names, _other_numbers, _without_fields)
        ),
    )
    return list(dict.fromkeys(filter(None, chain.from_iterable(zip_longest(*kinds)))))[:GENERATED_MAX]


def split_commands(text: str) -> list[str]:
    """Each keeps its here-document, and the further lines of a quotation."""
    commands, lines = [], iter(text.splitlines())
    for first in lines:
        command = first
        if heredoc := _HEREDOC.search(first):
            for line in lines:
                command += f"\n{line}"
                if line.strip() == heredoc[1]:
                    break
        else:
            while not _is_complete(command) and (more := next(lines, None)) is not None:
                command += f"\n{more}"
        commands.append(command)
    return [each for each in commands if each.strip()]


def _is_complete(command: str) -> bool:
    try:
        shlex.split(command, comments=True)
    except ValueError:
        return False
    return True


def _with_changed_commands(
    commands: Sequence[str], acting: Sequence[int], changes: Sequence[Sequence[Generated]]
) -> Iterator[Generated]:
    for place in acting:
        for name, changed in changes[place]:
            yield Generated(name, "\n".join((*commands[:place], changed, *commands[place + 1 :])))


def _replaced(found: re.Match[str], text: str) -> str:
    start, end = found.span(found.lastindex or 0)
    return found.string[:start] + text + found.string[end:]


def _in_context(found: re.Match[str]) -> str:
    """The value after the word before it, which tells it from equal ones."""
    group = found.lastindex or 0
    words = re.findall(r"[A-Za-z][\w-]*", found.string[: found.start(group)])
    return " ".join((*words[-1:], found[group]))


def _other_images(command: str, images: Sequence[str]) -> Iterator[Generated]:
    for found in _IMAGE.finditer(command):
        similar = _SIMILAR_IMAGES.get(found[1].partition(":")[0], "nginx")
        other = next((each for each in images if each != found[1]), similar) if found[1] in images else similar
        yield Generated(f"image {other} for {found[1]}", _replaced(found, other))


def _other_names(command: str) -> Iterator[Generated]:
    for found in _NAME.finditer(command):
        yield Generated(f"name other-{found[1]} for {_in_context(found)}", _replaced(found, f"other-{found[1]}"))


def _other_numbers(command: str) -> Iterator[Generated]:
    """Ports are numbers too. The length of a pause is left alone, because hardly any task depends on it."""
    for found in _NUMBER.finditer(command):
        if command[: found.start()].endswith("sleep "):
            continue
        other = int(found[1] or found[2]) + 1
        yield Generated(f"number {other} for {_in_context(found)}", _replaced(found, str(other)))


def _without_fields(command: str) -> Iterator[Generated]:
    lines = command.splitlines() if _HEREDOC.search(command) else []
    for place, line in enumerate(lines):
        if _FIELD.fullmatch(line):
            yield Generated(f"without {line.strip()}", "\n".join((*lines[:place], *lines[place + 1 :])))


def _without_commands(commands: Sequence[str], acting: Sequence[int]) -> Iterator[Generated]:
    """Leaving out the only one is the test that a step does not pass by itself."""
    for place in acting if len(acting) > 1 else ():
        yield Generated(
            f"without {commands[place].splitlines()[0]}", "\n".join((*commands[:place], *commands[place + 1 :]))
        )


def _with_unrelated_pods(before: Mapping[str, Object], after: Mapping[str, Object]) -> Iterator[Generated]:
    """In the place of the solution, bare pods that look like those that it starts."""
    pods = {uid: each for uid, each in after.items() if each["kind"] == "Pod" and not is_deleting(each)}
    new = [each for uid, each in pods.items() if uid not in before and is_ready(each)][:UNRELATED_PODS_MAX]
    commands = []
    for number, pod in enumerate(new, 1):
        labels = ",".join(f"{key}={value}" for key, value in labels_of(pod).items() if not key.endswith("-hash"))
        options = f"--image={pod['spec']['containers'][0]['image']} --labels={labels or 'run=unrelated'}"
        commands.append(f"kubectl run unrelated-{number} {options}")
    yield Generated("unrelated pods", "\n".join(commands) or "kubectl run unrelated --image=nginx")


def _created_again(solution: str, before: Mapping[str, Object], after: Mapping[str, Object]) -> Iterator[Generated]:
    """For each object that the solution changes: it is deleted, and created with its final content."""
    for uid, new in after.items():
        old = before.get(uid)
        if old is None or controller_of(old) or _manifest(old) == _manifest(new):
            continue
        target, manifest = f"{new['kind'].lower()}/{name_of(new)}", orjson.dumps(_manifest(new)).decode()
        create = f"echo {shlex.quote(manifest)} | kubectl create -f -"
        yield Generated(f"{target} created again", f"kubectl delete {target}\n{create}\n{solution}")


def _manifest(obj: Object) -> Object:
    content = {name: obj[name] for name in ("apiVersion", "kind", *_CONTENT) if name in obj}
    return content | {"metadata": {"name": name_of(obj), "labels": dict(labels_of(obj))}}
