"""The kubeconfig of a terminal. It stays in memory, and never leads to another cluster."""

import posixpath
from collections import UserDict
from typing import override

from kajitori.api.meta import Object
from kajitori.api.values.go_text import quoted
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Call, Context, Failure
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.yaml_text import yaml_text

OWN = "kajitori"
"""The name of the first cluster, user and context. That user is the one of the terminal's connection."""
SERVER = "https://kubernetes.default.svc"
ENTRIES_MAX = 100
KUBECONFIG_PATH = "/root/.kube/config"


def load_config(context: Context) -> Object:
    """`current-context`, and `clusters`, `contexts` and `users` as maps by name. Changes to it last."""
    config = context.kubeconfig
    if not config:
        config["clusters"] = {OWN: {"server": SERVER}}
        config["contexts"] = {OWN: {"cluster": OWN, "user": OWN}}
        config["users"] = {OWN: {}}
        config["current-context"] = OWN
    current = config["contexts"].get(config["current-context"], {})
    if context.namespace != (current.get("namespace") or "default"):  # the page changes it for a lesson
        current["namespace"] = context.namespace
    return config


def config_document(config: Object, current: str, *, is_minified: bool = False, is_raw: bool = True) -> Object:
    """In the form of a file."""
    used = {"context": current, **config["contexts"].get(current, {})}
    hidden = () if is_raw else ("token", "password")
    document: Object = {"apiVersion": "v1", "kind": "Config", "current-context": current}
    for kind in ("cluster", "context", "user"):
        entries = [
            {"name": name, kind: {key: "REDACTED" if key in hidden else value for key, value in entry.items()}}
            for name, entry in sorted(config[f"{kind}s"].items())
            if name == used.get(kind) or not is_minified
        ]
        document[f"{kind}s"] = entries or None
    return document


class KubeconfigFile(UserDict[str, str]):
    """The texts of a read-only volume, whose file `config` always shows the present kubeconfig."""

    def __init__(self, context: Context) -> None:
        super().__init__(config="")
        self._context = context

    @override
    def __getitem__(self, name: str) -> str:
        if name not in self:
            raise KeyError(name)
        config = load_config(self._context)
        return yaml_text(config_document(config, config["current-context"]))


def note_other_kubeconfig(call: Call) -> None:
    """A command that was meant for another user or cluster must not seem to have used it."""
    names = call.env.get("KUBECONFIG", "").split(":")
    if others := [each for each in names if each and posixpath.normpath(call.path(each)) != KUBECONFIG_PATH]:
        note = Message(t"[KUBECONFIG is ignored here: {others[0]} is not read. `unset KUBECONFIG` ends this note.]\n")
        call.err(call.context.translate(note))


def use_alias(call: Call, name: str, namespace: str = "") -> None:
    """Switches to a context for this cluster under the name that another tool would give it. Raises Failure."""
    context, config = call.context, load_config(call.context)
    if name not in config["contexts"] and len(config["contexts"]) >= ENTRIES_MAX:
        raise Failure(f"error: the kubeconfig already has {ENTRIES_MAX} contexts: delete one")
    config["contexts"][name] = {"cluster": OWN, "user": OWN} | ({"namespace": namespace} if namespace else {})
    config["current-context"] = name
    if context.containers:
        context.containers.context_alias = name
    note = Message(
        t"[In this terminal, the context {name} is another name for the playground's only cluster. Its nodes are "
        t"simulated-1 to simulated-3, and all run pods. Images and LoadBalancer addresses arrive at once.]\n"
    )
    call.err(context.translate(note))


def drop_alias(call: Call, name: str) -> None:
    """For the deletion of a tutorial's cluster. The objects stay, because the learner's other work is among them."""
    config = load_config(call.context)
    if name != OWN and config["contexts"].pop(name, None) and config["current-context"] == name:
        config["current-context"] = OWN
        call.context.namespace = config["contexts"].get(OWN, {}).get("namespace") or "default"
    note = Message(t"[Only the context {name} is removed. The cluster and its objects stay until you press Reset.]\n")
    call.err(call.context.translate(note))


def resolve_context(context: Context, name: str) -> tuple[str, str]:
    """The namespace and token of a context, by default the current one. Raises Error."""
    config = load_config(context)
    name = name or config["current-context"]
    restore = f"kubectl config set-context {OWN} --cluster={OWN} --user={OWN}; kubectl config use-context {OWN}"
    if (entry := config["contexts"].get(name)) is None:
        raise Error(f"context {quoted(name)} does not exist" if name else "current-context is not set")
    cluster, user = entry.get("cluster", ""), entry.get("user", "")
    if config["clusters"].get(cluster, {"server": SERVER} if cluster == OWN else {}).get("server") != SERVER:
        raise Error(
            Message(
                t"the cluster {quoted(cluster)} of the context {quoted(name)} is not available here: "
                t"return with `{restore}`"
            )
        )
    credentials = config["users"].get(user, {})
    if not credentials.get("token") and (user != OWN or credentials):
        raise Error(
            Message(t"logging in as {quoted(user)} without a token is not available here: return with `{restore}`")
        )
    return entry.get("namespace") or "default", credentials.get("token", "")
