apiVersion: course.kajitori.io/v1
kind: Lesson
name: services
title: {en: Services and load balancing, ja: Serviceと負荷分散}
summary: {en: One name for changing pods, ja: 入れ替わるPodに、変わらない名前を}
minutes: 15
placeholders: ["web:1"]
setup:
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    replicas: 3
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec:
        containers: [{name: web, image: "web:1", ports: [{containerPort: 8080}]}]
pods:
- {readyAfter: 2s}
steps:
- title: {en: Create a Service, ja: Serviceを作成する}
  explanation:
    en: |
      The Deployment `web` runs three pods, whose addresses may change at any time. A **Service** gives them one DNS name and one virtual IP address (the cluster IP). It selects the pods by their labels.
    ja: |
      Deployment `web`の3つのPodは、いつIPアドレスが変わるかわかりません。**Service**は、これらのPodに1つのDNS名と仮想IPアドレス（ClusterIP）を与えます。対象のPodは、ラベルで選びます。
  task:
    en: Create the Service `web`, which forwards its port 80 to port 8080 of these pods.
    ja: ポート80へのアクセスをPodのポート8080へ転送する、Service `web`を作成しましょう。
  hint:
    en: "`kubectl expose deployment web` takes `--port` and `--target-port`. After a mistake, run `kubectl delete service web`."
    ja: "`kubectl expose deployment web`に、`--port`と`--target-port`を指定します。間違えた場合は、`kubectl delete service web`でやり直せます。"
  traffic: http://web
  checks:
  - text: {en: The three pods respond at `http://web`, ja: "`http://web`に3つのPodが応答する"}
    url: http://web
    expression: >-
      responses.all(r, r.status == 200 && deployments.web.readyPods.exists(p, p.metadata.name == r.pod)) &&
      size(responses) >= 3
  solution: kubectl expose deployment web --port=80 --target-port=8080
  mistakes:
  - commands: kubectl expose deployment web --port=80
    when: "!services.web.spec.ports.exists(p, p.port == 80 && p.targetPort == 8080)"
    advice:
      en: The Service needs `--port=80` for its clients, and `--target-port=8080` for the pods. Run `kubectl delete service web`, and create it again.
      ja: クライアント側のポートは`--port=80`、Pod側のポートは`--target-port=8080`です。`kubectl delete service web`を実行してから、作り直してください。
  outcome:
    en: The requests now spread over the pods. This is **load balancing**.
    ja: リクエストが3つのPodに振り分けられるようになりました。これが**負荷分散**です。
- title: {en: Send requests yourself, ja: 自分でリクエストを送る}
  explanation:
    en: |
      On each node, kube-proxy turns Services into packet-forwarding rules. They choose a pod at random for each connection.

      Requests are simulated here: they follow the real Service and its endpoints, but nothing is sent.
    ja: |
      各ノードのkube-proxyは、Serviceをパケットの転送ルールに変換します。転送先のPodは、接続ごとにランダムに選ばれます。

      ここでのリクエストはシミュレートされたものです。実際のServiceとエンドポイントをたどりますが、通信は行いません。
  task:
    en: Run `curl web` a few times, or `curl --repeat 30 web | sort | uniq -c`. Enter the name of a pod that responded.
    ja: "`curl web`を何度か実行するか、`curl --repeat 30 web | sort | uniq -c`を実行しましょう。応答したPodの名前を1つ入力してください。"
  hint:
    en: The name follows the word `pod` in each response. `--repeat` exists only in this terminal.
    ja: レスポンスの`pod`の後ろがPodの名前です。`--repeat`は、このターミナルだけで使えるオプションです。
  checks:
  - text: {en: The name of a pod, ja: 応答したPodの名前}
    url: http://web
    input: responses.map(r, r.pod)
  solution: curl --repeat 30 web | sort | uniq -c
  outcome:
    en: The choice is random, so the counts differ. They even out over many requests.
    ja: 転送先はランダムに選ばれるため、回数には偏りが出ます。リクエストが増えるほど、均等に近づきます。
