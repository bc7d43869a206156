apiVersion: course.kajitori.io/v1
kind: Lesson
name: deployments
title: {en: Deployments, ja: Deployment}
summary: {en: Roll out without downtime and roll back, ja: 無停止のロールアウトとロールバック}
minutes: 15
placeholders: ["web:1", "web:2"]
setup:
- apiVersion: v1
  kind: Service
  metadata: {name: web}
  spec:
    selector: {app: web}
    ports: [{port: 80}]
pods:
- {image: "web:3", waiting: ImagePullBackOff}
- {readyAfter: 3s}
steps:
- title: {en: Create a Deployment, ja: Deploymentを作成する}
  explanation:
    en: |
      A ReplicaSet keeps the number of pods, but does not update them. A **Deployment** manages one ReplicaSet for each version of your application, and moves from one to the next.
    ja: |
      ReplicaSetはPodの数を保ちますが、Podの更新は行いません。**Deployment**は、アプリケーションのバージョンごとにReplicaSetを作り、その切り替えを管理します。
  task:
    en: Create the Deployment `web` with 4 replicas of the image `web:1`.
    ja: イメージ`web:1`、レプリカ数4で、Deployment `web`を作成しましょう。
  hint:
    en: "`kubectl create deployment NAME` takes `--image` and `--replicas`."
    ja: "`kubectl create deployment 名前`に、`--image`と`--replicas`を指定します。"
  checks:
  - text: {en: The Deployment `web` runs `web:1` in a container `web`, ja: Deployment `web`のコンテナ`web`が、`web:1`を使っている}
    expression: >-
      deployments.web.spec.template.spec.containers[0].image == "web:1" &&
      deployments.web.spec.template.spec.containers[0].name == "web"
  - text: {en: It has 4 ready pods with the label `app=web`, ja: ラベル`app=web`の4つのPodがReadyになっている}
    expression: >-
      deployments.web.spec.replicas == 4 && size(deployments.web.readyPods) == 4 && deployments.web.rolledOut &&
      deployments.web.spec.template.metadata.labels.app == "web"
  solution: kubectl create deployment web --image=web:1 --replicas=4
  mistakes:
  - commands: kubectl create deployment web --image=nginx --replicas=4
    when: >-
      deployments.web.spec.template.spec.containers[0].image != "web:1" ||
      deployments.web.spec.template.spec.containers[0].name != "web"
    advice:
      en: The next steps begin with `web:1`. Run `kubectl delete deployment web`, and create it again with that image.
      ja: この後のステップは、`web:1`から始まります。`kubectl delete deployment web`を実行してから、このイメージで作り直してください。
  - commands: kubectl create deployment web --image=web:1
    when: deployments.web.spec.replicas != 4
    advice:
      en: You need not create it again to change the number of replicas. Run `kubectl scale deployment web --replicas=4`.
      ja: レプリカ数は、作り直さなくても変更できます。`kubectl scale deployment web --replicas=4`を実行してください。
  outcome:
    en: "`kubectl get deployments,replicasets,pods` shows three levels. Each object's name begins with that of its owner."
    ja: "`kubectl get deployments,replicasets,pods`を実行すると、3つの階層を確認できます。どの名前も、所有者の名前で始まっています。"
