"""Tab completion of programs, files, and the commands, flags, types and names of kubectl."""

import posixpath
import re
from collections.abc import Iterable
from contextlib import suppress

from kajitori.api.errors import StatusError
from kajitori.api.meta import name_of
from kajitori.api.objects.pods import containers_of
from kajitori.client.interface import Disconnected
from kajitori.learn.shell.call import Call
from kajitori.learn.shell.filesystem import DIRECTORY
from kajitori.learn.shell.flags import FlagError, Flags, long_names, parse_flags, takes_value
from kajitori.learn.shell.kubectl.auth import RESOURCE_VERBS
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.kubeconfig import load_config
from kajitori.learn.shell.kubectl.table import COMMANDS, GLOBAL_FLAGS, split_command, subcommands

CANDIDATES_MAX = 1000
"""Further objects of a kind are not offered."""
_METADATA = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io,application/json"
_VALUES = {
    **dict.fromkeys(
        ("-o", "--output"), ("json", "name", "wide", "yaml", "custom-columns=", "go-template=", "jsonpath=")
    ),
    "--dry-run": ("client", "server"),
    "--restart": ("Always", "Never", "OnFailure"),
    "--verb": RESOURCE_VERBS[1:],
}
_KINDS = {"-n": "namespaces", "--namespace": "namespaces", "--role": "roles", "--clusterrole": "clusterroles"}
_FILE_FLAGS = (
    "-f",
    "--filename",
    "-k",
    "--kustomize",
    "--from-file",
    "--from-env-file",
    "--patch-file",
    "--cert",
    "--key",
)


async def complete(call: Call, line: str) -> tuple[str, list[str]]:
    """The last word of the text before the cursor, and the words that it may become."""
    command = re.split(r"[;&|(`\n]", line.replace("\\\n", " "))[-1]
    command = re.sub(r"^\s*((do|then|else|watch|time|\w+=\S*)\s+)*", "", command)
    *words, last = re.split(r"(?<!\\)\s+|(?<=[<>])(?!\s)", command)
    candidates: Iterable[str] = ()
    with suppress(Error, FlagError, StatusError, Disconnected, OSError):
        candidates = await _find_candidates(call, words, last)
    escaped = {re.sub(r"[^\w@%+=:,./~-]", r"\\\g<0>", each) for each in candidates}
    return last, sorted(each for each in escaped if each.startswith(last))


async def _find_candidates(call: Call, words: list[str], last: str) -> Iterable[str]:
    match words:
        case [] if "/" not in last:
            return call.context.programs
        case [*_, previous] if previous.endswith(("<", ">")):
            return _list_files(call, last)
        case ["kubectl" | "k", *arguments] | ["kajitori", "kubectl", *arguments]:
            return () if "--" in arguments else await _complete_kubectl(call, arguments, last)
        case ["kajitori"]:
            return "history", "kubectl", "why"
        case ["kajitori", _, *arguments] if not last.startswith("-"):
            return await _complete_kubectl(call, ["get", *arguments], last)
    return _list_files(call, last)


def _list_files(call: Call, word: str) -> list[str]:
    files = call.machine.files
    folder = word[: word.rfind("/") + 1].replace("\\", "")
    path = call.env.get("HOME", "") + folder[1:] if folder.startswith("~/") else call.path(folder)
    return [
        folder + name + ("/" if files.kind(posixpath.join(path, name)) == DIRECTORY else "")
        for name in files.names(path)
    ]


async def _complete_kubectl(call: Call, words: list[str], last: str) -> Iterable[str]:
    name, arguments = split_command(words)
    declared = f"{COMMANDS[name].flags} {GLOBAL_FLAGS}" if name in COMMANDS else GLOBAL_FLAGS
    flag = arguments.pop() if arguments and takes_value(declared, arguments[-1]) else ""
    flags = parse_flags(declared, arguments)
    k = Kubectl(
        call, name or "get", Flags(flags.words, given={key: [flags.text(key)] for key in ("namespace", "context")})
    )
    if flag:
        return await _complete_value(k, flag, last)
    if last.startswith("-"):
        flag, equals, value = last.partition("=")
        return [f"{flag}={each}" for each in await _complete_value(k, flag, value)] if equals else long_names(declared)
    return subcommands(name) or await _complete_argument(k, last)


async def _complete_value(k: Kubectl, flag: str, value: str) -> Iterable[str]:
    if flag in _FILE_FLAGS:
        return _list_files(k.call, value)
    if flag in _KINDS:
        return await _list_names(k, _KINDS[flag])
    if flag == "--context":
        return list(load_config(k.call.context)["contexts"])
    if flag in ("-c", "--container") and k.flags.words:
        pod = await k.read(Target(await k.kind("pods"), k.flags.words[0].rpartition("/")[2], k.namespace).path())
        return [each["name"] for each in containers_of(pod["spec"])] if "spec" in pod else ()
    return _VALUES.get(flag, ())


async def _complete_argument(k: Kubectl, last: str) -> Iterable[str]:
    words = k.flags.words
    usage = k.name.split()[1].upper() if k.name.startswith("top") else COMMANDS[k.name].arguments
    expected = re.split(r"\W", usage.lstrip("["))[0]
    if k.name in ("cp", "kustomize"):
        return _list_files(k.call, last)
    if expected == "CONTEXT":
        return await _complete_value(k, "--context", last)
    if "/" in last:
        kind = last.partition("/")[0]
        return [f"{kind}/{name}" for name in await _list_names(k, kind)]
    if expected in ("POD", "NODE", "SERVICEACCOUNT", "CSR"):
        return () if words else await _list_names(k, expected.lower())
    if expected == "VERB" and not words:
        return _VALUES["--verb"]
    if expected not in ("TYPE", "VERB", "node"):
        return ()
    if expected == "VERB" or not words:
        return [last[: last.rfind(",") + 1] + each.plural for each in await k.kinds() if "get" in each.verbs]
    return [name for name in await _list_names(k, words[0]) if name not in words[1:]]


async def _list_names(k: Kubectl, word: str) -> list[str]:
    listed = await k.read((await k.kind(word)).path(k.namespace), _METADATA, limit=CANDIDATES_MAX)
    return [name_of(each) for each in listed.get("items") or ()]