- title: {en: Add pods, ja: Podを増やす}
  explanation:
    en: A controller lists the addresses of a Service's pods in **EndpointSlices**. Only pods that are **ready** get requests.
    ja: Serviceの対象となるPodのアドレスは、コントローラーが**EndpointSlice**に記録します。リクエストが送られるのは、**Ready**なPodだけです。
  task:
    en: Scale the Deployment to 5 replicas, and watch the new pods join. Then look at `kubectl get endpointslices`.
    ja: Deploymentのレプリカ数を5に増やし、新しいPodが転送先に加わる様子を見てみましょう。`kubectl get endpointslices`も確認してください。
  hint:
    en: "`kubectl scale deployment web` takes `--replicas`."
    ja: "`kubectl scale deployment web`に、`--replicas`を指定します。"
  traffic: http://web
  start:
    when: deployments.web.spec.replicas < 5
    remember: deployments.web.metadata.uid
    advice:
      en: This step changes the existing Deployment `web`. Return to its start with `kubectl scale deployment web --replicas=3`, and then do the task without deleting it. If it is gone, start the lesson again.
      ja: このステップでは、既存のDeployment `web`を変更します。`kubectl scale deployment web --replicas=3`で最初の状態に戻してから、削除せずに課題に取り組んでください。削除してしまった場合は、レッスンを最初からやり直します。
  checks:
  - text: {en: Five pods of the Deployment respond, ja: Deploymentの5つのPodが応答する}
    url: http://web
    expression: >-
      deployments.web.spec.replicas == 5 && responses.all(r, r.status == 200 &&
      deployments.web.readyPods.exists(p, p.metadata.name == r.pod)) && size(responses) == 5
  - text: {en: It is still the same Deployment, ja: Deploymentを作り直していない}
    during: deployments.web.metadata.uid == before
  solution: kubectl scale deployment web --replicas=5
  outcome:
    en: Neither a Service nor its clients have to change for new pods. Delete one, and the others take its requests.
    ja: Podが増えても、Serviceやクライアントの変更は必要ありません。Podを1つ削除しても、残りのPodがリクエストを引き受けます。
- title: {en: Open it to the outside, ja: クラスターの外に公開する}
  explanation:
    en: A cluster IP works only inside the cluster. A Service of the type **NodePort** also opens the same port on every node.
    ja: ClusterIPは、クラスターの中からしか使えません。Serviceのタイプを**NodePort**にすると、すべてのノードで同じ番号のポートが開きます。
  task:
    en: Create a second Service, `public`, of the type `NodePort`. Find its node port, and try `curl localhost:PORT`.
    ja: タイプが`NodePort`のService `public`を追加しましょう。割り当てられたポート番号を調べて、`curl localhost:ポート番号`を試してください。
  hint:
    en: Add `--name=public --type=NodePort` to the first step's command. In `kubectl get services`, the node port follows the colon under PORT(S).
    ja: 最初のステップのコマンドに、`--name=public --type=NodePort`を追加します。`kubectl get services`で、PORT(S)列のコロンの後ろに表示される番号がノードのポートです。
  checks:
  - text: {en: The Service `public` of the type `NodePort` reaches the pods, ja: タイプが`NodePort`のService `public`からPodに到達できる}
    url: "http://localhost:{{ services.public.spec.ports[0].nodePort }}"
    expression: >-
      services.public.spec.type == "NodePort" && responses.all(r, r.status == 200 &&
      deployments.web.readyPods.exists(p, p.metadata.name == r.pod)) &&
      size(responses) == size(deployments.web.readyPods)
  - text: {en: The node port, ja: ノードのポート番号}
    input: services.public.spec.ports[0].nodePort
  solution: |
    kubectl expose deployment web --name=public --type=NodePort --port=80 --target-port=8080
    kubectl get services
  mistakes:
  - commands: kubectl expose deployment web --name=public --type=LoadBalancer
    when: services.public.spec.type != "NodePort" || services.public.spec.ports[0].targetPort != 8080
    advice:
      en: The Service needs `--type=NodePort` and `--target-port=8080`. Run `kubectl delete service public`, and create it again.
      ja: Serviceには、`--type=NodePort`と`--target-port=8080`が必要です。`kubectl delete service public`を実行してから、作り直してください。
  - commands: kubectl create service nodeport public --tcp=80:8080
    when: services.public.spec.?selector.?app.orValue("") != "web"
    advice:
      en: "The selector of this Service is not the pods' label `app=web`. A Service that is not made with `expose` does not get it from the Deployment. Run `kubectl patch service public -p '{\"spec\": {\"selector\": {\"app\": \"web\"}}}'`."
      ja: "このServiceのセレクターは、Podのラベル`app=web`と違います。`expose`以外の方法で作ったServiceには、Deploymentのセレクターが引き継がれません。`kubectl patch service public -p '{\"spec\": {\"selector\": {\"app\": \"web\"}}}'`を実行してください。"
  accept:
    number 81 for port 80: The task names no port within the cluster.
  outcome:
    en: Any node forwards this port to any of the pods. The type `LoadBalancer` adds one external address in front of the nodes.
    ja: どのノードにアクセスしても、いずれかのPodに転送されます。タイプを`LoadBalancer`にすると、さらにノードの手前に外部向けのアドレスが1つ用意されます。
