apiVersion: course.kajitori.io/v1
kind: Lesson
name: be-the-scheduler
title: {en: Be the scheduler, ja: スケジューラーになってみる}
summary: {en: "Stop it, and bind a pod by hand", ja: スケジューラーを止めて、Podを手で割り当てる}
minutes: 10
folder: true
requires: {nodes: 2, containers: true}
placeholders: []
steps:
- title: {en: Stop the scheduler, ja: スケジューラーを停止する}
  explanation:
    en: The components of the control plane are ordinary programs. `kubectl get pods -n kube-system` lists them. To see what one is for, take it away.
    ja: コントロールプレーンのコンポーネントは、普通のプログラムです。`kubectl get pods -n kube-system`で一覧できます。役割を知るには、止めてみるのが一番です。
  task:
    en: Run `kajitori component stop scheduler`. Then create two pods, `first` and `second`, with the image `nginx`, and look at their status.
    ja: "`kajitori component stop scheduler`を実行しましょう。その後、イメージ`nginx`でPod `first`と`second`を作成し、状態を確認してください。"
  hint:
    en: Use `kubectl run NAME --image=nginx`. If a pod already has a node, delete it and create it again.
    ja: "`kubectl run NAME --image=nginx`を使います。すでにノードが決まったPodは、削除して作り直してください。"
  checks:
  - text: {en: The scheduler is stopped, ja: スケジューラーが停止している}
    expression: componentstatuses["scheduler"].conditions[0].status == "False"
  - text: {en: "Both pods exist with the image `nginx`, and without a node", ja: イメージ`nginx`の2つのPodが存在し、ノードが決まっていない}
    expression: >-
      ["first", "second"].all(name, pods[name].spec.containers[0].image.matches("(^|/)nginx(:|$)") &&
      !has(pods[name].spec.nodeName))
  solution: |
    kajitori component stop scheduler
    kubectl run first --image=nginx
    kubectl run second --image=nginx
    kubectl get pods -o wide
  mistakes:
  - commands: |
      kubectl run first --image=nginx
      sleep 1
      kajitori component stop scheduler
    when: >-
      ["first", "second"].exists(name, has(pods[name].spec.nodeName) ||
      !pods[name].spec.containers[0].image.matches("(^|/)nginx(:|$)"))
    advice:
      en: A pod already has a node, or has another image. Run `kajitori component stop scheduler` and `kubectl delete pod first second --ignore-not-found`, and create both again.
      ja: ノードがすでに決まったPodか、イメージの違うPodがあります。`kajitori component stop scheduler`と`kubectl delete pod first second --ignore-not-found`を実行してから、2つとも作り直してください。
  outcome:
    en: The API server stored both pods, but they stay **Pending** without any event. No kubelet starts a pod that does not name its node. `kajitori why pod/first` finds the cause.
    ja: APIサーバーはPodを保存しましたが、イベントもないまま**Pending**で止まっています。kubeletは、自分のノード名が書かれたPodしか起動しません。原因は`kajitori why pod/first`でも確認できます。
