"""The help texts of kubectl."""

from kajitori.kit.tables import aligned
from kajitori.learn.shell.call import Context
from kajitori.learn.shell.flags import spellings
from kajitori.learn.shell.kubectl.table import COMMANDS, GLOBAL_FLAGS, subcommands

_JAPANESE = {
    "get": "オブジェクトを一覧表示する",
    "describe": "オブジェクトの詳細とイベントを表示する",
    "explain": "フィールドの説明を表示する",
    "logs": "コンテナのログを表示する",
    "events": "イベントを一覧表示する",
    "top": "CPUとメモリの使用量を表示する",
    "apply": "マニフェストのオブジェクトを作成、更新する",
    "apply view-last-applied": "最後に適用したマニフェストを表示する",
    "diff": "applyで変わる箇所を表示する",
    "kustomize": "kustomizationのオブジェクトを表示する",
    "edit": "オブジェクトをエディターで変更する",
    "replace": "マニフェストのオブジェクトを置き換える",
    "create": "オブジェクトを作成する",
    "create token": "ServiceAccountのトークンを発行する",
    "run": "Podを作成する",
    "expose": "ワークロードのServiceを作成する",
    "delete": "オブジェクトを削除する",
    "scale": "レプリカ数を変更する",
    "autoscale": "HorizontalPodAutoscalerを作成する",
    "set image": "コンテナのイメージを変更する",
    "set resources": "リソースの要求と制限を変更する",
    "set env": "環境変数を変更する",
    "set serviceaccount": "PodのServiceAccountを変更する",
    "set selector": "Serviceのセレクターを変更する",
    "rollout status": "ロールアウトの完了を待つ",
    "rollout history": "リビジョンを一覧表示する",
    "rollout undo": "以前のリビジョンに戻す",
    "rollout restart": "すべてのPodを入れ替える",
    "rollout pause": "ロールアウトを一時停止する",
    "rollout resume": "ロールアウトを再開する",
    "label": "ラベルを変更する",
    "annotate": "アノテーションを変更する",
    "patch": "パッチでフィールドを変更する",
    "wait": "条件が満たされるまで待つ",
    "taint": "ノードのtaintを変更する",
    "cordon": "ノードへのスケジューリングを止める",
    "uncordon": "ノードへのスケジューリングを再開する",
    "drain": "ノードからPodを退避させる",
    "api-resources": "リソースの種類を一覧表示する",
    "api-versions": "APIバージョンを一覧表示する",
    "auth can-i": "操作が許可されているか確認する",
    "auth whoami": "自分のユーザー名とグループを表示する",
    "certificate": "証明書署名要求を承認、拒否する",
    "cluster-info": "コントロールプレーンのアドレスを表示する",
    "cluster-info dump": "ワークロードとログを出力する",
    "config": "kubeconfigを表示、変更する",
    "config use-context": "コンテキストを切り替える",
    "config set-context": "コンテキストのNamespaceなどを変更する",
    "completion": "設定は不要。Tabキーで補完できる",
    "version": "バージョンを表示する",
    "exec": "コンテナの中でコマンドを実行する",
    "attach": "実行中のコンテナに接続する",
    "cp": "コンテナとの間でファイルをコピーする",
    "debug": "デバッグ用のコンテナを起動する",
    "port-forward": "ローカルのポートをPodに転送する",
    "proxy": "APIサーバーへのプロキシを起動する",
}
"""The summary of a command, or of all in a group."""


def _summarize(context: Context, name: str) -> str:
    return context.text(COMMANDS[name].summary, _JAPANESE.get(name) or _JAPANESE[name.split()[0]])


def list_commands(context: Context, group: str) -> str:
    rows = [(f"kubectl {name}", _summarize(context, name)) for name in COMMANDS if name.startswith(group)]
    advice = context.text(
        "Use `kubectl COMMAND --help` for its flags. Nothing else is available here.",
        "フラグは`kubectl コマンド --help`で確認できます。ここで使えるコマンドは以上です。",
    )
    return "\n".join((*aligned(rows), "", advice, ""))


def describe_command(context: Context, name: str) -> str:
    command = COMMANDS[name]
    lines = [
        _summarize(context, name) + context.text(".\n\nUsage:", "。\n\n使い方:"),
        f"  kubectl {name} {command.arguments}".rstrip() + " [flags]\n",
        context.text("Flags that are available here:", "ここで使えるフラグ:"),
        *(f"  {each}" for each in spellings(f"{command.flags} {GLOBAL_FLAGS}")),
        "\n" + list_commands(context, f"{name} ") if subcommands(name) else "",
    ]
    return "\n".join(lines)
