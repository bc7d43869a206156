"""The table of kubectl's commands and flags. Everything else is rejected as not available."""

from importlib import import_module
from typing import NamedTuple

from kajitori.api.errors import StatusError
from kajitori.client.interface import Disconnected
from kajitori.kit.tables import aligned
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.flags import FlagError, parse_flags, spellings
from kajitori.learn.shell.kubectl.command import Kubectl
from kajitori.learn.shell.kubectl.errors import Error, error_text, unavailable


class Command(NamedTuple):
    """`function` is MODULE.NAME in this package. `flags` are declared as for `parse_flags`. `arguments` are shown in
    the help: a command takes words only if it has any, and words after `--` only if they include that."""

    function: str
    arguments: str
    flags: str
    summary: str


_GLOBAL = "n,namespace= h,help"
_WRITE = "dry-run? o,output= show-managed-fields"
_OBJECTS, _SELECT = "TYPE[/NAME] [NAME...]", "f,filename= l,selector="
_SCOPE = "A,all-namespaces field-selector="
_MANIFESTS = f"f,filename= validate? {_WRITE}"
_DATA = f"from-literal= from-file= from-env-file= {_WRITE}"
_PAIRS = f"{_SELECT} {_SCOPE} all overwrite {_WRITE}"
_DRAIN = "ignore-daemonsets delete-emptydir-data force grace-period# pod-selector= timeout="
_EXPOSE = "port= target-port= protocol= type= name= l,labels= selector= cluster-ip= session-affinity="
_LOGS = "c,container= all-containers f,follow p,previous tail# since= timestamps prefix l,selector= max-log-requests#"
_GET = "o,output= w,watch sort-by= show-labels L,label-columns= no-headers ignore-not-found show-managed-fields"
_DELETE = "all force now grace-period# cascade? wait timeout= ignore-not-found dry-run? o,output="
_TTY = "i,stdin t,tty q,quiet"
_ATTACH = f"attach rm pod-running-timeout= {_TTY}"
_SERVICE = "networking.service", "NAME"
COMMANDS = {
    "get": Command("get.get", _OBJECTS, f"{_SELECT} {_SCOPE} {_GET}", "List objects"),
    "describe": Command(
        "describe.main.describe",
        _OBJECTS,
        f"{_SELECT} A,all-namespaces show-events",
        "Show the details and events of objects",
    ),
    "explain": Command(
        "discovery.explain", "TYPE[.FIELD...]", "recursive api-version=", "Show the documentation of a field"
    ),
    "logs": Command("logs.logs", "POD|TYPE/NAME [CONTAINER]", _LOGS, "Print the log of a container"),
    "exec": Command(
        "streams.execute", "POD|TYPE/NAME -- COMMAND...", f"c,container= {_TTY}", "Run a command in a container"
    ),
    "attach": Command("streams.attach", "POD|TYPE/NAME", f"c,container= {_TTY}", "Attach to a container's process"),
    "cp": Command("streams.copy", "[POD:]SOURCE [POD:]TARGET", "c,container=", "Copy files from or to a container"),
    "debug": Command(
        "streams.debug",
        "POD [-- COMMAND...]",
        f"image= c,container= target= copy-to= share-processes attach {_TTY}",
        "Add a container for debugging",
    ),
    "port-forward": Command(
        "forwarding.port_forward", "POD|TYPE/NAME [LOCAL:]PORT...", "address=", "Forward ports to a pod"
    ),
    "proxy": Command("forwarding.proxy", "", "p,port#", "Serve the API on a port"),
    "events": Command("events.events", "", "A,all-namespaces for= types= w,watch no-headers", "List events"),
    "top node": Command(
        "top.nodes", "[NAME]", "l,selector= sort-by= no-headers", "Show the CPU and memory usage of nodes"
    ),
    "top pod": Command(
        "top.pods",
        "[NAME]",
        "l,selector= A,all-namespaces containers sort-by= no-headers",
        "Show the CPU and memory usage of pods",
    ),
    "apply": Command(
        "apply.apply", "-f FILE", f"{_MANIFESTS} l,selector=", "Create or update the objects of a manifest"
    ),
    "replace": Command("apply.replace", "-f FILE", f"{_MANIFESTS} force", "Replace the objects of a manifest"),
    "create": Command(
        "apply.create", "-f FILE", f"{_MANIFESTS} l,selector= save-config", "Create the objects of a manifest"
    ),
    "create namespace": Command("generators.namespace", "NAME", _WRITE, "Create a namespace"),
    "create deployment": Command(
        "generators.deployment", "NAME [-- COMMAND...]", f"image= r,replicas# port# {_WRITE}", "Create a Deployment"
    ),
    "create configmap": Command("generators.config_map", "NAME", _DATA, "Create a ConfigMap"),
    "create secret generic": Command("generators.secret", "NAME", f"type= {_DATA}", "Create a Secret"),
    "create serviceaccount": Command("generators.service_account", "NAME", _WRITE, "Create a ServiceAccount"),
    "create service clusterip": Command(*_SERVICE, f"tcp= clusterip= {_WRITE}", "Create a ClusterIP Service"),
    "create service nodeport": Command(*_SERVICE, f"tcp= node-port# {_WRITE}", "Create a NodePort Service"),
    "create service loadbalancer": Command(*_SERVICE, f"tcp= {_WRITE}", "Create a LoadBalancer Service"),
    "create service externalname": Command(
        *_SERVICE, f"external-name= tcp= {_WRITE}", "Create an ExternalName Service"
    ),
    "create ingress": Command(
        "networking.ingress", "NAME", f"rule= class= default-backend= annotation= {_WRITE}", "Create an Ingress"
    ),
    "create job": Command("generators.job", "NAME [-- COMMAND...]", f"image= from= {_WRITE}", "Create a Job"),
    "create cronjob": Command(
        "generators.cron_job", "NAME [-- COMMAND...]", f"image= schedule= restart= {_WRITE}", "Create a CronJob"
    ),
    "run": Command(
        "generators.run",
        "NAME [-- ARGUMENT...]",
        f"image= port= env= l,labels= restart= command image-pull-policy= {_ATTACH} {_WRITE}",
        "Create a pod",
    ),
    "expose": Command(
        "networking.expose", _OBJECTS, f"f,filename= {_EXPOSE} {_WRITE}", "Create a Service for a workload"
    ),
    "delete": Command("delete.delete", _OBJECTS, f"{_SELECT} {_SCOPE} {_DELETE}", "Delete objects"),
    "scale": Command("scaling.scale", _OBJECTS, f"replicas# {_SELECT} all {_WRITE}", "Set the number of replicas"),
    "autoscale": Command(
        "scaling.autoscale",
        _OBJECTS,
        f"min# max# cpu= memory= cpu-percent# name= f,filename= {_WRITE}",
        "Create a HorizontalPodAutoscaler",
    ),
    "set image": Command(
        "containers.image", "TYPE/NAME CONTAINER=IMAGE...", f"{_SELECT} all {_WRITE}", "Change the image of containers"
    ),
    "set resources": Command(
        "containers.resources",
        _OBJECTS,
        f"requests= limits= c,containers= {_SELECT} all {_WRITE}",
        "Change requests and limits",
    ),
    "set env": Command(
        "containers.env",
        "TYPE/NAME KEY=VALUE|KEY-...",
        f"e,env= from= prefix= c,containers= {_WRITE}",
        "Change environment variables",
    ),
    "rollout status": Command("rollout.status", _OBJECTS, f"{_SELECT} w,watch timeout=", "Wait for a rollout"),
    "rollout history": Command("rollout.history", _OBJECTS, f"{_SELECT} revision#", "List the revisions"),
    "rollout undo": Command(
        "rollout.undo", _OBJECTS, f"{_SELECT} to-revision# dry-run?", "Roll back to an earlier revision"
    ),
    "rollout restart": Command("rollout.change", _OBJECTS, _SELECT, "Replace all pods"),
    "rollout pause": Command("rollout.change", _OBJECTS, _SELECT, "Pause the rollouts of a Deployment"),
    "rollout resume": Command("rollout.change", _OBJECTS, _SELECT, "Resume the rollouts of a Deployment"),
    "label": Command("edits.label_or_annotate", "TYPE/NAME KEY=VALUE|KEY-...", _PAIRS, "Change labels"),
    "annotate": Command("edits.label_or_annotate", "TYPE/NAME KEY=VALUE|KEY-...", _PAIRS, "Change annotations"),
    "patch": Command(
        "edits.patch", _OBJECTS, f"p,patch= type= f,filename= local {_WRITE}", "Change fields with a patch"
    ),
    "wait": Command("wait.wait", _OBJECTS, f"for= timeout= {_SELECT} {_SCOPE} all", "Wait for a condition"),
    "taint": Command(
        "nodes.taint",
        "node NAME KEY=VALUE:EFFECT|KEY-...",
        f"l,selector= all overwrite {_WRITE}",
        "Change the taints of nodes",
    ),
    "cordon": Command("nodes.cordon", "NODE", "l,selector= dry-run?", "Mark a node as unschedulable"),
    "uncordon": Command("nodes.cordon", "NODE", "l,selector= dry-run?", "Mark a node as schedulable"),
    "drain": Command("nodes.drain", "NODE", f"{_DRAIN} l,selector= dry-run?", "Cordon a node and evict its pods"),
    "api-resources": Command(
        "discovery.api_resources", "", "namespaced api-group= no-headers", "List the resource types"
    ),
    "api-versions": Command("discovery.api_versions", "", "", "List the API versions"),
    "config set-context": Command(
        "discovery.set_context", "--current --namespace=NAME", "current", "Change the default namespace"
    ),
    "version": Command("discovery.version", "", "client", "Print the version"),
}
_ALIASES = {
    **{"ns": "namespace", "deploy": "deployment", "cm": "configmap", "sa": "serviceaccount", "svc": "service"},
    **{"ing": "ingress", "cj": "cronjob", "nodes": "node", "no": "node", "pods": "pod", "po": "pod"},
}
_FIXES = {
    "edit": "use the tab YAML under Resources, or run `kubectl get -o yaml > FILE`, edit the file, and apply it",
}