- title: {en: Bind a pod by hand, ja: Podを手で割り当てる}
  explanation:
    en: The scheduler's whole result is one small request, a **Binding**, which names a pod and a node. The API server copies that node into the pod's `spec.nodeName`.
    ja: スケジューラーの仕事の結果は、Podとノードの名前を書いた**Binding**という小さなリクエスト1つです。APIサーバーは、そのノード名をPodの`spec.nodeName`に書き込みます。
  task:
    en: Choose a node, and write its name in place of `NODE` in `binding.yaml`. Send the file with `kubectl create -f binding.yaml -v=6`, which also shows the request.
    ja: ノードを1つ選び、`binding.yaml`の`NODE`をその名前に書き換えましょう。`kubectl create -f binding.yaml -v=6`で送信すると、リクエストも表示されます。
  hint:
    en: "`kubectl get nodes` lists the names. A Binding is final: after a wrong name, delete the pod with `--force`, and create it again."
    ja: "名前は`kubectl get nodes`で確認できます。Bindingはやり直せません。名前を間違えたら、Podを`--force`付きで削除して作り直してください。"
  files:
    binding.yaml: |
      apiVersion: v1
      kind: Binding
      metadata:
        name: first
      target:
        kind: Node
        name: NODE
  start:
    when: "!has(pods.first.spec.nodeName) && !has(pods.second.spec.nodeName)"
    remember: pods.first.metadata.uid
    advice:
      en: This step needs both pods without a node. Run `kajitori component stop scheduler`, `kubectl delete pod first second --force --ignore-not-found`, `kubectl run first --image=nginx` and `kubectl run second --image=nginx`. Then bind only `first`, to a node that exists.
      ja: このステップには、ノードが未定の2つのPodが必要です。`kajitori component stop scheduler`、`kubectl delete pod first second --force --ignore-not-found`、`kubectl run first --image=nginx`、`kubectl run second --image=nginx`を順に実行します。その後、`first`だけを、実在するノードに割り当ててください。
  checks:
  - text: {en: The pod `first` is ready, ja: Pod `first`がReadyになっている}
    expression: has(pods.first.spec.nodeName) && readyPods.exists(p, p.metadata.name == "first")
  - text: {en: "It is the same pod, and gets a node that exists", ja: Podを作り直さずに、実在するノードに割り当てる}
    during: >-
      pods.first.metadata.uid == before && (!has(pods.first.spec.nodeName) || pods.first.spec.nodeName in nodes)
  - text: {en: "The scheduler stays stopped, and `second` keeps waiting", ja: スケジューラーは停止したままで、`second`は待ち続けている}
    during: componentstatuses["scheduler"].conditions[0].status == "False" && !has(pods.second.spec.nodeName)
  solution: |
    sed -i '$s/name: .*/name: simulated-2/' binding.yaml
    kubectl create -f binding.yaml -v=6
  mistakes:
  - commands: sed s/NODE/node-2/ binding.yaml | kubectl create -f -
  - commands: |
      kajitori component start scheduler
      sleep 2
      kajitori component stop scheduler
  accept:
    number 7 for v 6: It only prints more about the request.
  outcome:
    en: The kubelet started the pod without asking who chose its node. The hard part of scheduling is the choice, for which you compared neither free resources nor taints.
    ja: kubeletは、誰がノードを選んだかに関係なくPodを起動しました。スケジューリングで難しいのは選び方です。今回は、空きリソースもTaintも確認していません。
- title: {en: Start it again, ja: スケジューラーを再開する}
  explanation:
    en: The scheduler has missed the creation of `second`. It needs no record of that, because it looks for all pods without a node when it starts.
    ja: スケジューラーは`second`の作成を見ていません。それでも、起動時にノードが未定のPodをすべて探すので、問題はありません。
  task:
    en: Start the scheduler, and watch the pod `second`.
    ja: スケジューラーを起動して、Pod `second`の様子を見てみましょう。
  hint:
    en: Run `kajitori component start scheduler`, or press **Start** on its card in the overview.
    ja: "`kajitori component start scheduler`を実行するか、概要ページでスケジューラーの**起動**ボタンを押します。"
  start:
    when: "!has(pods.second.spec.nodeName)"
    remember: pods.second.metadata.uid
    advice:
      en: This step needs the pod `second` without a node. Run `kajitori component stop scheduler`, `kubectl delete pod second --force --ignore-not-found` and `kubectl run second --image=nginx`. Then only start the scheduler.
      ja: このステップには、ノードが未定のPod `second`が必要です。`kajitori component stop scheduler`、`kubectl delete pod second --force --ignore-not-found`、`kubectl run second --image=nginx`を順に実行します。その後、スケジューラーの起動だけを行ってください。
  checks:
  - text: {en: The scheduler runs, ja: スケジューラーが動いている}
    expression: componentstatuses["scheduler"].conditions[0].status == "True"
  - text: {en: "The pod `second` is ready", ja: "Pod `second`がReadyになっている"}
    expression: readyPods.exists(p, p.metadata.name == "second")
  - text: {en: The same pod gets its node from the scheduler, ja: 同じPodのノードを、スケジューラーが決める}
    during: >-
      pods.second.metadata.uid == before && (!has(pods.second.spec.nodeName) ||
      componentstatuses["scheduler"].conditions[0].status == "True")
  solution: kajitori component start scheduler
  mistakes:
  - commands: sed s/first/second/ binding.yaml | kubectl create -f -
  outcome:
    en: An outage of the scheduler delays new pods, and disturbs no running one. In `kubectl events`, only a pod that the scheduler has bound gets the event `Scheduled`.
    ja: スケジューラーが止まっても、新しいPodが待たされるだけで、実行中のPodには影響しません。`kubectl events`に`Scheduled`イベントが記録されるのは、スケジューラーが割り当てたPodだけです。