- title: {en: Roll out version 2, ja: バージョン2をロールアウトする}
  explanation:
    en: A change of the pod template starts a **rolling update**. The new ReplicaSet grows while the old one shrinks, and each step waits for new pods to become ready.
    ja: Podテンプレートを変更すると、**ローリングアップデート**が始まります。新しいPodがReadyになるのを待ちながら、新しいReplicaSetを増やし、古いReplicaSetを減らしていきます。
  task:
    en: Change the image of the container `web` to `web:2`, and watch which pods get the requests.
    ja: コンテナ`web`のイメージを`web:2`に変更して、リクエストを受けるPodが入れ替わる様子を見てみましょう。
  hint:
    en: The command is `kubectl set image deployment/NAME CONTAINER=IMAGE`.
    ja: コマンドの形式は`kubectl set image deployment/名前 コンテナ名=イメージ`です。
  traffic: http://web
  start:
    when: >-
      deployments.web.spec.template.spec.containers[0].image == "web:1" && deployments.web.spec.replicas == 4 &&
      size(deployments.web.readyPods) == 4 && deployments.web.rolledOut
    remember: deployments.web.metadata.uid
    advice:
      en: A rolling update changes the running Deployment, and deletes nothing by hand. To try again, run `kubectl delete deployment web --ignore-not-found` and `kubectl create deployment web --image=web:1 --replicas=4`. When its pods are ready, change only the image.
      ja: ローリングアップデートでは、何も手で削除せずに、動いているDeploymentを変更します。やり直すには、`kubectl delete deployment web --ignore-not-found`と`kubectl create deployment web --image=web:1 --replicas=4`を実行します。PodがReadyになったら、イメージだけを変更してください。
  checks:
  - text: {en: "4 pods run `web:2`, and no others", ja: 4つのPodがすべて`web:2`になっている}
    expression: >-
      deployments.web.spec.template.spec.containers[0].image == "web:2" && deployments.web.spec.replicas == 4 &&
      size(deployments.web.readyPods) == 4 && deployments.web.rolledOut
  - text: {en: It is still the same Deployment, ja: Deploymentを作り直していない}
    during: deployments.web.metadata.uid == before
  - text: {en: Requests succeed all the time, ja: リクエストが成功し続けている}
    url: http://web
    during: responses.all(r, r.status == 200)
  solution: kubectl set image deployment/web web=web:2
  mistakes:
  - commands: |
      kubectl delete deployment web
      kubectl create deployment web --image=web:2 --replicas=4
  - commands: |
      kubectl set image deployment/web web=web:2
      kubectl delete pods --all
  - commands: kubectl set image deployment/web web=web2
    when: '!(deployments.web.spec.template.spec.containers[0].image in ["web:1", "web:2"])'
    advice:
      en: The image is `{{ deployments.web.spec.template.spec.containers[0].image }}`. Correct it with `kubectl set image deployment/web web=web:2`.
      ja: イメージが`{{ deployments.web.spec.template.spec.containers[0].image }}`になっています。`kubectl set image deployment/web web=web:2`で直してください。
  outcome:
    en: Requests kept succeeding during this rollout. A Deployment keeps the old ReplicaSet with zero replicas, as `kubectl get replicasets` shows.
    ja: 今回のロールアウトの間、リクエストは成功し続けました。Deploymentは、古いReplicaSetをレプリカ数0で残します。`kubectl get replicasets`で確認できます。
- title: {en: Roll out a broken version, ja: 壊れたバージョンをロールアウトする}
  task:
    en: Change the image to `web:3`, which does not exist. Then look at `kubectl get pods`.
    ja: イメージを、存在しない`web:3`に変更しましょう。その後、`kubectl get pods`で状態を確認してください。
  hint:
    en: It is the same command as before, with another tag.
    ja: 先ほどと同じコマンドで、タグだけを変えます。
  traffic: http://web
  start:
    when: >-
      deployments.web.spec.template.spec.containers[0].image == "web:2" && deployments.web.spec.replicas == 4 &&
      size(deployments.web.readyPods) == 4 && deployments.web.rolledOut
    remember: deployments.web.metadata.uid
    advice:
      en: This step needs the running pods of `web:2`. To try again, run `kubectl delete deployment web --ignore-not-found` and `kubectl create deployment web --image=web:2 --replicas=4`. When its pods are ready, change only the image.
      ja: このステップには、動いている`web:2`のPodが必要です。やり直すには、`kubectl delete deployment web --ignore-not-found`と`kubectl create deployment web --image=web:2 --replicas=4`を実行します。PodがReadyになったら、イメージだけを変更してください。
  checks:
  - text: {en: A new pod of the Deployment cannot pull `web:3`, ja: Deploymentの新しいPodが、`web:3`を取得できずにいる}
    expression: >-
      deployments.web.spec.template.spec.containers[0].image == "web:3" &&
      pods.exists(name, pods[name].spec.containers[0].image == "web:3" &&
      pods[name].status.containerStatuses.exists(c, c.state.waiting.reason == "ImagePullBackOff"))
  - text: {en: The same Deployment keeps pods of `web:2` ready, ja: 同じDeploymentで、`web:2`のPodがReadyのままである}
    during: >-
      deployments.web.metadata.uid == before &&
      deployments.web.readyPods.exists(p, p.spec.containers[0].image == "web:2")
  - text: {en: Requests succeed all the time, ja: リクエストが成功し続けている}
    url: http://web
    during: responses.all(r, r.status == 200)
  solution: kubectl set image deployment/web web=web:3
  mistakes:
  - commands: kubectl set image deployment/web web=web3
    when: '!(deployments.web.spec.template.spec.containers[0].image in ["web:2", "web:3"])'
    advice:
      en: The image is `{{ deployments.web.spec.template.spec.containers[0].image }}`. Correct it with `kubectl set image deployment/web web=web:3`.
      ja: イメージが`{{ deployments.web.spec.template.spec.containers[0].image }}`になっています。`kubectl set image deployment/web web=web:3`で直してください。
  - commands: |
      kubectl delete deployment web
      kubectl create deployment web --image=web:3 --replicas=4
  observed:
    en: The rollout is stuck, but {{ size(deployments.web.readyPods) }} old pods keep serving.
    ja: ロールアウトは途中で止まりましたが、古い{{ size(deployments.web.readyPods) }}つのPodが応答を続けています。
  outcome:
    en: By default, at most 25% of the replicas may be unavailable during a rollout (`maxUnavailable`).
    ja: デフォルトでは、ロールアウト中に同時に利用できなくなるPodは、レプリカ数の25%までに制限されています（`maxUnavailable`）。
