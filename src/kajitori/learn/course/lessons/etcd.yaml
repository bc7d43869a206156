apiVersion: course.kajitori.io/v1
kind: Lesson
name: etcd
title: {en: Look into etcd, ja: etcdの中を見る}
summary: {en: "Keys, revisions and watches", ja: キー、リビジョン、watch}
minutes: 15
requires: {containers: true}
placeholders: []
setup:
- {apiVersion: v1, kind: ConfigMap, metadata: {name: sky}, data: {color: blue}}
- {apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: starboard}}
steps:
- title: {en: Find an object's key, ja: オブジェクトのキーを探す}
  explanation:
    en: |
      **etcd** knows nothing of pods. It maps keys to values, and the API server stores each object under one key. Here, a store in memory with the same rules takes its place, and `etcdctl` reads that.

      Kajitori's values are JSON. Upstream Kubernetes mostly stores Protobuf, under keys without the API group `core`.
    ja: |
      **etcd**は、Podのことを何も知りません。キーと値を保存するだけで、APIサーバーがオブジェクトごとに1つのキーを使います。ここでは、同じ規則で動くメモリ上のストアがetcdの代わりを務め、`etcdctl`はそれを読みます。

      Kajitoriの値はJSONです。本家のKubernetesは主にProtobufで保存し、キーにはAPIグループ`core`が入りません。
  task:
    en: List the keys with `etcdctl get /registry --prefix --keys-only | grep lesson-etcd`. Read that of the ConfigMap `sky` with `etcdctl get KEY -w fields`. What is its `ModRevision`?
    ja: "`etcdctl get /registry --prefix --keys-only | grep lesson-etcd`でキーを一覧し、ConfigMap `sky`のキーを`etcdctl get KEY -w fields`で読みましょう。`ModRevision`はいくつですか？"
  hint:
    en: The key is `/registry/core/configmaps/lesson-etcd/sky`.
    ja: キーは`/registry/core/configmaps/lesson-etcd/sky`です。
  checks:
  - text: {en: "The `ModRevision`", ja: "`ModRevision`の値"}
    input: configmaps.sky.metadata.resourceVersion
  remember: configmaps.sky.metadata.resourceVersion
  solution: etcdctl get /registry/core/configmaps/lesson-etcd/sky -w fields
  outcome:
    en: The store has one **revision**, which each write raises. A key remembers the revision of its last change, and kubectl shows that number as `resourceVersion`.
    ja: ストア全体で1つの**リビジョン**があり、書き込みのたびに増えます。キーには最後に変更されたときのリビジョンが記録され、kubectlではそれが`resourceVersion`として見えます。
- title: {en: Watch a write arrive, ja: 書き込みが届くのを見る}
  explanation:
    en: A **watch** delivers every change of some keys, in order. The API server watches the store, and all other components watch the API server.
    ja: "**watch**は、指定したキーの変更をすべて順番に届けます。APIサーバーがストアをwatchし、ほかのコンポーネントはAPIサーバーをwatchします。"
  task:
    en: Start `etcdctl watch /registry/core/configmaps/lesson-etcd/sky &`. Delete the ConfigMap with kubectl, and add `-v=6` to see the request. Then end the watch with `kill $!`.
    ja: "`etcdctl watch /registry/core/configmaps/lesson-etcd/sky &`を起動しましょう。kubectlでConfigMapを削除します。`-v=6`を付けるとリクエストも見えます。最後に`kill $!`でwatchを終了してください。"
  hint:
    en: Run `kubectl delete configmap sky -v=6`.
    ja: "`kubectl delete configmap sky -v=6`を実行します。"
  checks:
  - text: {en: "The ConfigMap `sky` is gone", ja: "ConfigMap `sky`が削除されている"}
    expression: '!("sky" in configmaps)'
  - text: {en: The Secret `login` stays, ja: Secret `login`は残っている}
    expression: '"login" in secrets'
  solution: |
    etcdctl watch /registry/core/configmaps/lesson-etcd/sky &
    sleep 1
    kubectl delete configmap sky -v=6
    sleep 1
    kill $!
  accept:
    without kill $!: A watch changes nothing in the cluster, so no check can see it.
    number 7 for v 6: It only prints more about the request.
  outcome:
    en: A deletion is one HTTP request, and one event of the store. A creation or an update appears as `PUT`.
    ja: 削除は、1つのHTTPリクエストであり、ストアの1つのイベントです。作成と更新は、`PUT`として表示されます。
- title: {en: Read the past, ja: 過去を読む}
  explanation:
    en: The store keeps old revisions for some minutes, until **compaction**. So a watcher that lost its connection can continue where it stopped.
    ja: ストアは、**コンパクション**までの数分間、古いリビジョンを残します。そのため、接続が切れたwatchも続きから再開できます。
  task:
    en: Read the deleted key with `--rev` and the revision from the first step. Then create the ConfigMap `sky` again, with the same data.
    ja: 最初のステップで調べたリビジョンを`--rev`に指定して、削除したキーを読みましょう。その後、同じデータでConfigMap `sky`を作り直してください。
  hint:
    en: Use `etcdctl get KEY --rev=NUMBER`. If that revision is already compacted, the data was `color=blue`.
    ja: "`etcdctl get KEY --rev=NUMBER`を使います。すでにコンパクションされていた場合、データは`color=blue`でした。"
  checks:
  - text: {en: "`sky` has its old data, and nothing else", ja: "`sky`のデータが、元どおりになっている"}
    expression: 'configmaps.sky.data == {"color": "blue"}'
    found:
      en: No ConfigMap `sky` has the data of revision {{ remembered }}, which you found in the first step.
      ja: 最初のステップで調べたリビジョンは{{ remembered }}です。その時点のデータを持つConfigMap `sky`は、まだありません。
  solution: |
    etcdctl get /registry/core/configmaps/lesson-etcd/sky --rev={{ remembered }}
    kubectl create configmap sky --from-literal=color=blue
  mistakes:
  - commands: kubectl create configmap sky --from-literal=color=red
    when: 'configmaps.sky.?data.orValue({}) != {"color": "blue"}'
    advice:
      en: This `sky` has other data. Run `kubectl delete configmap sky`, and read the old value again.
      ja: この`sky`は、データが違います。`kubectl delete configmap sky`を実行してから、以前の値をもう一度読んでください。
  outcome:
    en: A watcher that asks for a compacted revision gets `410 Gone` from the API server, and lists everything again.
    ja: コンパクション済みのリビジョンを要求したwatchは、APIサーバーから`410 Gone`を受け取り、全体を取得し直します。
- title: {en: Read a Secret, ja: Secretを読む}
  explanation:
    en: Authentication and RBAC are steps of the API server. Whoever reads the store passes neither.
    ja: 認証とRBACは、APIサーバーの処理です。ストアを直接読む人には、どちらも適用されません。
  task:
    en: Find the password in the Secret `login`, without kubectl.
    ja: kubectlを使わずに、Secret `login`のパスワードを調べましょう。
  hint:
    en: Read `/registry/core/secrets/lesson-etcd/login`, and decode the value with `echo VALUE | base64 -d`.
    ja: "`/registry/core/secrets/lesson-etcd/login`を読み、値を`echo VALUE | base64 -d`でデコードします。"
  checks:
  - text: {en: The password, ja: パスワード}
    input: '"starboard"'
  solution: etcdctl get /registry/core/secrets/lesson-etcd/login --print-value-only | jq -r .data.password | base64 -d
  outcome:
    en: Base64 is no encryption. Real clusters let only the API server reach etcd, protect its backups, and turn on **encryption at rest**.
    ja: Base64は暗号化ではありません。実際のクラスターでは、etcdへの接続をAPIサーバーだけに許可し、バックアップを保護し、**保存時の暗号化**を有効にします。
