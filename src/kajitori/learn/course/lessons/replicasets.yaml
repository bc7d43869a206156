apiVersion: course.kajitori.io/v1
kind: Lesson
name: replicasets
title: {en: ReplicaSets and self-healing, ja: ReplicaSetと自己修復}
summary: {en: "Lose a pod, then a whole node", ja: Podやノードが失われても元に戻る}
minutes: 15
folder: true
requires: {nodes: 2}
placeholders: ["web:1"]
pods:
- {startsAfter: 2s}
steps:
- title: {en: Declare three pods, ja: 3つのPodを宣言する}
  explanation:
    en: |
      A **ReplicaSet** declares how many copies (replicas) of a pod should exist. Its controller, a part of the **controller manager**, keeps comparing this desired state with the current one, and creates or deletes pods until they match.
    ja: |
      **ReplicaSet**には、同じPod（レプリカ）をいくつ動かすかを宣言します。**コントローラーマネージャー**の中のReplicaSetコントローラーが、この望ましい状態と現在の状態を常に比較し、一致するまでPodを作成・削除します。
  task:
    en: Change `replicaset.yaml` to three replicas, and apply it.
    ja: "`replicaset.yaml`のレプリカ数を3に変更して、適用しましょう。"
  hint:
    en: Change `replicas`, and run `kubectl apply -f replicaset.yaml`.
    ja: "`replicas`の値を変更して、`kubectl apply -f replicaset.yaml`を実行します。"
  files:
    replicaset.yaml: |
      apiVersion: apps/v1
      kind: ReplicaSet
      metadata:
        name: web
      spec:
        replicas: 1
        selector:
          matchLabels:
            app: web
        template:
          metadata:
            labels:
              app: web
          spec:
            containers:
            - name: web
              image: web:1
            tolerations:
            - key: node.kubernetes.io/unreachable
              operator: Exists
              effect: NoExecute
              tolerationSeconds: 5
  checks:
  - text: {en: The ReplicaSet `web` has 3 ready pods of `web:1`, ja: ReplicaSet `web`で、`web:1`の3つのPodがReadyになっている}
    expression: >-
      replicasets.web.spec.template.spec.containers[0].image == "web:1" &&
      replicasets.web.spec.selector.matchLabels.app == "web" && replicasets.web.spec.replicas == 3 &&
      size(replicasets.web.readyPods) == 3 && replicasets.web.readyPods.all(p, p.spec.containers[0].image == "web:1")
  remember: "null"
  solution: |
    sed -i 's/replicas: .*/replicas: 3/' replicaset.yaml
    kubectl apply -f replicaset.yaml
  mistakes:
  - commands: sed s/web:1/nginx/ replicaset.yaml | kubectl apply -f -
    when: >-
      pods.exists(name, pods[name].metadata.?labels.?app.orValue("") == "web" &&
      pods[name].spec.containers[0].image != "web:1")
    advice:
      en: A pod has another image, and a ReplicaSet does not update its pods. Write `web:1` in the file, run `kubectl delete replicasets,pods --all`, and apply the file again.
      ja: イメージの違うPodがあります。ReplicaSetは、作成済みのPodを更新しません。ファイルのイメージを`web:1`にして、`kubectl delete replicasets,pods --all`を実行してから、もう一度適用してください。
  outcome:
    en: You created one object, and the controller created three pods from its `template`.
    ja: 作成したオブジェクトは1つだけです。3つのPodは、コントローラーが`template`をもとに作成しました。
- title: {en: Delete a pod, ja: Podを削除する}
  task:
    en: Delete one of the pods, and watch the nodes on the overview.
    ja: Podをどれか1つ削除して、概要ページのノードの様子を見てみましょう。
  hint:
    en: "`kubectl get pods` shows the names for `kubectl delete pod NAME`."
    ja: "`kubectl get pods`で名前を調べて、`kubectl delete pod 名前`を実行します。"
  start:
    when: replicasets.web.spec.replicas == 3 && size(replicasets.web.readyPods) == 3
    remember: >-
      {"uid": replicasets.web.metadata.uid, "generation": replicasets.web.metadata.generation, "pods": dyn(replicasets.web.readyPods.map(p, p.metadata.name))}
    advice:
      en: This step needs the ReplicaSet with three ready pods. Run `kubectl apply -f replicaset.yaml` and `kubectl scale replicaset web --replicas=3`. Then delete only one pod.
      ja: このステップには、3つのPodがReadyなReplicaSetが必要です。`kubectl apply -f replicaset.yaml`と`kubectl scale replicaset web --replicas=3`を実行してから、Podを1つだけ削除してください。
  checks:
  - text: {en: One of the original pods is gone, ja: 元のPodが1つなくなっている}
    expression: before.pods.exists(name, !(name in pods))
    found:
      en: All three pods that were there when the checks began still exist.
      ja: 判定を始めた時点のPodは、3つとも残っています。
  - text: {en: "The ReplicaSet has created a new one, which is ready", ja: ReplicaSetが作成した新しいPodがReadyになっている}
    expression: >-
      replicasets.web.spec.replicas == 3 && size(replicasets.web.readyPods) == 3 &&
      replicasets.web.readyPods.exists(p, has(p.metadata.generateName) && !(p.metadata.name in before.pods))
  - text: {en: The ReplicaSet and its other two pods stay as they are, ja: ReplicaSetと残りの2つのPodは、そのままである}
    during: >-
      replicasets.web.metadata.uid == before.uid && replicasets.web.metadata.generation == before.generation &&
      size(before.pods.filter(name, name in pods)) >= 2
  solution: kubectl delete pod {{ replicasets.web.readyPods[0].metadata.name }}
  mistakes:
  - commands: |
      kubectl delete replicaset web
      kubectl run mine --image=web:1
  - commands: kubectl delete pods --all
  - commands: kubectl scale replicaset web --replicas=2
  outcome:
    en: "The controller counted two pods where you had declared three, and created another. This is **self-healing**: not a repair, but a replacement."
    ja: 宣言した3つに対して2つしかないことをコントローラーが検知し、新しいPodを作成しました。これが**自己修復**です。壊れたものを直すのではなく、新しいものに置き換えます。
