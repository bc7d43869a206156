apiVersion: course.kajitori.io/v1
kind: Lesson
name: raft
title: {en: etcd and Raft, ja: etcdとRaft}
summary: {en: "Stop the leader, then lose the quorum", ja: リーダー選出とクォーラムの喪失}
minutes: 15
page: etcd
requires: {etcd: 3}
placeholders: []
steps:
- title: {en: Find the leader, ja: リーダーを見つける}
  explanation:
    en: |
      etcd keeps a copy of the cluster's data in each of its **members**, here three real processes. They agree on the order of all writes with the **Raft** algorithm. One member is the elected **leader**, and the others are **followers**.
    ja: |
      etcdは、クラスターのデータを複数の**メンバー**（ここでは本物の3つのプロセス）に複製して保存します。メンバーは**Raft**というアルゴリズムで、すべての書き込みの順序について合意します。選挙で選ばれた1つが**リーダー**になり、残りは**フォロワー**になります。
  task:
    en: Which member is the leader now? Then run `kubectl create configmap first`, and watch the commit index.
    ja: 現在のリーダーはどのメンバーですか？　確認したら`kubectl create configmap first`を実行して、コミットインデックスの変化を見てみましょう。
  hint:
    en: The page **etcd** marks the leader. The index also grows by itself, because the nodes keep renewing their leases.
    ja: リーダーは**etcd**ページに表示されています。ノードが定期的にLeaseを更新するため、インデックスは何もしなくても増えていきます。
  checks:
  - text: {en: The leader's name, ja: リーダーの名前}
    input: etcd.leader
  - text: {en: "The ConfigMap `first` exists", ja: "ConfigMap `first`が存在する"}
    expression: '"first" in configmaps'
  remember: "null"
  solution: kubectl create configmap first
  outcome:
    en: The leader appended the write to its log, and sent it to the followers. It was **committed** as soon as a majority, two of three, had it on disk.
    ja: リーダーは書き込みを自分のログに追加し、フォロワーに複製しました。過半数（3つのうち2つ）がディスクに保存した時点で、書き込みは**コミット**されます。
- title: {en: Stop the leader, ja: リーダーを停止する}
  explanation:
    en: The leader sends heartbeats. A follower that hears none for a while, here about two seconds, starts an **election** for the next **term**. It becomes the leader if a majority votes for it.
    ja: リーダーは、定期的にハートビートを送っています。これが一定時間（ここでは約2秒）途絶えると、フォロワーは次の**ターム**（任期）の**選挙**を始めます。過半数の票を得たメンバーが、新しいリーダーになります。
  task:
    en: Stop the leader, and watch the election. Then run `kubectl create configmap second`.
    ja: リーダーを停止して、選挙の様子を見てみましょう。その後、`kubectl create configmap second`を実行してください。
  hint:
    en: Press **Stop** on the leader's card on the page **etcd**. It kills the process, as a power failure would.
    ja: "**etcd**ページで、リーダーの**停止**ボタンを押します。停電のときと同じように、プロセスが即座に終了します。"
  start:
    when: '!("second" in configmaps) && etcd.leader != "" && etcd.members.all(m, m.responds)'
    remember: etcd.term
    advice:
      en: The write has to follow the election. Start all members, and run `kubectl delete configmap second --ignore-not-found`. Then stop the leader first.
      ja: 書き込みは、選挙の後に行います。すべてのメンバーを起動し、`kubectl delete configmap second --ignore-not-found`を実行します。その後、先にリーダーを停止してください。
  checks:
  - text: {en: Two members have a leader in a new term, ja: 残った2つのメンバーが新しいタームのリーダーを選んだ}
    expression: etcd.leader != "" && etcd.term > before && etcd.members.exists(m, !m.responds)
    found:
      en: "The term is {{ etcd.term }}, and was {{ before }} at the start. Members that respond: {{ size(etcd.members.filter(m, m.responds)) }}."
      ja: タームは、開始時が{{ before }}で、現在は{{ etcd.term }}です。応答するメンバーは{{ size(etcd.members.filter(m, m.responds)) }}つです。
  - text: {en: The ConfigMap `second` exists, ja: ConfigMap `second`が存在する}
    expression: '"second" in configmaps'
  - text: {en: It is created only after the election, ja: ConfigMapは、選挙の後に作成する}
    during: '!("second" in configmaps) || etcd.term > before'
  solution: kubectl create configmap second
  outcome:
    en: Two of three are still a majority, the **quorum**. Writes pause only during an election.
    ja: 3つのうち2つが残っていれば、過半数（**クォーラム**）を満たします。書き込みが止まるのは、選挙の間だけです。
- title: {en: Lose the quorum, ja: クォーラムを失う}
  explanation:
    en: A single member cannot know whether the others have failed, or are only cut off and continue without it. So it commits nothing, and there are never two versions of the data.
    ja: 1つだけ残ったメンバーには、ほかのメンバーが故障したのか、ネットワークが分断されただけで動き続けているのかを区別できません。そのため何もコミットせず、データが2通りに分かれること（スプリットブレイン）を防ぎます。
  task:
    en: Stop a second member. Then try `kubectl create configmap third`, which fails after about 15 seconds.
    ja: メンバーをもう1つ停止しましょう。その後`kubectl create configmap third`を試すと、15秒ほどで失敗します。
  hint:
    en: Stop either of the two that still run.
    ja: 動いている2つのうち、どちらを停止してもかまいません。
  checks:
  - text: {en: "One member is left, without a quorum or a leader", ja: メンバーが1つだけ残り、クォーラムもリーダーも失われている}
    expression: '!etcd.quorum && etcd.leader == "" && size(etcd.members.filter(m, m.responds)) == 1'
    found:
      en: "Members that respond: {{ size(etcd.members.filter(m, m.responds)) }}."
      ja: 応答するメンバーは{{ size(etcd.members.filter(m, m.responds)) }}つです。
  outcome:
    en: The commit index stands still. Running pods would keep running, but nothing can be scheduled, scaled or healed.
    ja: コミットインデックスが止まりました。実行中のPodは動き続けますが、スケジューリングもスケーリングも自己修復もできません。
- title: {en: Recover, ja: 復旧する}
  explanation:
    en: A member that returns reads its log from disk, and gets the entries that it has missed from the leader. Only a member that has all committed entries can win an election.
    ja: 復帰したメンバーは、ディスクから自分のログを読み込み、足りないエントリーをリーダーから受け取ります。選挙に勝てるのは、コミット済みのエントリーをすべて持つメンバーだけです。
  task:
    en: Start one member, and create the ConfigMap `fourth`. Then start the last one, and watch it catch up.
    ja: メンバーを1つ起動して、ConfigMap `fourth`を作成しましょう。その後、最後のメンバーも起動して、ログが追いつく様子を見てください。
  hint:
    en: Press **Start**, and wait for a leader before you write.
    ja: "**起動**ボタンを押し、リーダーが選ばれてから書き込んでください。"
  checks:
  - text: {en: "The ConfigMaps `first`, `second` and `fourth` exist", ja: ConfigMap `first`、`second`、`fourth`が存在する}
    expression: '"fourth" in configmaps && "first" in configmaps && "second" in configmaps'
  - text: {en: All three members follow one leader, ja: 3つのメンバーが同じリーダーを認識している}
    expression: etcd.leader != "" && etcd.members.all(m, m.leader == etcd.leader)
    found:
      en: 'Members that follow a leader: {{ size(etcd.members.filter(m, m.leader != "" && m.leader == etcd.leader)) }}.'
      ja: リーダーを認識しているメンバーは{{ size(etcd.members.filter(m, m.leader != "" && m.leader == etcd.leader)) }}つです。
  solution: kubectl create configmap fourth
  outcome:
    en: |
      No committed write was lost. A write that failed may exist too, if it had reached a member's log: an error means only that the result is unknown.

      Three members tolerate one failure, and five tolerate two. Four tolerate only one, which is why clusters have an odd number.
    ja: |
      コミット済みの書き込みは、1つも失われていません。失敗した書き込みも、メンバーのログに届いていれば、反映されていることがあります。エラーは「結果がわからない」という意味なのです。

      メンバーが3つなら1つ、5つなら2つの障害に耐えられます。4つでも耐えられるのは1つだけなので、メンバー数は奇数にします。