- title: {en: Roll back, ja: ロールバックする}
  explanation:
    en: Kubernetes does not roll back by itself. `kubectl rollout history deployment/web` lists the revisions to which you can return.
    ja: Kubernetesが自動でロールバックすることはありません。戻せるリビジョンは、`kubectl rollout history deployment/web`で確認できます。
  task:
    en: Return to the last revision that worked, with `web:2`.
    ja: 最後に正常に動いていた、`web:2`のリビジョンに戻しましょう。
  hint:
    en: "`kubectl rollout` has a subcommand `undo`. It returns to the previous revision, or with `--to-revision=NUMBER` to another one."
    ja: "`kubectl rollout`のサブコマンド`undo`で、1つ前のリビジョンに戻ります。ほかのリビジョンに戻すには、`--to-revision=番号`を付けます。"
  traffic: http://web
  start:
    when: >-
      deployments.web.spec.template.spec.containers[0].image != "web:2" &&
      deployments.web.readyPods.exists(p, p.spec.containers[0].image == "web:2")
    remember: deployments.web.metadata.uid
    advice:
      en: A rollback needs the Deployment's history, and deletes nothing by hand. To try again, run `kubectl delete deployment web --ignore-not-found` and `kubectl create deployment web --image=web:2 --replicas=4`. When its pods are ready, break it with `kubectl set image deployment/web web=web:3`.
      ja: ロールバックでは、何も手で削除せずに、Deploymentの履歴を使います。やり直すには、`kubectl delete deployment web --ignore-not-found`と`kubectl create deployment web --image=web:2 --replicas=4`を実行します。PodがReadyになったら、`kubectl set image deployment/web web=web:3`でもう一度壊してください。
  checks:
  - text: {en: The Deployment has 4 ready pods of `web:2` again, ja: Deploymentが`web:2`に戻り、4つのPodがReadyになっている}
    expression: >-
      deployments.web.spec.template.spec.containers[0].image == "web:2" && deployments.web.spec.replicas == 4 &&
      size(deployments.web.readyPods) == 4 && deployments.web.rolledOut
  - text: {en: It is still the same Deployment, ja: Deploymentを作り直していない}
    during: deployments.web.metadata.uid == before
  - text: {en: Requests succeed all the time, ja: リクエストが成功し続けている}
    url: http://web
    during: responses.all(r, r.status == 200)
  solution: kubectl rollout undo deployment/web --to-revision={{ replicasets.map(name, replicasets[name]).filter(r, r.spec.template.spec.containers[0].image == "web:2").map(r, int(r.metadata.annotations["deployment.kubernetes.io/revision"])).max() }}
  mistakes:
  - commands: |
      kubectl rollout pause deployment/web
      kubectl rollout undo deployment/web
    when: deployments.web.spec.?paused.orValue(false)
    advice:
      en: The Deployment is paused, so it neither rolls out nor rolls back. Run `kubectl rollout resume deployment/web` first.
      ja: Deploymentが一時停止中のため、ロールアウトもロールバックも行われません。先に`kubectl rollout resume deployment/web`を実行してください。
  - commands: |
      kubectl set image deployment/web web=web3
      sleep 2
      kubectl set image deployment/web web=web:3
      sleep 2
      kubectl rollout undo deployment/web
    when: >-
      !(deployments.web.spec.template.spec.containers[0].image in ["web:2", "web:3"]) &&
      replicasets.exists(name, replicasets[name].spec.template.spec.containers[0].image == "web:2")
    advice:
      en: This revision has the image `{{ deployments.web.spec.template.spec.containers[0].image }}`, and another `undo` would only return to the one before. Name the revision of `web:2` with `kubectl rollout undo deployment/web --to-revision={{ replicasets.map(name, replicasets[name]).filter(r, r.spec.template.spec.containers[0].image == "web:2").map(r, int(r.metadata.annotations["deployment.kubernetes.io/revision"])).max() }}`.
      ja: このリビジョンのイメージは`{{ deployments.web.spec.template.spec.containers[0].image }}`です。もう一度`undo`しても、直前のリビジョンに戻るだけです。`kubectl rollout undo deployment/web --to-revision={{ replicasets.map(name, replicasets[name]).filter(r, r.spec.template.spec.containers[0].image == "web:2").map(r, int(r.metadata.annotations["deployment.kubernetes.io/revision"])).max() }}`で、`web:2`のリビジョンを指定してください。
  - commands: |
      kubectl delete deployment web
      kubectl create deployment web --image=web:2 --replicas=4
  outcome:
    en: A rollback is a rollout to an earlier template. A Deployment only has to scale that ReplicaSet up again.
    ja: ロールバックは、以前のテンプレートへのロールアウトです。Deploymentは、残してあるReplicaSetを再び増やすだけで元に戻せます。
