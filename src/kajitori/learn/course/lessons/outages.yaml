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
    expression: nodes.exists(name, nodes[name].metadata.?annotations[?"kajitori.io/stopped-components"].orValue("").contains("apiserver"))
  solution: |
    kubectl rollout status deployment/web
    kajitori component stop apiserver
    curl outages.localhost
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
      nodes[pods[name].spec.nodeName].status.conditions.exists(c, c.type == "Ready" && c.status != "True"))
  - text: {en: Two pods are ready on other nodes, ja: ほかのノードで2つのPodがReadyになっている}
    expression: size(readyPods) == 2 && size(pods) > 2
  solution: |
    kajitori component start apiserver
    kajitori component stop node {{ readyPods[0].spec.nodeName }}
  outcome:
    en: The pod on the other node kept responding, and the ReplicaSet replaced the lost one. This is **self-healing**, and it needs the control plane.
    ja: もう一方のノードのPodは応答を続け、失われたPodはReplicaSetが補充しました。これが**セルフヒーリング**で、コントロールプレーンが動いていることが前提です。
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
  checks:
  - text: {en: All nodes are ready, ja: すべてのノードがReadyになっている}
    expression: nodes.all(name, nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status == "True"))
  - text: {en: The old pod is gone, ja: 元のPodが消えている}
    expression: size(pods) == 2
  solution: >-
    kajitori component start node
    {{ nodes.filter(name, nodes[name].status.conditions.exists(c, c.type == "Ready" && c.status != "True"))[0] }}
  outcome:
    en: The kubelet has cleaned up, and the node takes new pods again. Running pods do not move back to it.
    ja: kubeletが後片付けをし、ノードは再び新しいPodを受け入れます。実行中のPodがこのノードに戻ることはありません。