- title: {en: Change a label, ja: ラベルを変更する}
  explanation:
    en: A ReplicaSet does not know its pods by name. It counts those whose **labels** match its **selector**, here `app=web`.
    ja: ReplicaSetは、Podを名前で管理しているわけではありません。**ラベル**が**セレクター**（ここでは`app=web`）に一致するPodを数えています。
  task:
    en: Change the label `app` of one pod to `debug`. How many pods do you expect afterwards?
    ja: Podを1つ選び、ラベル`app`の値を`debug`に変更しましょう。Podはいくつになるでしょうか？
  hint:
    en: Use `kubectl label pod NAME app=debug --overwrite`, and then `kubectl get pods --show-labels`.
    ja: "`kubectl label pod 名前 app=debug --overwrite`の後、`kubectl get pods --show-labels`で確認します。"
  checks:
  - text: {en: One pod that the ReplicaSet created has the label `app=debug`, ja: ReplicaSetが作成したPodの1つが、ラベル`app=debug`になっている}
    expression: >-
      size(readyPods.filter(p, p.metadata.?labels.?app.orValue("") == "debug" &&
      p.metadata.?generateName.orValue("") == "web-")) == 1
    found:
      en: 'Ready pods from the ReplicaSet with this label: {{ size(readyPods.filter(p, p.metadata.?labels.?app.orValue("") == "debug" && p.metadata.?generateName.orValue("") == "web-")) }}.'
      ja: ReplicaSetが作成したPodのうち、このラベルを持つReadyなPodは{{ size(readyPods.filter(p, p.metadata.?labels.?app.orValue("") == "debug" && p.metadata.?generateName.orValue("") == "web-")) }}個です。
  - text: {en: The ReplicaSet has 3 ready pods, ja: ReplicaSetの3つのPodがReadyになっている}
    expression: replicasets.web.spec.replicas == 3 && size(replicasets.web.readyPods) == 3
  solution: kubectl label pod {{ replicasets.web.readyPods[0].metadata.name }} app=debug --overwrite
  mistakes:
  - commands: kubectl label pods --all app=debug --overwrite
    when: >-
      size(readyPods.filter(p, p.metadata.?labels.?app.orValue("") == "debug" &&
      p.metadata.?generateName.orValue("") == "web-")) > 1
    advice:
      en: Several pods have the new label. Run `kubectl delete pods -l app=debug`, and change only one pod.
      ja: 複数のPodのラベルが変更されています。`kubectl delete pods -l app=debug`を実行してから、1つのPodだけを変更してください。
  observed:
    en: There are now {{ size(readyPods) }} ready pods.
    ja: ReadyなPodは{{ size(readyPods) }}つになりました。
  outcome:
    en: The changed pod still runs, but no longer counts, so it was replaced.
    ja: ラベルを変えたPodは動き続けますが、数に含まれなくなったため、1つ補充されました。
