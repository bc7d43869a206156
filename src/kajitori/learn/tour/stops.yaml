# `./run reference` writes the manual's pages from this file.
stops:
- name: filters
  function: apiserver/pipeline.py:Pipeline._serve
  upstream: {file: staging/src/k8s.io/apiserver/pkg/server/config.go, function: DefaultBuildHandlerChain}
  title: {en: The API server checks the request, ja: APIサーバーがリクエストを確認する}
  text:
    en: >-
      kubectl finds that the Deployment does not exist yet, and sends it in a POST request. Every request passes the same filters. **Authentication** finds out who sent it, and **authorization** whether that user may do this. **Priority and fairness** makes it wait if the server is busy. No filter reads the object. `info` is the verb and the names in the URL, and `resource` describes the kind. `user` is known beforehand only for calls within the process. A client that `impersonates` asks to act as another user, as with `kubectl --as`. `_check_deadline` rejects an invalid `timeout` parameter, and `_audit` notes the request in the audit log. `attributes` say who does what to which object, and `flow` determines the request's priority level. `context` carries the request to its handler, with the `warnings` for the response.
    ja: >-
      kubectlは、Deploymentがまだ存在しないことを確認し、POSTリクエストで送信します。すべてのリクエストは、同じフィルターを通ります。**認証**で送信者を特定し、**認可**でその操作が許されているかを判断します。サーバーが混んでいれば、**優先度と公平性**の制御で待たされます。フィルターは、オブジェクトの中身を読みません。`info`はURLから読み取った操作と名前で、`resource`は種類の定義です。`user`が最初から分かっているのは、プロセス内からの呼び出しだけです。`impersonates`は、`kubectl --as`のように別のユーザーとして操作する要求かどうかを表します。`_check_deadline`は不正な`timeout`パラメーターを拒否し、`_audit`はリクエストを監査ログに記録します。`attributes`は誰がどのオブジェクトに何をするかを、`flow`はリクエストの優先度を表します。`context`は、レスポンスに付ける警告（`warnings`）とともに、リクエストをハンドラーに渡します。
- name: create
  function: apiserver/rest/creating.py:create
  upstream: {file: staging/src/k8s.io/apiserver/pkg/endpoints/handlers/create.go, function: createHandler}
  title: {en: It completes the object, ja: オブジェクトを補完する}
  text:
    en: >-
      One function creates objects of every kind; `resource` holds what is special about a Deployment. `backend` holds the store and the admission plugins, and `options` are query parameters such as `dryRun`. **Defaults** fill in what you left out, such as the update strategy. The **managed fields** record which client, or `manager`, set each field. **Mutating admission** may change the object further. Then `_validate` (stop 3) checks it, and `store_object` (stop 4) stores it. If a name made from `generateName` is taken, only validation and storage are repeated, with a new name.
    ja: >-
      どの種類のオブジェクトも、この1つの関数で作成されます。Deployment固有の情報は`resource`にあります。`backend`はストアとアドミッションプラグインを持ち、`options`は`dryRun`などのクエリパラメーターです。更新戦略など、省略したフィールドには**デフォルト値**が入ります。**managedFields**には、各フィールドを設定したクライアント（`manager`）が記録されます。さらに**Mutatingアドミッション**がオブジェクトを変更できます。その後、`_validate`（手順3）で検証し、`store_object`（手順4）で保存します。`generateName`から生成した名前が使用済みなら、新しい名前で検証と保存だけをやり直します。
- name: validate
  function: apiserver/rest/creating.py:_validate
  upstream: {file: staging/src/k8s.io/apiserver/pkg/registry/rest/create.go, function: BeforeCreate}
  title: {en: It validates the object, ja: オブジェクトを検証する}
  text:
    en: >-
      `prepare` gives the object its uid and creation time. **Validation** (`_validate_fields`) then applies the rules of its kind, for example that the selector matches the template. **Validating admission** applies those of this cluster, such as quotas. Both come after all changes, so they see what will be stored. `request` is what the admission plugins see. `resource.warnings` reports what is allowed but unwise, such as a deprecated field.
    ja: >-
      `prepare`が、オブジェクトにuidと作成時刻を付けます。**バリデーション**（`_validate_fields`）は、セレクターがテンプレートと一致するかなど、種類ごとの規則を確認します。**Validatingアドミッション**は、クォータなど、このクラスターの規則を確認します。どちらもすべての変更の後に行うので、保存される内容そのものを検証できます。`request`は、アドミッションプラグインに渡す情報です。`resource.warnings`は、非推奨のフィールドなど、許可はされても望ましくない指定を警告します。
