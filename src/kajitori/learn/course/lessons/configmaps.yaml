apiVersion: course.kajitori.io/v1
kind: Lesson
name: configmaps
title: {en: ConfigMaps, ja: ConfigMap}
summary: {en: "Settings outside the image, and when they apply", ja: 設定をイメージから分離する}
minutes: 10
placeholders: ["web:1"]
setup:
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata:
        labels: {app: web}
        annotations: {kajitori.dev/simulated-response: "$(GREETING)"}
      spec:
        containers:
        - name: web
          image: web:1
          ports: [{containerPort: 8080}]
          envFrom: [{configMapRef: {name: settings}}]
- apiVersion: v1
  kind: Service
  metadata: {name: web}
  spec:
    selector: {app: web}
    ports: [{port: 80, targetPort: 8080}]
pods:
- {readyAfter: 2s}
steps:
- title: {en: Provide the settings, ja: 設定を用意する}
  explanation:
    en: |
      A **ConfigMap** holds settings as keys and values, so that one image can run in every environment. Passwords belong in a Secret instead.

      The pods of `web` take their environment variables from the ConfigMap `settings`, and respond with the value of `GREETING`. They cannot start, because it does not exist yet.
    ja: |
      **ConfigMap**は、設定をキーと値の組で保持します。設定をイメージから分離すると、同じイメージをどの環境でも使えます。なお、パスワードなどの機密情報にはSecretを使います。

      `web`のPodは、ConfigMap `settings`を環境変数として読み込み、`GREETING`の値を返します。今はConfigMapがないため、起動できずにいます。
  task:
    en: Create the ConfigMap `settings` with the key `GREETING` and a greeting of your choice.
    ja: キー`GREETING`に好きな挨拶を設定して、ConfigMap `settings`を作成しましょう。
  hint:
    en: |
      `kubectl create configmap NAME` takes `--from-literal=KEY=VALUE`. The kubelet tries again within ten seconds.

      If the pods have already started with a wrong key or value, correct it, and run `kubectl rollout restart deployment/web`.
    ja: |
      `kubectl create configmap 名前`に、`--from-literal=キー=値`を指定します。kubeletは、10秒以内に起動を再試行します。

      キーや値を間違えたままPodが起動してしまった場合は、修正してから`kubectl rollout restart deployment/web`を実行してください。
  traffic: http://web
  checks:
  - text: {en: "`settings` has the key `GREETING`", ja: "`settings`にキー`GREETING`がある"}
    expression: configmaps.settings.data.GREETING != ""
  - text: {en: Both pods respond with its value, ja: 2つのPodがその値を返す}
    url: http://web
    expression: >-
      responses.all(r, r.status == 200 && r.body.startsWith(configmaps.settings.data.GREETING + " (pod ")) &&
      size(responses) >= 2 &&
      !deployments.web.spec.template.spec.containers[0].?env.orValue([]).exists(e, e.name == "GREETING" &&
      has(e.value))
  remember: "null"
  solution: kubectl create configmap settings --from-literal=GREETING=Welcome
  mistakes:
  - commands: kubectl create configmap settings --from-literal=greeting=Hello
    when: '!("GREETING" in configmaps.settings.?data.orValue({}))'
    advice:
      en: "The key must be `GREETING`, in upper case. Add it with `kubectl patch configmap settings -p '{\"data\": {\"GREETING\": \"Hello\"}}'`. Pods read it only when they start, so then run `kubectl rollout restart deployment/web`."
      ja: "キーは、大文字の`GREETING`です。`kubectl patch configmap settings -p '{\"data\": {\"GREETING\": \"Hello\"}}'`で追加します。Podが値を読むのは起動時だけなので、その後`kubectl rollout restart deployment/web`を実行してください。"
  outcome:
    en: The pods have started, and respond with your greeting. The image has not changed.
    ja: Podが起動し、設定した挨拶を返すようになりました。イメージは変更していません。
