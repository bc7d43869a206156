apiVersion: course.kajitori.io/v1
kind: Lesson
name: rbac
title: {en: Permissions with RBAC, ja: RBACによる権限管理}
summary: {en: Who may do what, ja: 誰に、どの操作を許可するか}
minutes: 15
page: resources
placeholders: []
setup:
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: reports}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: reports}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
  subjects: [{kind: ServiceAccount, name: reports, namespace: lesson-rbac}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: migration}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: admin}
  subjects: [{kind: ServiceAccount, name: reports, namespace: lesson-rbac}]
steps:
- title: {en: An identity for a program, ja: プログラム用のアカウントを作る}
  explanation:
    en: The API server checks who sends each request, and whether they may. A program in a pod signs in as a **ServiceAccount**. As the administrator, you can ask on its behalf with `--as`.
    ja: APIサーバーはリクエストのたびに、誰からのものか、許可された操作かを確認します。Podの中のプログラムは、**ServiceAccount**として認証されます。管理者は`--as`を付けると、そのアカウントの権限を調べられます。
  task:
    en: Create the ServiceAccount `monitor`. What does `kubectl auth can-i list pods --as=system:serviceaccount:lesson-rbac:monitor` print?
    ja: ServiceAccount `monitor`を作成しましょう。`kubectl auth can-i list pods --as=system:serviceaccount:lesson-rbac:monitor`の結果はどうなりますか。
  hint:
    en: The command is `kubectl create serviceaccount NAME`.
    ja: コマンドの形式は`kubectl create serviceaccount 名前`です。
  checks:
  - text: {en: "The ServiceAccount `monitor` exists", ja: "ServiceAccount `monitor`がある"}
    expression: '"monitor" in serviceaccounts'
  - text: {en: The output, ja: 表示された結果}
    access: {serviceAccount: monitor, verb: list, resource: pods}
    input: 'allowed ? "yes" : "no"'
  solution: |
    kubectl create serviceaccount monitor
    kubectl auth can-i list pods --as=system:serviceaccount:lesson-rbac:monitor
    kubectl get serviceaccounts
  outcome:
    en: Whatever is not allowed is denied.
    ja: 明示的に許可していない操作は、すべて拒否されます。