- name: store
  function: storage/memory.py:MemoryStorage.commit
  stores:
    sqlite: storage/sqlite_writer.py:Writer._decide
    etcd: storage/etcd.py:EtcdStorage.commit
  upstream: {file: staging/src/k8s.io/apiserver/pkg/storage/etcd3/store.go, function: Create}
  title: {en: The store commits it, ja: ストアがコミットする}
  text:
    en: >-
      The store sees only a key and bytes. A `change` is a `Put` or a `Delete`. Each gets the next **revision**, a number that counts the changes of the whole store. A write names the revision that it expects the key to have (`expect`), and a create expects `ABSENT`. This **compare-and-swap** lets only one of two competing writers win. The other gets a `Conflict`. The new revision becomes the `resourceVersion`. The change's `note` says which request caused it, for the Journey page. kubectl now prints `created`, although no pod exists yet.
    ja: >-
      ストアが扱うのは、キーとバイト列だけです。変更（`change`）は`Put`か`Delete`で、ストア全体の通し番号である**リビジョン**が付きます。書き込みには、そのキーに期待するリビジョン（`expect`）を指定します。作成なら「存在しない」こと（`ABSENT`）を期待します。この**compare-and-swap**により、競合した書き込みは一方だけが成功します。もう一方は`Conflict`になります。新しいリビジョンが`resourceVersion`になります。変更に付く`note`は、原因となったリクエストを「書き込みの流れ」に表示するための情報です。ここでkubectlは`created`と表示しますが、Podはまだありません。
- name: watch
  function: apiserver/watch_cache/kind_cache.py:KindCache.deliver
  upstream: {file: staging/src/k8s.io/apiserver/pkg/storage/cacher/cacher.go, function: dispatchEvent}
  title: {en: Watchers get the event, ja: watchにイベントが届く}
  text:
    en: >-
      The API server follows the store, and passes each change to the clients that **watch** its kind. A `selection` is the namespace and the selectors that a watcher asked for. `_candidate_watchers` groups the watchers by it, and leaves out most of those for another name, node or namespace. `classify` compares the old and the new object with a selection, which gives `ADDED`, `MODIFIED`, `DELETED` or nothing. `_push` queues the event for sending. The server does not know what any watcher will do with it.
    ja: >-
      APIサーバーはストアの変更を追いかけ、その種類を**watch**しているクライアントに届けます。`selection`は、クライアントが指定したNamespaceとセレクターです。`_candidate_watchers`はwatchを`selection`ごとにまとめて返し、別の名前、ノード、Namespaceを対象とするものの大半を除きます。`classify`は変更前後のオブジェクトを`selection`と照合し、`ADDED`、`MODIFIED`、`DELETED`、対象外のどれかに分類します。`_push`は、イベントを送信待ちにします。受け取った側が何をするかを、サーバーは知りません。
- name: queue
  function: controllers/controller.py:Loop._work
  upstream: {file: pkg/controller/deployment/deployment_controller.go, function: processNextWorkItem}
  title: {en: A controller takes it from its queue, ja: コントローラーがキューから取り出す}
  text:
    en: >-
      In the controller manager, an **informer** puts the object into a cache, and its key into a **work queue**. Controllers share this loop. It gets only the namespace and name, and not what has changed. So `reconcile` always starts from the current state in the cache, however many events led to it. `reconcile_once` calls it, and queues the key again after an error.
    ja: >-
      コントローラーマネージャーでは、**インフォーマー**がオブジェクトをキャッシュに、キーを**ワークキュー**に入れます。このループは、各コントローラーに共通です。受け取るのはNamespaceと名前だけで、変更の内容は含まれません。`reconcile`は、途中のイベントの数によらず、常にキャッシュにある現在の状態から考えます。`reconcile_once`はそれを呼び出し、エラーが起きたらキーをキューに戻します。
- name: deployment
  function: controllers/deployment/controller.py:DeploymentController._rollout_rolling
  upstream: {file: pkg/controller/deployment/rolling.go, function: rolloutRolling}
  title: {en: The Deployment controller creates a ReplicaSet, ja: DeploymentコントローラーがReplicaSetを作る}
  text:
    en: >-
      A Deployment has one ReplicaSet for each version of its template. One call makes one step of a **rolling update**. It scales the new set up as far as `maxSurge` allows, or else the old ones down as far as `maxUnavailable` allows. A first rollout just has no old sets. Each write is a request that begins at stop 1.
    ja: >-
      Deploymentは、テンプレートのバージョンごとにReplicaSetを1つ持ちます。1回の呼び出しで、**ローリングアップデート**が1歩進みます。`maxSurge`の範囲で新しいReplicaSetを増やし、増やせなければ`maxUnavailable`の範囲で古いものを減らします。初回は古いReplicaSetがありません。この書き込みも、手順1から同じ流れをたどります。
- name: replicaset
  function: controllers/replicaset.py:ReplicaSetController._sync_replica_set
  upstream: {file: pkg/controller/replicaset/replica_set.go, function: syncReplicaSet}
  title: {en: The ReplicaSet controller creates pods, ja: ReplicaSetコントローラーがPodを作る}
  text:
    en: >-
      `claim` adopts matching pods that have no owner, and returns a summary of the set's pods. `plan` compares their number with `spec.replicas`. The first start, scaling and self-healing are all this one comparison. The other sets of the `_application` only decide which pods go first. The new pods are only objects, and have no node.
    ja: >-
      `claim`は、セレクターに一致する所有者のないPodを引き取り、このReplicaSetのPodの集計を返します。`plan`は、その数を`spec.replicas`と比べます。初回の起動も、スケーリングも、自己修復も、この1つの比較です。同じアプリケーションのほかのReplicaSet（`_application`）は、削除する順序にだけ影響します。新しいPodはまだオブジェクトにすぎず、ノードも決まっていません。
