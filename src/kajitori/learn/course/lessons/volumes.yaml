apiVersion: course.kajitori.io/v1
kind: Lesson
name: volumes
title: {en: Volumes and StatefulSets, ja: ボリュームとStatefulSet}
summary: {en: Data that outlives its pod, ja: Podが消えても残るデータ}
minutes: 15
folder: true
requires: {containers: true}
placeholders: []
setup:
- apiVersion: v1
  kind: Service
  metadata: {name: db}
  spec: {clusterIP: None, selector: {app: db}, ports: [{port: 80}]}
steps:
- title: {en: A volume for each pod, ja: Podごとにボリュームを用意する}
  explanation:
    en: |
      A container's files disappear with it. For lasting data, a pod uses a **PersistentVolumeClaim** (PVC), and the cluster provides a matching **PersistentVolume** (PV).

      A [StatefulSet](https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/) numbers its pods, and gives each its own claim. Here, nginx stands in for a database.

      ![Each pod has its own claim and volume](volumes.svg)
    ja: |
      コンテナの中のファイルは、コンテナと一緒に消えてしまいます。データを残すには、**PersistentVolumeClaim**（PVC）でストレージを要求します。すると、条件に合う**PersistentVolume**（PV）が割り当てられます。

      [StatefulSet](https://kubernetes.io/ja/docs/concepts/workloads/controllers/statefulset/)はPodに番号を付け、それぞれに専用のPVCを作ります。ここでは、nginxをデータベースに見立てます。

      ![Podごとに専用のPVCとPVがある](volumes.svg)
  task:
    en: Apply `db.yaml`. Which claim belongs to the pod `db-1`?
    ja: "`db.yaml`を適用しましょう。Pod `db-1`が使うPVCの名前は何ですか。"
  hint:
    en: "`kubectl get pods,pvc` lists both."
    ja: "`kubectl get pods,pvc`で、両方をまとめて表示できます。"
  files:
    db.yaml: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: db
      spec:
        serviceName: db
        replicas: 2
        selector:
          matchLabels: {app: db}
        template:
          metadata:
            labels: {app: db}
          spec:
            containers:
            - name: db
              image: nginx:1.27
              workingDir: /usr/share/nginx/html
              volumeMounts:
              - {name: data, mountPath: /usr/share/nginx/html}
        volumeClaimTemplates:
        - metadata:
            name: data
          spec:
            accessModes: [ReadWriteOnce]
            resources:
              requests: {storage: 100Mi}
  checks:
  - text: {en: "Both pods are ready, each with a claim", ja: 2つのPodが、それぞれのPVCを使ってReadyになっている}
    expression: >-
      statefulsets.db.spec.replicas == 2 && size(statefulsets.db.readyPods) == 2 &&
      statefulsets.db.spec.template.spec.containers[0].image.matches("(^|/)nginx(:|$)") &&
      "data-db-0" in persistentvolumeclaims && "data-db-1" in persistentvolumeclaims
  - text: {en: The name of the claim, ja: PVCの名前}
    input: '["data-db-1", "persistentvolumeclaim/data-db-1"]'
  solution: |
    kubectl apply -f db.yaml
    kubectl rollout status statefulset db
    kubectl get pvc
  outcome:
    en: A StatefulSet starts its pods in order. By default, it creates `db-1` only after `db-0` is ready.
    ja: StatefulSetは、Podを番号順に起動します。デフォルトでは、`db-0`がReadyになってから`db-1`を作成します。
- title: {en: Write some data, ja: データを書き込む}
  explanation:
    en: The volume is mounted at the container's working directory. Anything outside it, such as `/tmp`, belongs to the container.
    ja: ボリュームは、コンテナの作業ディレクトリにマウントされています。`/tmp`など、それ以外の場所はコンテナ自身のものです。
  task:
    en: Open a shell with `kubectl exec -it db-1 -- sh`. Write `hello` into `note.txt` and into `/tmp/note.txt`, then leave with `exit`.
    ja: "`kubectl exec -it db-1 -- sh`でシェルを開き、`note.txt`と`/tmp/note.txt`の両方に`hello`と書き込みましょう。シェルは`exit`で終了します。"
  hint:
    en: "`echo hello > note.txt` writes the first file."
    ja: 1つ目のファイルは、`echo hello > note.txt`で作れます。
  checks:
  - &note
    text: {en: "`note.txt` on the volume of `db-1` contains `hello`", ja: "`db-1`のボリュームの`note.txt`に、`hello`と書かれている"}
    expression: podFiles["db-1"]["/usr/share/nginx/html/note.txt"].lowerAscii().contains("hello")
  - text: {en: "`/tmp/note.txt` in `db-1` contains `hello`", ja: "`db-1`の`/tmp/note.txt`に、`hello`と書かれている"}
    expression: podFiles["db-1"]["/tmp/note.txt"].lowerAscii().contains("hello")
  - text: {en: "The volume of `db-0` has no `note.txt`", ja: "`db-0`のボリュームには、`note.txt`がない"}
    expression: '!("/usr/share/nginx/html/note.txt" in podFiles["db-0"])'
  remember: "null"
  solution: kubectl exec db-1 -- sh -c 'echo hello > note.txt; echo hello > /tmp/note.txt'
  mistakes:
  - commands: kubectl exec db-0 -- sh -c 'echo hello > note.txt'
    when: '"/usr/share/nginx/html/note.txt" in podFiles["db-0"]'
    advice:
      en: The note is on the volume of `db-0`. Run `kubectl exec db-0 -- rm note.txt`, and write it in `db-1`.
      ja: "`db-0`のボリュームに書き込まれています。`kubectl exec db-0 -- rm note.txt`を実行してから、`db-1`に書き込んでください。"
  outcome:
    en: "`db-0` has no such file. Kubernetes does not copy data between replicas; that is the database's job."
    ja: "`db-0`には、このファイルはありません。レプリカ間でデータを複製するのは、Kubernetesではなくデータベースの役目です。"
- title: {en: Replace the pod, ja: Podを作り直す}
  explanation:
    en: A StatefulSet replaces a pod with one of the same name, and mounts the same claim.
    ja: StatefulSetは、なくなったPodを同じ名前で作り直し、同じPVCをマウントします。
  task:
    en: Delete the pod `db-1`. When it is back, look for both files.
    ja: Pod `db-1`を削除しましょう。新しいPodが起動したら、2つのファイルが残っているか確かめてください。
  hint:
    en: "`kubectl exec db-1 -- ls . /tmp` lists both directories."
    ja: "`kubectl exec db-1 -- ls . /tmp`で、両方のディレクトリを確認できます。"
  start:
    when: >-
      podFiles["db-1"]["/usr/share/nginx/html/note.txt"].lowerAscii().contains("hello") &&
      "/tmp/note.txt" in podFiles["db-1"] && !has(pods["db-1"].metadata.deletionTimestamp)
    remember: >-
      {"set": statefulsets.db.metadata.uid, "claim": persistentvolumeclaims["data-db-1"].metadata.uid, "pod": pods["db-1"].metadata.uid, "other": pods["db-0"].metadata.uid}
    advice:
      en: This step needs both files, and deletes only the pod `db-1`. To try again, run `kubectl delete pod db-1 --ignore-not-found` and `kubectl apply -f db.yaml`. When the pod is ready, write the files with `kubectl exec db-1 -- sh -c 'echo hello > note.txt; echo hello > /tmp/note.txt'`.
      ja: このステップでは、2つのファイルがある状態から、Pod `db-1`だけを削除します。やり直すには、`kubectl delete pod db-1 --ignore-not-found`と`kubectl apply -f db.yaml`を実行します。PodがReadyになったら、`kubectl exec db-1 -- sh -c 'echo hello > note.txt; echo hello > /tmp/note.txt'`でもう一度書き込んでください。
  checks:
  - text: {en: "`db-1` is a new pod", ja: "`db-1`が新しいPodになっている"}
    expression: pods["db-1"].metadata.uid != before.pod
  - *note
  - text: {en: "The StatefulSet, the claim and the pod `db-0` stay", ja: StatefulSet、PVC、Pod `db-0`は、そのまま残っている}
    during: >-
      statefulsets.db.metadata.uid == before.set &&
      persistentvolumeclaims["data-db-1"].metadata.uid == before.claim &&
      !has(persistentvolumeclaims["data-db-1"].metadata.deletionTimestamp) &&
      pods["db-0"].metadata.uid == before.other && !has(pods["db-0"].metadata.deletionTimestamp)
  solution: kubectl delete pod db-1
  mistakes:
  - commands: kubectl delete pvc data-db-1 --wait=false
  - commands: kubectl delete statefulset db
  - commands: kubectl delete pods --all
  outcome:
    en: The file on the volume is still there. Files elsewhere, such as in `/tmp`, went with the old container.
    ja: ボリューム上のファイルは残りました。`/tmp`など、それ以外の場所のファイルは、元のコンテナと一緒に消えています。
- title: {en: Scale down and clean up, ja: 縮小して片付ける}
  explanation:
    en: Scaling down removes the pod with the highest number. Its claim stays, so that a mistake loses no data.
    ja: レプリカを減らすと、番号の大きいPodから削除されます。操作ミスでデータを失わないよう、PVCは残ります。
  task:
    en: Scale `db` to 1 replica, and look at `kubectl get pvc`. Then delete the claim that is no longer used.
    ja: "`db`のレプリカ数を1にして、`kubectl get pvc`を確認しましょう。そのあと、使われなくなったPVCを削除してください。"
  hint:
    en: "`kubectl describe pvc` shows each claim's pod under `Used By`."
    ja: "`kubectl describe pvc`の`Used By`に、そのPVCを使っているPodが表示されます。"
  start:
    when: statefulsets.db.spec.replicas == 2
    remember: '{"set": statefulsets.db.metadata.uid, "claim": persistentvolumeclaims["data-db-0"].metadata.uid}'
    advice:
      en: Scale down first, and keep the StatefulSet and the data of `db-0`. To try again, return to two pods with `kubectl apply -f db.yaml` and `kubectl scale statefulset db --replicas=2`.
      ja: 先にレプリカを減らし、StatefulSetと`db-0`のデータは残しておきます。やり直すには、`kubectl apply -f db.yaml`と`kubectl scale statefulset db --replicas=2`で、Podを2つに戻してください。
  checks:
  - text: {en: One pod is left, ja: Podが1つになっている}
    expression: statefulsets.db.spec.replicas == 1 && size(pods) == 1
  - text: {en: Only its claim is left, ja: そのPodのPVCだけが残っている}
    expression: '!("data-db-1" in persistentvolumeclaims) && !has(persistentvolumeclaims["data-db-0"].metadata.deletionTimestamp)'
  - text: {en: The StatefulSet and the claim of `db-0` stay, ja: StatefulSetと`db-0`のPVCは、そのまま残っている}
    during: >-
      statefulsets.db.metadata.uid == before.set && persistentvolumeclaims["data-db-0"].metadata.uid == before.claim &&
      !has(persistentvolumeclaims["data-db-0"].metadata.deletionTimestamp)
  - text: {en: The claim of `db-1` is deleted only after scaling down, ja: "`db-1`のPVCは、レプリカを減らしてから削除する"}
    during: >-
      statefulsets.db.spec.replicas < 2 || !("data-db-1" in persistentvolumeclaims) ||
      !has(persistentvolumeclaims["data-db-1"].metadata.deletionTimestamp)
  solution: |
    kubectl scale statefulset db --replicas=1
    kubectl delete pvc data-db-1
  mistakes:
  - commands: kubectl delete pvc data-db-0 --wait=false
    when: has(persistentvolumeclaims["data-db-0"].metadata.deletionTimestamp)
    advice:
      en: The claim of `db-0` is being deleted, and stays only while its pod uses it. Run `kubectl delete pod db-0`, which gets a new, empty one.
      ja: 削除されたのは`db-0`のPVCで、Podが使っている間だけ残ります。`kubectl delete pod db-0`を実行すると、新しい空のPVCが作られます。
  - commands: kubectl delete pvc data-db-1 --wait=false
    when: statefulsets.db.spec.replicas >= 2 && has(persistentvolumeclaims["data-db-1"].metadata.deletionTimestamp)
    advice:
      en: The claim was deleted while `db-1` still uses it. Run `kubectl delete pod db-1`, which gets a new, empty one. Then scale down first.
      ja: "`db-1`が使っている間に、PVCが削除されました。`kubectl delete pod db-1`を実行すると、新しい空のPVCが作られます。そのあと、先にレプリカを減らしてください。"
  - commands: |
      kubectl delete pvc data-db-1 --wait=false
      sleep 2
      kubectl scale statefulset db --replicas=1
  outcome:
    en: The volume and its data are deleted too, because its reclaim policy is `Delete`. With `Retain`, they would stay.
    ja: このPVは回収ポリシー（reclaim policy）が`Delete`なので、データごと削除されます。`Retain`なら、PVCを削除してもPVは残ります。