- title: {en: Change the value, ja: 値を変更する}
  task:
    en: Give `GREETING` another value. Do the responses change?
    ja: "`GREETING`を別の値に変更しましょう。レスポンスは変わるでしょうか？"
  hint:
    en: Open the ConfigMap under **Resources** and edit its YAML, or use `kubectl patch`.
    ja: "**リソース**ページでConfigMapを開いてYAMLを編集するか、`kubectl patch`を使います。"
  traffic: http://web
  start:
    when: deployments.web.rolledOut && size(deployments.web.readyPods) > 0
    remember: >-
      {"value": configmaps.settings.data.GREETING, "pods": dyn(deployments.web.readyPods.map(p, p.metadata.name))}
    advice:
      en: Wait until the pods are ready. Then change the value, and leave the pods as they are.
      ja: PodがReadyになるまで待ってください。その後、Podはそのままにして、値だけを変更します。
  checks:
  - text: {en: "`GREETING` has a new value", ja: "`GREETING`が新しい値になっている"}
    expression: '!(configmaps.settings.data.GREETING in [before.value, dyn("")])'
  - text: {en: The same pods keep running, ja: 同じPodが動き続けている}
    during: deployments.web.rolledOut && deployments.web.readyPods.map(p, p.metadata.name) == before.pods
  solution: |
    kubectl patch configmap settings -p '{"data": {"GREETING": "Konnichiwa"}}'
  mistakes:
  - commands: kubectl set env deployment/web GREETING=Hello
    when: >-
      deployments.web.spec.template.spec.containers[0].?env.orValue([]).exists(e, e.name == "GREETING" &&
      has(e.value))
    advice:
      en: The Deployment now has a value of its own, which hides that of the ConfigMap. Remove it with `kubectl set env deployment/web GREETING-`, and change the ConfigMap.
      ja: Deploymentに直接書いた値が、ConfigMapの値より優先されています。`kubectl set env deployment/web GREETING-`で削除してから、ConfigMapを変更してください。
  accept:
    "* created again": The task asks only for the result, which a new object has too.
  outcome:
    en: They do not. A container gets its environment variables only when it starts. **History** lists the pods that still use an old value.
    ja: レスポンスは変わりません。環境変数は、コンテナの起動時にしか読み込まれないためです。古い値のまま動いているPodは、**変更履歴**ページで確認できます。
- title: {en: Apply the change, ja: 変更を反映する}
  task:
    en: Replace the pods without downtime, so that they start with the new value.
    ja: サービスを止めずにPodを入れ替えて、新しい値を反映しましょう。
  hint:
    en: "`kubectl rollout` has a subcommand `restart`."
    ja: "`kubectl rollout`のサブコマンド`restart`を使います。"
  traffic: http://web
  start:
    url: http://web
    when: >-
      deployments.web.rolledOut && responses.all(r, !r.body.startsWith(configmaps.settings.data.GREETING + " (pod "))
    remember: configmaps.settings.data.GREETING
    advice:
      en: "The old pods must serve until new ones are ready. To try again, wait until the pods are ready, and give them something to catch up on with `kubectl patch configmap settings -p '{\"data\": {\"GREETING\": \"Hello {{ configmaps.settings.metadata.resourceVersion }}\"}}'`."
      ja: "新しいPodがReadyになるまで、古いPodが応答を続ける必要があります。やり直すには、PodがReadyになるのを待ってから、`kubectl patch configmap settings -p '{\"data\": {\"GREETING\": \"Hello {{ configmaps.settings.metadata.resourceVersion }}\"}}'`で、もう一度値を変更してください。"
  checks:
  - text: {en: All pods respond with the new value from the ConfigMap, ja: すべてのPodが、ConfigMapの新しい値を返す}
    url: http://web
    expression: >-
      responses.all(r, r.status == 200 && r.body.startsWith(configmaps.settings.data.GREETING + " (pod ")) &&
      deployments.web.rolledOut &&
      !deployments.web.spec.template.spec.containers[0].?env.orValue([]).exists(e, e.name == "GREETING" &&
      has(e.value))
  - text: {en: The ConfigMap keeps that value, ja: ConfigMapは、新しい値のままである}
    during: configmaps.settings.data.GREETING == before
  - text: {en: Requests succeed all the time, ja: リクエストが成功し続けている}
    url: http://web
    during: responses.all(r, r.status == 200)
  solution: kubectl rollout restart deployment/web
  mistakes:
  - commands: kubectl delete pods --all
  - commands: |
      kubectl scale deployment web --replicas=0
      sleep 1
      kubectl scale deployment web --replicas=2
  - commands: kubectl set env deployment/web GREETING=Konnichiwa
    when: >-
      deployments.web.spec.template.spec.containers[0].?env.orValue([]).exists(e, e.name == "GREETING" &&
      has(e.value))
    advice:
      en: The Deployment now has a value of its own, which hides that of the ConfigMap. Remove it with `kubectl set env deployment/web GREETING-`.
      ja: Deploymentに直接書いた値が、ConfigMapの値より優先されています。`kubectl set env deployment/web GREETING-`で削除してください。
  outcome:
    en: A ConfigMap can also be mounted as a volume. Its files then change without a restart, but the application has to read them again.
    ja: ConfigMapは、ボリュームとしてマウントすることもできます。その場合は再起動しなくてもファイルが更新されますが、アプリケーション側で読み込み直す必要があります。