async def run(call: Call) -> int:
    k = None
    try:
        name, arguments = _split(list(call.arguments))
        if name not in COMMANDS or (name == "create" and arguments in (["-h"], ["--help"])):
            call.out(_overview(name))
        elif k := _parsed(call, name, arguments):
            module, _, function = COMMANDS[name].function.rpartition(".")
            await getattr(import_module(f"{__package__}.{module}"), function)(k)
        errors = k.errors if k else []
    except (Error, StatusError, Disconnected) as error:
        errors = [*(k.errors if k else ()), error]
    if errors:
        raise Failure(error_text(errors))
    return 0


def _split(arguments: list[str]) -> tuple[str, list[str]]:
    """The command's name, which may be that of a group, and its arguments."""
    name, others = "", []
    if arguments[:1] == ["help"]:
        arguments = [*arguments[1:], "--help"]
    while arguments and any(each.startswith(f"{name} ".lstrip()) for each in COMMANDS):
        word = arguments.pop(0)
        longer = f"{name} {_ALIASES.get(word, word) if name else word}".lstrip()
        if word.startswith("-"):
            if not name and not word.startswith(("-n", "--namespace", "-h", "--help")):
                raise unavailable(f"the flag {word.partition('=')[0]} before the command")
            takes_next = word in ("-n", "--namespace", "-f", "--filename", "-o", "--output", "-l", "--selector")
            others += [word, arguments.pop(0)] if takes_next and arguments else [word]
        elif any(f"{each} ".startswith(f"{longer} ") for each in COMMANDS):
            name = longer
        else:
            raise unavailable(
                f"the command `kubectl {longer}`", _FIXES.get(longer, "`kubectl help` lists those that are")
            )
    if name not in COMMANDS and (flags := [each for each in others if each not in ("-h", "--help")]):
        raise unavailable(f"{flags[0]} without a command", "`kubectl help` lists the commands")
    return name, others + arguments


