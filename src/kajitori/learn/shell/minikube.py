"""The commands of minikube that tutorials use between those of kubectl."""

import re

from kajitori.api.kinds import core
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.processes import become
from kajitori.learn.shell.utilities import options

_NEEDLESS = re.compile(r"start|status|tunnel|dashboard( --url)?|addons (list|enable (metrics-server|ingress))")
_SHELL = "`kubectl debug node/NAME -it --image=busybox`"
_ADVICE = {
    "ssh": (
        f"for a shell with a node's files below /host, run {_SHELL}; each node has its own files",
        f"ノードのファイルは{_SHELL}のシェルで/hostから操作できます。ファイルはノードごとに別々です",
    ),
    **dict.fromkeys(
        ("stop", "delete"),
        (
            "close the tab to stop the playground, and press Reset to delete its cluster",
            "タブを閉じると停止します。クラスターを削除するには「リセット」を押してください",
        ),
    ),
}


async def run(call: Call) -> int:
    context, line = call.context, " ".join(call.arguments)
    if line.startswith("kubectl -- "):
        return await become(call, ["kubectl", *call.arguments[2:]])
    if line == "ip":
        call.out(f"{await _node_address(call)}\n")
    elif line.startswith("service "):
        await _print_urls(call)
    elif _NEEDLESS.fullmatch(line) and context.containers:
        english = "This is not minikube. The cluster already runs, with metrics, Ingress and this dashboard.\n"
        japanese = "これはminikubeではありません。クラスターは起動済みで、メトリクスとIngressも使えます。\n"
        call.err(context.text(english, japanese))
    elif context.containers and (advice := _ADVICE.get(line.partition(" ")[0])):
        raise Failure(
            context.text("This is not minikube: ", "これはminikubeではありません。") + context.text(*advice), 2
        )
    else:
        english = "minikube: only `ip` and `service NAME` are available here; this cluster is not minikube"
        japanese = "minikube: このクラスターはminikubeではありません。使えるのは`ip`と`service 名前`だけです"
        raise Failure(context.text(english, japanese), 2)
    return 0


async def _node_address(call: Call) -> str:
    for node in (await call.context.client.list(core.NODE, limit=10)).items:
        for each in node["status"].get("addresses") or ():
            return str(each["address"])
    raise Failure("minikube: no node has an address")


async def _print_urls(call: Call) -> None:
    flags = options("minikube", "url n,namespace=", call.arguments, 2)
    service = await call.context.client.get(core.SERVICE, flags.words[-1], flags.text("namespace", "default"))
    ports = [each["nodePort"] for each in service["spec"].get("ports") or () if "nodePort" in each]
    if not ports:
        raise Failure(f"minikube: the Service {flags.words[-1]} has no node port")
    address = await _node_address(call)
    call.out("".join(f"http://{address}:{port}\n" for port in ports))
    if "url" not in flags:
        call.err(
            call.context.text("Only curl in this terminal reaches it.\n", "ターミナルのcurlで接続してください。\n")
        )