- name: scheduler
  function: scheduler/decide.py:Profile.decide
  upstream: {file: pkg/scheduler/schedule_one.go, function: schedulePod}
  title: {en: The scheduler chooses a node, ja: スケジューラーがノードを選ぶ}
  text:
    en: >-
      The scheduler watches for pods without a node. It **filters** out the nodes that cannot run the pod, and **scores** the rest. `verdict` is the result of the filters: `verdict.feasible` is an array with one Boolean, in one `row`, for each node. A `Decision` without a node says why there is none, and `wakes_on` names the changes that make another attempt worthwhile. The caller sends the winner to the API server as a **Binding**, which sets `spec.nodeName`.
    ja: >-
      スケジューラーは、ノードが未定のPodをwatchしています。実行できないノードを**フィルター**で除き、残りに**スコア**を付けます。`verdict`はフィルターの結果で、`verdict.feasible`はノードごとに1行（`row`）の真偽値を持つ配列です。ノードが決まらなかった`Decision`には、その理由と、再試行のきっかけになる変更（`wakes_on`）が入ります。呼び出し元が結果を**Binding**としてAPIサーバーに送ると、`spec.nodeName`が設定されます。
- name: kubelet
  function: kubelet/pods/lifecycle.py:_compute_pod_actions
  upstream: {file: pkg/kubelet/kuberuntime/kuberuntime_manager.go, function: computePodActions}
  title: {en: The kubelet starts the containers, ja: kubeletがコンテナを起動する}
  text:
    en: >-
      Each kubelet watches the pods of its node. This function compares a pod with what the container runtime has, and plans the next step. The order is volumes, the **sandbox** with the pod's IP address, init containers, and the main containers. A worker runs the plan, reports the status, and calls it again. A simulated pod without containers gets its status from `sim/pod_status.py` instead.
    ja: >-
      各kubeletは、自分のノードのPodをwatchしています。この関数はPodとコンテナランタイムの状態を比べ、次の操作を計画します。順序は、ボリューム、PodのIPアドレスを持つ**サンドボックス**、Initコンテナ、メインのコンテナです。ワーカーが計画を実行し、ステータスを報告して、再びこの関数を呼びます。コンテナのないシミュレーションのPodでは、代わりに`sim/pod_status.py`がステータスを決めます。
- name: endpoints
  function: controllers/endpoints/endpointslice.py:EndpointSliceController.reconcile
  upstream: {file: pkg/controller/endpointslice/endpointslice_controller.go, function: syncService}
  title: {en: The pod becomes an endpoint, ja: Podがエンドポイントになる}
  text:
    en: >-
      If a Service selects the pod, the new status wakes one more controller. It lists the addresses and readiness of the selected pods in **EndpointSlices**. As before, it reads what exists and what is desired, plans the difference, and writes it. `endpoints` is a summary that knows which pods have changed, so the plan touches only their slices. `leftovers` are the slices of an earlier Service with this name. `trigger_time` says when a pod changed, so that the delay can be measured.
    ja: >-
      ServiceがそのPodを選択していれば、ステータスの変化でもう1つのコントローラーが動きます。対象のPodのアドレスと準備状態を、**EndpointSlice**にまとめます。これまでと同じく、現在の状態と望ましい状態を読み、差分を計画して、書き込みます。`endpoints`はどのPodが変わったかを知っている集計なので、計画の対象はそのPodを含むスライスだけです。`leftovers`は、同じ名前の以前のServiceが残したスライスです。`trigger_time`はPodが変わった時刻で、遅延の計測に使われます。
- name: proxy
  function: network/proxy/rules.py:_balance
  upstream: {file: pkg/proxy/nftables/proxier.go, function: writeServiceToEndpointDNATs}
  title: {en: The Service proxy routes traffic to it, ja: Serviceプロキシが通信を振り分ける}
  text:
    en: >-
      On every real node, the proxy turns Services and EndpointSlices into nftables rules. No process listens on a cluster IP. The kernel draws a random number for each new connection, and rewrites its destination to that endpoint (**DNAT**). The playground has no kernel, and simulates this choice in `learn/traffic/routing.py`.
    ja: >-
      実ノードでは、プロキシがServiceとEndpointSliceをnftablesのルールに変換します。クラスターIPで待ち受けるプロセスはありません。カーネルが接続ごとに乱数を引き、宛先をそのエンドポイントに書き換えます（**DNAT**）。カーネルのないプレイグラウンドでは、`learn/traffic/routing.py`がこの選択をシミュレートします。