- title: {en: Lose a node, ja: ノード障害を起こす}
  explanation:
    en: |
      When a node stops reporting, its pods are evicted after a waiting time. The default is 5 minutes; these pods set `tolerationSeconds: 5`. An annotation makes a simulated node fail.
    ja: |
      ノードからの報告が途絶えると、一定時間の後に、そのノードのPodは退避されます。デフォルトは5分ですが、このPodには`tolerationSeconds: 5`を設定してあります。シミュレーションノードは、アノテーションで障害を起こせます。
  task:
    en: Choose a node with a pod of the ReplicaSet, and run `kubectl annotate node NAME kajitori.dev/simulated-failure=Unreachable`.
    ja: ReplicaSetのPodが動いているノードを1台選び、`kubectl annotate node 名前 kajitori.dev/simulated-failure=Unreachable`を実行しましょう。
  hint:
    en: "`kubectl get pods -o wide -l app=web` shows the nodes. Then wait about ten seconds."
    ja: "`kubectl get pods -o wide -l app=web`でノードを確認できます。実行したら、10秒ほど待ってください。"
  checks:
  - text: {en: A pod of the ReplicaSet is being evicted from a lost node, ja: 障害中のノードから、ReplicaSetのPodが退避されている}
    expression: >-
      pods.exists(name, has(pods[name].metadata.deletionTimestamp) &&
      pods[name].metadata.?labels.?app.orValue("") == "web" &&
      nodes[pods[name].spec.nodeName].status.conditions.exists(c, c.type == "Ready" && c.status == "Unknown"))
    found:
      en: No pod of the ReplicaSet is being evicted from an unreachable node.
      ja: 到達できないノードから退避中の、ReplicaSetのPodはありません。
  - text: {en: "Only one node has failed, and 3 pods are ready on the others", ja: 障害中のノードは1台だけで、ほかのノードで3つのPodがReadyになっている}
    expression: >-
      replicasets.web.spec.replicas == 3 && size(replicasets.web.readyPods) == 3 &&
      size(nodes.filter(name, !nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status == "True"))) == 1
    found:
      en: 'Failed nodes: {{ size(nodes.filter(name, !nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status == "True"))) }}. Ready pods of the ReplicaSet: {{ size(replicasets.web.readyPods) }}.'
      ja: 障害中のノードは{{ size(nodes.filter(name, !nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status == "True"))) }}台で、ReplicaSetのReadyなPodは{{ size(replicasets.web.readyPods) }}個です。
  solution: kubectl annotate node {{ replicasets.web.readyPods[0].spec.nodeName }} kajitori.dev/simulated-failure=Unreachable
  mistakes:
  - commands: kubectl annotate nodes --all kajitori.dev/simulated-failure=Unreachable
    when: nodes.all(name, !nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status == "True"))
    advice:
      en: No node is left for new pods. Run `kubectl annotate nodes --all kajitori.dev/simulated-failure-`, and let only one node fail.
      ja: 新しいPodを配置できるノードがありません。`kubectl annotate nodes --all kajitori.dev/simulated-failure-`を実行してから、1台だけに障害を起こしてください。
  - commands: kubectl annotate nodes simulated-2 simulated-3 kajitori.dev/simulated-failure=Unreachable
    when: size(nodes.filter(name, !nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status == "True"))) > 1
    advice:
      en: Several nodes have failed. Run `kubectl annotate nodes --all kajitori.dev/simulated-failure-`, and let only one node fail.
      ja: 複数のノードが障害中です。`kubectl annotate nodes --all kajitori.dev/simulated-failure-`を実行してから、1台だけに障害を起こしてください。
  outcome:
    en: The application has survived. The old pod stays Terminating, because no kubelet can confirm that it has stopped.
    ja: ノードが失われても、アプリケーションは動き続けています。停止を確認できるkubeletがいないため、元のPodはTerminatingのまま残ります。
- title: {en: Bring the node back, ja: ノードを復旧する}
  task:
    en: Remove the annotation from the node.
    ja: ノードからアノテーションを削除しましょう。
  hint:
    en: "A minus sign after the key removes it: `kajitori.dev/simulated-failure-`."
    ja: "`kajitori.dev/simulated-failure-`のように、キーの末尾に`-`を付けると削除できます。"
  start:
    when: nodes.exists(name, !nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status == "True"))
    remember: nodes.map(name, name)
    advice:
      en: This step needs a failed node, and a deleted one cannot return. Run `kubectl annotate node {{ nodes.map(name, name).max() }} kajitori.dev/simulated-failure=Unreachable`, and then remove that annotation.
      ja: このステップには、障害中のノードが必要です。削除したノードは復旧できません。`kubectl annotate node {{ nodes.map(name, name).max() }} kajitori.dev/simulated-failure=Unreachable`を実行してから、そのアノテーションを削除してください。
  checks:
  - text: {en: All nodes are ready, ja: すべてのノードがReadyになっている}
    expression: nodes.all(name, nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status == "True"))
  - text: {en: No node is deleted, ja: ノードを削除していない}
    during: before.all(name, name in nodes)
  solution: kubectl annotate nodes --all kajitori.dev/simulated-failure-
  mistakes:
  - commands: kubectl delete node {{ nodes.filter(name, !nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status == "True"))[0] }}
  outcome:
    en: "Running pods do not move back: the scheduler places only new ones."
    ja: スケジューラーが配置するのは新しいPodだけなので、実行中のPodが元のノードに戻ることはありません。
