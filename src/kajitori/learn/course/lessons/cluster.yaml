apiVersion: course.kajitori.io/v1
kind: Lesson
name: cluster
title: {en: The cluster and the API server, ja: クラスターとAPIサーバー}
summary: {en: "Nodes, the control plane, and its only gateway", ja: ノード、コントロールプレーン、唯一の窓口}
minutes: 10
placeholders: ["web:1"]
steps:
- title: {en: Look at the nodes, ja: ノードを確認する}
  explanation:
    en: |
      A **cluster** is a group of machines that you use as one. The **nodes** run your applications, and the **control plane** decides what runs where.

      The control plane here is real. The nodes are simulated: they report to it as real ones do, but they are no real machines.
    ja: |
      **クラスター**は、複数のマシンを1つにまとめて扱う仕組みです。**ノード**がアプリケーションを実行し、**コントロールプレーン**が何をどこで動かすかを決めます。

      ここで動いているコントロールプレーンは本物です。ノードはシミュレーションノードで、実在するマシンではありませんが、本物と同じように状態を報告します。
  task:
    en: Run `kubectl get nodes` in the terminal. How many nodes are there?
    ja: ターミナルで`kubectl get nodes`を実行しましょう。ノードは何台ありますか？
  hint:
    en: Each line below the header is one node.
    ja: 見出しより下の1行が、1台のノードです。
  checks:
  - text: {en: The number of nodes, ja: ノードの台数}
    input: size(nodes)
  solution: kubectl get nodes
  outcome:
    en: kubectl did not contact any node. It sent one HTTP request to the API server, which knows them all.
    ja: kubectlはノードには接続していません。すべてのノードを把握しているAPIサーバーに、HTTPリクエストを送っただけです。
- title: {en: Write through the API server, ja: APIサーバーを通して書き込む}
  explanation:
    en: |
      The **API server** is the only gateway to the cluster. It checks who you are (authentication), whether you may do this (authorization), and whether the object is acceptable (admission and validation). Only then does it store the object.
    ja: |
      **APIサーバー**は、クラスターの唯一の窓口です。誰からのリクエストか（認証）、その操作が許可されているか（認可）、内容に問題がないか（アドミッションと検証）を確認してから、オブジェクトを保存します。
  task:
    en: Try `kubectl create configmap Hello`, and read why it is rejected. Then create the ConfigMap with a valid name, `hello`.
    ja: "`kubectl create configmap Hello`を実行し、拒否される理由を読んでみましょう。その後、正しい名前`hello`でConfigMapを作成してください。"
  hint:
    en: The name of a ConfigMap may not have upper-case letters.
    ja: ConfigMapの名前に大文字は使えません。
  checks:
  - text: {en: "The ConfigMap `hello` exists", ja: "ConfigMap `hello`が存在する"}
    expression: '"hello" in configmaps'
  solution: kubectl create configmap hello
  mistakes:
  - commands: kubectl create secret generic hello
    when: '"hello" in secrets'
    advice:
      en: You have created a Secret, which is another kind of object. Run `kubectl create configmap hello`.
      ja: 作成されたのはSecretで、ConfigMapとは別の種類のオブジェクトです。`kubectl create configmap hello`を実行してください。
  outcome:
    en: An invalid request changes nothing. Your valid one is now on the page **History**.
    ja: 不正なリクエストでは、何も変更されません。受理された書き込みは、**変更履歴**ページで確認できます。
- title: {en: Find it in the store, ja: 保存されたオブジェクトを見る}
  explanation:
    en: |
      The API server keeps all objects in a key-value store, usually **etcd**. No other component accesses that store. Each write gets a higher revision number, which the object carries as `resourceVersion`.
    ja: |
      APIサーバーは、すべてのオブジェクトをキーバリューストア（通常は**etcd**）に保存します。ほかのコンポーネントがストアに直接アクセスすることはありません。書き込みのたびにリビジョン番号が増え、オブジェクトの`resourceVersion`に記録されます。
  task:
    en: Print the ConfigMap `hello` as YAML, and find its `resourceVersion`.
    ja: ConfigMap `hello`をYAML形式で表示し、`resourceVersion`を調べましょう。
  hint:
    en: Add `-o yaml` to `kubectl get configmap hello`, and look under `metadata`.
    ja: "`kubectl get configmap hello`に`-o yaml`を付けて、`metadata`の中を見てください。"
  checks:
  - text: {en: "The `resourceVersion`", ja: "`resourceVersion`の値"}
    input: configmaps.hello.metadata.resourceVersion
  solution: kubectl get configmap hello -o yaml
  outcome:
    en: Components **watch** the API server for everything after a revision. That is how they learn of changes at once.
    ja: 各コンポーネントは、あるリビジョン以降の変更をAPIサーバーから受け取り続けます（**watch**）。そのため、変更にすぐ気付けます。
- title: {en: Let the components work, ja: コンポーネントの連携を見る}
  explanation:
    en: |
      Components do not call each other. The **scheduler** sees a pod without a node, and writes its choice to the API server. That node's **kubelet** sees the choice, starts the containers, and writes their status.
    ja: |
      コンポーネント同士が直接呼び出し合うことはありません。**スケジューラー**はノードが未定のPodを見つけると、選んだノードをAPIサーバーに書き込みます。そのノードの**kubelet**がそれを見てコンテナを起動し、状態を書き込みます。
  task:
    en: Run `kubectl run hello --image=web:1`. Which node did the scheduler choose?
    ja: "`kubectl run hello --image=web:1`を実行しましょう。スケジューラーはどのノードを選びましたか？"
  hint:
    en: "`kubectl get pods -o wide` has a column NODE."
    ja: "`kubectl get pods -o wide`のNODE列を見てください。"
  checks:
  - text: {en: The pod `hello` is ready with the image `web:1`, ja: イメージ`web:1`のPod `hello`がReadyになっている}
    expression: pods.hello.spec.containers[0].image == "web:1" && readyPods.exists(p, p.metadata.name == "hello")
  - text: {en: The name of its node, ja: ノードの名前}
    input: pods.hello.spec.nodeName
  solution: |
    kubectl run hello --image=web:1
    sleep 1
    kubectl get pods -o wide
  mistakes:
  - commands: kubectl run hello --image=web1
    when: pods.hello.spec.containers[0].image != "web:1"
    advice:
      en: The pod has another image. Run `kubectl delete pod hello`, and create it again.
      ja: Podのイメージが違います。`kubectl delete pod hello`を実行してから、作り直してください。
  outcome:
    en: You, the scheduler and a kubelet each wrote to the API server. Open **Journey** to replay these writes one by one.
    ja: ユーザー、スケジューラー、kubeletが、順にAPIサーバーへ書き込みました。**書き込みの流れ**を開くと、1つずつ再生できます。
