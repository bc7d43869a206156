apiVersion: course.kajitori.io/v1
kind: Lesson
name: outages
title: {en: What survives an outage, ja: 障害が起きても動き続けるもの}
summary: {en: "Stop the API server, and then a whole node", ja: APIサーバーとノード全体を止めてみる}
minutes: 10
requires: {nodes: 2, containers: true}
placeholders: []
setup:
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec:
        containers: [{name: web, image: nginx}]
        tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 5}]
- apiVersion: v1
  kind: Service
  metadata: {name: web}
  spec:
    selector: {app: web}
    ports: [{port: 80}]
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: web}
  spec:
    rules:
    - host: outages.localhost
      http:
        paths:
        - {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
steps:
- title: {en: Stop the API server, ja: APIサーバーを停止する}
  explanation:
    en: kubectl, the scheduler and all controllers work only through the **API server**. A request to your application takes another way, through the Ingress and the Service to a pod.
    ja: kubectl、スケジューラー、すべてのコントローラーは、**APIサーバー**を通してのみ動きます。アプリケーションへのリクエストは別の経路で、IngressとServiceを通ってPodに届きます。
  task:
    en: Run `kajitori component stop apiserver`. Then try both `kubectl get pods` and `curl outages.localhost`.
    ja: "`kajitori component stop apiserver`を実行しましょう。その後、`kubectl get pods`と`curl outages.localhost`の両方を試してください。"
  hint:
    en: "`kajitori status` needs no API server, and shows what is stopped."
    ja: "`kajitori status`はAPIサーバーがなくても使え、何が停止しているかを表示します。"
  checks:
  - text: {en: The API server is stopped, ja: APIサーバーが停止している}
    expression: >-
      nodes.exists(name, nodes[name].metadata.?annotations[?"kajitori.io/stopped-components"].orValue("").contains("apiserver"))
    found:
      en: The API server is running.
      ja: APIサーバーは動いています。
  - text: {en: The application still responds, ja: アプリケーションは応答を続けている}
    url: http://outages.localhost
    expression: responses.all(r, r.status == 200)
  solution: |
    kubectl rollout status deployment/web
    kajitori component stop apiserver
    curl outages.localhost
  mistakes:
  - commands: kajitori component stop controller-manager
    when: >-
      componentstatuses["controller-manager"].conditions[0].status == "False" ||
      componentstatuses["scheduler"].conditions[0].status == "False"
    advice:
      en: You have stopped another component, which the next step needs. Run `kajitori component start controller-manager` and `kajitori component start scheduler`.
      ja: 別のコンポーネントが停止しています。次のステップで必要になるため、`kajitori component start controller-manager`と`kajitori component start scheduler`を実行してください。
  outcome:
    en: kubectl fails, but the application responds. The containers and the routing rules are already on the nodes. Nobody can change them now, and nothing would replace a lost pod.
    ja: kubectlは失敗しますが、アプリケーションは応答します。コンテナもルーティングのルールも、すでにノード上にあるからです。ただし、変更はできず、Podが失われても補充されません。
- title: {en: Stop a node, ja: ノードを停止する}
  explanation:
    en: A stopped node loses its containers, as in a power failure. The control plane only notices that its reports have ended. It evicts the pods after five minutes; these pods set `tolerationSeconds` to 5.
    ja: ノードを停止すると、停電のときと同じようにコンテナが終了します。コントロールプレーンに分かるのは、報告が途絶えたことだけです。Podは5分後に退避されますが、このPodは`tolerationSeconds`を5にしてあります。
  task:
    en: Start the API server again. Then stop a node that has one of the pods, with `kajitori component stop node NAME`.
    ja: APIサーバーを起動しましょう。その後、Podが動いているノードを1台選び、`kajitori component stop node NAME`で停止してください。
  hint:
    en: Run `kajitori component start apiserver`, and find the nodes with `kubectl get pods -o wide`. After the stop, wait about ten seconds.
    ja: "`kajitori component start apiserver`を実行し、`kubectl get pods -o wide`でノードを確認します。停止したら、10秒ほど待ってください。"
  checks:
  - text: {en: A pod is being evicted from a stopped node, ja: 停止したノードからPodが退避されている}
    expression: >-
      pods.exists(name, has(pods[name].metadata.deletionTimestamp) &&
      pods[name].metadata.?labels.?app.orValue("") == "web" &&
      nodes[pods[name].spec.nodeName].metadata.?annotations[?"kajitori.dev/simulated-failure"].orValue("") == "NodeStopped")
    found:
      en: No pod is being evicted from a stopped node.
      ja: 停止したノードから退避中のPodはありません。
  - text: {en: Two pods of the Deployment are ready on other nodes, ja: ほかのノードで、Deploymentの2つのPodがReadyになっている}
    expression: >-
      deployments.web.spec.replicas == 2 && size(deployments.web.readyPods) == 2 &&
      deployments.web.readyPods.all(p, nodes[p.spec.nodeName].metadata.?annotations[?"kajitori.dev/simulated-failure"].orValue("") == "") &&
      size(pods) > 2
  solution: |
    kajitori component start apiserver
    kajitori component stop node {{ readyPods[0].spec.nodeName }}
  mistakes:
  - commands: |
      kajitori component start apiserver
      kajitori component stop kubelet {{ readyPods[0].spec.nodeName }}
    when: >-
      nodes.exists(name, nodes[name].metadata.?annotations[?"kajitori.dev/simulated-failure"].orValue("") == "KubeletStopped")
    advice:
      en: Only a kubelet is stopped, and its containers keep running. Stop the whole node with `kajitori component stop node {{ nodes.filter(name, nodes[name].metadata.?annotations[?"kajitori.dev/simulated-failure"].orValue("") != "")[0] }}`.
      ja: 停止しているのはkubeletだけで、コンテナは動き続けています。`kajitori component stop node {{ nodes.filter(name, nodes[name].metadata.?annotations[?"kajitori.dev/simulated-failure"].orValue("") != "")[0] }}`で、ノード全体を停止してください。
  outcome:
    en: The ReplicaSet replaced what was lost on another node. This is **self-healing**, and it needs the control plane.
    ja: 失われたPodは、ReplicaSetが別のノードに補充しました。これが**自己修復**で、コントロールプレーンが動いていることが前提です。
- title: {en: Start the node, ja: ノードを起動する}
  explanation:
    en: The old pod stays Terminating, because only its kubelet can confirm that its containers have ended.
    ja: 元のPodはTerminatingのままです。コンテナが終了したことを確認できるのは、そのノードのkubeletだけだからです。
  task:
    en: Start the node again, and watch the old pod.
    ja: ノードを起動して、元のPodの様子を見てみましょう。
  hint:
    en: "`kajitori status` prints the command."
    ja: "`kajitori status`を実行すると、起動するコマンドが表示されます。"
  start:
    when: >-
      size(nodes.filter(name, nodes[name].metadata.?annotations[?"kajitori.dev/simulated-failure"].orValue("") != "")) > 0 &&
      pods.exists(name, has(pods[name].metadata.deletionTimestamp) &&
      pods[name].spec.nodeName in nodes.filter(name, nodes[name].metadata.?annotations[?"kajitori.dev/simulated-failure"].orValue("") != ""))
    remember: >-
      pods.filter(name, has(pods[name].metadata.deletionTimestamp) &&
      pods[name].spec.nodeName in nodes.filter(name, nodes[name].metadata.?annotations[?"kajitori.dev/simulated-failure"].orValue("") != "")).map(name, {"pod": name, "node": pods[name].spec.nodeName})
    advice:
      en: This step needs a Terminating pod on a stopped node. Run `kubectl annotate nodes --all kajitori.dev/simulated-failure-` to start all nodes, and then `kajitori component stop node {{ readyPods[0].spec.nodeName }}`. After ten seconds, start that node again.
      ja: このステップには、停止したノード上のTerminatingのPodが必要です。`kubectl annotate nodes --all kajitori.dev/simulated-failure-`ですべてのノードを起動してから、`kajitori component stop node {{ readyPods[0].spec.nodeName }}`を実行します。10秒ほど待ってから、そのノードを起動してください。
  checks:
  - text: {en: All nodes are ready, ja: すべてのノードがReadyになっている}
    expression: nodes.all(name, nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status == "True"))
  - text: {en: The old pod is gone, ja: 元のPodが消えている}
    expression: before.all(old, !(old.pod in pods))
  - text: {en: Neither the node nor its pod is deleted by hand, ja: ノードもPodも、手で削除していない}
    during: >-
      before.all(old, old.node in nodes && (old.pod in pods ||
      nodes[old.node].metadata.?annotations[?"kajitori.dev/simulated-failure"].orValue("") == ""))
  solution: >-
    kajitori component start node
    {{ nodes.filter(name, nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status != "True"))[0] }}
  mistakes:
  - commands: kubectl delete pod --force {{ pods.filter(name, has(pods[name].metadata.deletionTimestamp))[0] }}
  outcome:
    en: The kubelet has cleaned up, and the node takes new pods again. Running pods do not move back to it.
    ja: kubeletが後片付けをし、ノードは再び新しいPodを受け入れます。実行中のPodがこのノードに戻ることはありません。