- title: {en: Define a role, ja: Roleを定義する}
  explanation:
    en: In [role-based access control](https://kubernetes.io/docs/reference/access-authn-authz/rbac/) (RBAC), a **Role** lists verbs and the resources to which they apply. `get` reads one object, and `list` all of them.
    ja: "[RBAC](https://kubernetes.io/ja/docs/reference/access-authn-authz/rbac/)（ロールベースのアクセス制御）では、許可する操作（verb）と対象のリソースを**Role**にまとめます。`get`は1つのオブジェクトの取得、`list`は一覧の取得です。"
  task:
    en: Create the Role `pod-reader`, which allows `get` and `list` on pods.
    ja: Podの`get`と`list`を許可するRole `pod-reader`を作成しましょう。
  hint:
    en: "`kubectl create role pod-reader` takes `--verb` and `--resource`. Separate verbs with a comma."
    ja: "`kubectl create role pod-reader`に、`--verb`と`--resource`を指定します。複数の操作はカンマで区切ります。"
  checks:
  - text: {en: "The Role allows both verbs on pods, and nothing else", ja: RoleがPodへの2つの操作だけを許可している}
    expression: >-
      ["get", "list"].all(verb, roles["pod-reader"].rules.exists(r, verb in r.verbs)) &&
      roles["pod-reader"].rules.all(r, r.resources == ["pods"] && r.apiGroups == [""] && !has(r.resourceNames) &&
      r.verbs.all(verb, verb in ["get", "list"]))
    found:
      en: The Role allows `{{ roles["pod-reader"].rules.map(r, r.verbs.join(",")).join(",") }}` on `{{ roles["pod-reader"].rules.map(r, r.resources.join(",")).join(",") }}`.
      ja: このRoleは、`{{ roles["pod-reader"].rules.map(r, r.resources.join(",")).join(",") }}`に対する`{{ roles["pod-reader"].rules.map(r, r.verbs.join(",")).join(",") }}`を許可しています。
  solution: kubectl create role pod-reader --verb=get,list --resource=pods
  mistakes:
  - commands: kubectl create role pod-reader --verb=get,list --resource=pods --resource-name=web
    when: roles["pod-reader"].rules.exists(r, has(r.resourceNames))
    advice:
      en: "`--resource-name` limits the Role to pods of that name, but the task is about all pods. Run `kubectl delete role pod-reader`, and create it again without that option."
      ja: "`--resource-name`を付けると、その名前のPodだけが対象になります。課題の対象は、すべてのPodです。`kubectl delete role pod-reader`を実行してから、このオプションなしで作り直してください。"
  - commands: kubectl create role pod-reader --verb=get,list,delete --resource=pods
    when: >-
      !roles["pod-reader"].rules.all(r, r.resources == ["pods"] && r.apiGroups == [""] && !has(r.resourceNames) &&
      r.verbs.all(verb, verb in ["get", "list"])) ||
      !["get", "list"].all(verb, roles["pod-reader"].rules.exists(r, verb in r.verbs))
    advice:
      en: This Role allows more or less than the task says. Run `kubectl delete role pod-reader`, and create it again.
      ja: このRoleの権限は、課題より多いか、足りません。`kubectl delete role pod-reader`を実行してから、作り直してください。
  outcome:
    en: A Role alone allows nobody anything. It first has to be granted.
    ja: Roleを作っただけでは、誰の権限も変わりません。権限を使えるのは、Roleを与えられてからです。
- title: {en: Grant it, ja: Roleを与える}
  explanation:
    en: |
      A **RoleBinding** grants a role to users, groups or ServiceAccounts, within its own namespace.

      ![A RoleBinding connects a ServiceAccount and a Role](rbac.svg)
    ja: |
      **RoleBinding**は、ユーザーやグループ、ServiceAccountにRoleを与えます。権限が及ぶのは、そのNamespaceの中だけです。

      ![RoleBindingがServiceAccountとRoleを結び付ける](rbac.svg)
  task:
    en: Grant `pod-reader` to `monitor`. Then repeat the first step's question, also with `delete` instead of `list`.
    ja: "`monitor`に`pod-reader`を与えましょう。最初のステップのコマンドで権限を確かめ、`list`を`delete`に変えた場合も試してください。"
  hint:
    en: "`kubectl create rolebinding NAME` takes `--role` and `--serviceaccount=lesson-rbac:monitor`."
    ja: "`kubectl create rolebinding 名前`に、`--role`と`--serviceaccount=lesson-rbac:monitor`を指定します。"
  checks:
  - text: {en: "A RoleBinding grants it `pod-reader`, and no other role", ja: RoleBindingで、`pod-reader`だけを与えている}
    expression: >-
      rolebindings.exists(name, rolebindings[name].?subjects.orValue([]).exists(s,
      [s.kind, s.name] in [["ServiceAccount", "monitor"], ["User", "system:serviceaccount:lesson-rbac:monitor"]])) &&
      size(rolebindings.filter(name, rolebindings[name].?subjects.orValue([]).exists(s, s.name in ["monitor", "system:serviceaccount:lesson-rbac:monitor"]) &&
      (rolebindings[name].roleRef.kind != "Role" || rolebindings[name].roleRef.name != "pod-reader" ||
      rolebindings[name].subjects.exists(s, s.?namespace.orValue("lesson-rbac") != "lesson-rbac")))) == 0
    found:
      en: No RoleBinding names the ServiceAccount `monitor`, or one has another role or namespace.
      ja: "ServiceAccount `monitor`を指定したRoleBindingがないか、RoleかNamespaceの違うものがあります。"
  - text: {en: "`monitor` may list pods", ja: "`monitor`はPodを一覧できる"}
    access: {serviceAccount: monitor, verb: list, resource: pods}
    expression: allowed && "monitor" in serviceaccounts
  - text: {en: It may not delete them, ja: Podの削除はできない}
    access: {serviceAccount: monitor, verb: delete, resource: pods}
    expression: "!allowed"
  - text: {en: It may not list those of other namespaces, ja: ほかのNamespaceのPodは一覧できない}
    access: {serviceAccount: monitor, verb: list, resource: pods, namespace: default}
    expression: "!allowed"
  solution: kubectl create rolebinding monitor --role=pod-reader --serviceaccount=lesson-rbac:monitor
  mistakes:
  - commands: kubectl create clusterrolebinding all --clusterrole=view --serviceaccount=lesson-rbac:monitor
    when: >-
      size(clusterrolebindings.filter(name, clusterrolebindings[name].?subjects.orValue([]).exists(s, s.name in ["monitor", "system:serviceaccount:lesson-rbac:monitor"]))) > 0
    advice:
      en: A ClusterRoleBinding grants a role in every namespace. Run `kubectl delete clusterrolebinding {{ clusterrolebindings.filter(name, clusterrolebindings[name].?subjects.orValue([]).exists(s, s.name in ["monitor", "system:serviceaccount:lesson-rbac:monitor"]))[0] }}`, and create a RoleBinding.
      ja: ClusterRoleBindingは、すべてのNamespaceで権限を与えます。`kubectl delete clusterrolebinding {{ clusterrolebindings.filter(name, clusterrolebindings[name].?subjects.orValue([]).exists(s, s.name in ["monitor", "system:serviceaccount:lesson-rbac:monitor"]))[0] }}`を実行してから、RoleBindingを作成してください。
  - commands: kubectl create rolebinding monitor --role=pod-reader --user=monitor
    when: size(rolebindings.filter(name, rolebindings[name].?subjects.orValue([]).exists(s, s.name == "monitor" && s.kind != "ServiceAccount"))) > 0
    advice:
      en: A User or Group named `monitor` is not the ServiceAccount `monitor`, which pods use. Run `kubectl delete rolebinding {{ rolebindings.filter(name, rolebindings[name].?subjects.orValue([]).exists(s, s.name == "monitor" && s.kind != "ServiceAccount"))[0] }}`, and create it again with `--serviceaccount=lesson-rbac:monitor`.
      ja: 名前が`monitor`のUserやGroupは、Podが使うServiceAccount `monitor`とは別のものです。`kubectl delete rolebinding {{ rolebindings.filter(name, rolebindings[name].?subjects.orValue([]).exists(s, s.name == "monitor" && s.kind != "ServiceAccount"))[0] }}`を実行してから、`--serviceaccount=lesson-rbac:monitor`を指定して作り直してください。
  - commands: kubectl create rolebinding monitor --role=pod-reader --serviceaccount=default:monitor
    when: >-
      size(rolebindings.filter(name, rolebindings[name].?subjects.orValue([]).exists(s, s.name in ["monitor", "system:serviceaccount:lesson-rbac:monitor"]) &&
      (rolebindings[name].roleRef.kind != "Role" || rolebindings[name].roleRef.name != "pod-reader" ||
      rolebindings[name].subjects.exists(s, s.?namespace.orValue("lesson-rbac") != "lesson-rbac")))) > 0
    advice:
      en: This binding needs `--role=pod-reader` and `--serviceaccount=lesson-rbac:monitor`. Run `kubectl delete rolebinding {{ rolebindings.filter(name, rolebindings[name].?subjects.orValue([]).exists(s, s.name in ["monitor", "system:serviceaccount:lesson-rbac:monitor"]) && (rolebindings[name].roleRef.kind != "Role" || rolebindings[name].roleRef.name != "pod-reader" || rolebindings[name].subjects.exists(s, s.?namespace.orValue("lesson-rbac") != "lesson-rbac")))[0] }}`, and create it again.
      ja: RoleBindingには、`--role=pod-reader`と`--serviceaccount=lesson-rbac:monitor`を指定します。`kubectl delete rolebinding {{ rolebindings.filter(name, rolebindings[name].?subjects.orValue([]).exists(s, s.name in ["monitor", "system:serviceaccount:lesson-rbac:monitor"]) && (rolebindings[name].roleRef.kind != "Role" || rolebindings[name].roleRef.name != "pod-reader" || rolebindings[name].subjects.exists(s, s.?namespace.orValue("lesson-rbac") != "lesson-rbac")))[0] }}`を実行してから、作り直してください。
  accept:
    name other-*: The task names no RoleBinding.
  outcome:
    en: "A pod with `serviceAccountName: monitor` now has these permissions. For all namespaces, use a ClusterRole and a ClusterRoleBinding."
    ja: "`serviceAccountName: monitor`を指定したPodは、この権限で動きます。すべてのNamespaceを対象にするには、ClusterRoleとClusterRoleBindingを使います。"
- title: {en: Take a permission away, ja: 余分な権限を取り除く}
  explanation:
    en: Permissions only add up; RBAC has no rule that denies. To take one away, find the binding that grants it.
    ja: RBACの権限は足し合わされるだけで、「拒否する」ルールはありません。権限を取り除くには、それを与えているRoleBindingを探します。
  task:
    en: The ServiceAccount `reports` only needs to look at workloads, but it can read Secrets too. Fix that.
    ja: ServiceAccount `reports`はワークロードを閲覧できれば十分なのに、Secretまで読めてしまいます。原因を見つけて直しましょう。
  hint:
    en: Look at `kubectl get rolebindings -o wide`. The built-in role `view` excludes Secrets, and `admin` includes them.
    ja: "`kubectl get rolebindings -o wide`を見てみましょう。組み込みのロールのうち、`view`ではSecretを読めませんが、`admin`では読めます。"
  checks:
  - text: {en: The binding that granted too much no longer applies, ja: 余分な権限を与えていたRoleBindingが、適用されなくなっている}
    expression: >-
      !rolebindings.exists(name, rolebindings[name].roleRef.name == "admin" &&
      rolebindings[name].?subjects.orValue([]).exists(s, s.name == "reports"))
    found:
      en: A RoleBinding still grants `reports` too much.
      ja: "`reports`に余分な権限を与えるRoleBindingが残っています。"
  - text: {en: "`reports` may not read a Secret", ja: "`reports`はSecretを読めない"}
    access: {serviceAccount: reports, verb: get, resource: secrets}
    expression: "!allowed"
  - text: {en: It may not list Secrets either, ja: Secretの一覧もできない}
    access: {serviceAccount: reports, verb: list, resource: secrets}
    expression: "!allowed"
  - text: {en: It may not delete Deployments, ja: Deploymentの削除はできない}
    access: {serviceAccount: reports, verb: delete, resource: deployments}
    expression: "!allowed"
  - text: {en: It may still list them, ja: Deploymentは引き続き一覧できる}
    access: {serviceAccount: reports, verb: list, resource: deployments}
    expression: '"reports" in serviceaccounts && allowed'
  solution: kubectl delete rolebinding migration
  mistakes:
  - commands: kubectl delete rolebinding reports migration
    access: {serviceAccount: reports, verb: list, resource: deployments}
    when: "!allowed"
    advice:
      en: Now `reports` cannot look at workloads either. Give that back with `kubectl create rolebinding viewer --clusterrole=view --serviceaccount=lesson-rbac:reports`.
      ja: "`reports`が、ワークロードも閲覧できなくなりました。`kubectl create rolebinding viewer --clusterrole=view --serviceaccount=lesson-rbac:reports`で、閲覧の権限を戻してください。"
  outcome:
    en: This is the **principle of least privilege**. The less a program may do, the less harm a bug or an intruder can cause.
    ja: これが**最小権限の原則**です。権限を必要な分だけに絞っておけば、バグや侵入による被害も小さく抑えられます。