def _overview(group: str) -> str:
    rows = [(f"kubectl {name}", each.summary) for name, each in COMMANDS.items() if name.startswith(group)]
    return "\n".join(
        (*aligned(rows), "", "Use `kubectl COMMAND --help` for its flags. Nothing else is available here.\n")
    )


def _parsed(call: Call, name: str, arguments: list[str]) -> Kubectl | None:
    """None after the help was printed."""
    command = COMMANDS[name]
    try:
        flags = parse_flags(f"{command.flags} {_GLOBAL}", arguments)
    except FlagError as error:
        problem = f"the flag {error.unknown} is unknown or not available here" if error.unknown else error
        raise Error(f"{problem}\nSee 'kubectl {name} --help' for usage.") from None
    if flags.is_on("help"):
        usage = f"kubectl {name} {command.arguments}".rstrip()
        listed = "".join(f"  {each}\n" for each in spellings(f"{command.flags} {_GLOBAL}"))
        call.out(f"{command.summary}.\n\nUsage:\n  {usage} [flags]\n\nFlags that are available here:\n{listed}")
        return None
    if "--" not in command.arguments:
        flags.words += flags.rest
    k = Kubectl(call, name, flags)
    if flags.words and not command.arguments:
        raise k.usage(f"unexpected arguments: [{' '.join(flags.words)}]")
    return k
