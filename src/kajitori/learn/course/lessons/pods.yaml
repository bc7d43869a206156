apiVersion: course.kajitori.io/v1
kind: Lesson
name: pods
title: {en: Pods and containers, ja: Podとコンテナ}
summary: {en: Why a pod's address changes, ja: PodのIPアドレスが変わる理由}
minutes: 10
folder: true
placeholders: ["web:1", "logger:1"]
pods:
- {startsAfter: 1s, logs: "listening on port 8080\n"}
steps:
- title: {en: Describe a pod, ja: Podを定義する}
  explanation:
    en: |
      A **container** is an isolated process that is started from an image. A **pod** is the smallest unit that Kubernetes runs: one or more containers that are always on the same node, and share one IP address.

      You describe a pod in a YAML file, called a manifest.
    ja: |
      **コンテナ**は、イメージから起動される、隔離されたプロセスです。**Pod**はKubernetesが実行する最小の単位で、1つ以上のコンテナからなります。同じPodのコンテナは必ず同じノードで動き、1つのIPアドレスを共有します。

      Podの定義は、マニフェストと呼ばれるYAMLファイルに書きます。
  task:
    en: Add a second container to `pod.yaml`, with the name `logger` and the image `logger:1`. Then run `kubectl apply -f pod.yaml`.
    ja: "`pod.yaml`に2つ目のコンテナ（名前は`logger`、イメージは`logger:1`）を追加し、`kubectl apply -f pod.yaml`を実行しましょう。"
  hint:
    en: "Add `- name: logger` below the first container, with the same indentation as `- name: web`. Containers cannot be added to an existing pod: if you have applied the file already, run `kubectl delete pod web` first."
    ja: "1つ目のコンテナの下に、`- name: web`と同じインデントで`- name: logger`を追加します。作成済みのPodにコンテナは追加できません。すでに適用した場合は、先に`kubectl delete pod web`を実行してください。"
  files:
    pod.yaml: |
      apiVersion: v1
      kind: Pod
      metadata:
        name: web
      spec:
        containers:
        - name: web
          image: web:1
          ports:
          - containerPort: 8080
  checks:
  - text:
      en: The pod `web` has the containers `web` (`web:1`) and `logger` (`logger:1`)
      ja: Pod `web`に、コンテナ`web`（`web:1`）と`logger`（`logger:1`）がある
    expression: >-
      pods.web.spec.containers.exists(c, c.name == "logger" && c.image == "logger:1") &&
      pods.web.spec.containers.exists(c, c.name == "web" && c.image == "web:1" &&
      c.?ports.orValue([]).all(p, p.containerPort == 8080)) && size(pods.web.spec.containers) == 2
  - text: {en: The pod is ready, ja: PodがReadyになっている}
    expression: readyPods.exists(p, p.metadata.name == "web")
  solution: |
    cat > pod.yaml <<EOF
    apiVersion: v1
    kind: Pod
    metadata:
      name: web
    spec:
      containers:
      - name: web
        image: web:1
        ports:
        - containerPort: 8080
      - name: logger
        image: logger:1
    EOF
    kubectl delete pod web --ignore-not-found
    kubectl apply -f pod.yaml
  mistakes:
  - commands: kubectl apply -f pod.yaml
    when: pods.web.spec.containers.map(c, c.name) == ["web"]
    advice: &no-logger
      en: The pod lacks the container `logger`, and none can be added to an existing pod. Run `kubectl delete pod web`, check that `pod.yaml` has `logger`, and apply it again.
      ja: このPodには、コンテナ`logger`がありません。作成済みのPodにはコンテナを追加できないため、`kubectl delete pod web`を実行し、`pod.yaml`に`logger`があることを確かめてから、もう一度適用してください。
  - commands: |
      sed 's/- name: web/- name: logger/' pod.yaml | kubectl apply -f -
    when: >-
      pods.web.spec.containers.map(c, c.name) == ["logger"] ||
      pods.web.spec.containers.exists(c, !(c.name in ["web", "logger"]))
    advice:
      en: The containers of an existing pod cannot be added, removed or renamed. Run `kubectl delete pod web`, correct `pod.yaml`, and apply it again.
      ja: 作成済みのPodでは、コンテナの追加、削除、名前の変更ができません。`kubectl delete pod web`を実行し、`pod.yaml`を直してから、もう一度適用してください。
  accept:
    "without kubectl delete *": It is needed only after an earlier try.
  outcome:
    en: "`kubectl get pods` shows `2/2`: both containers of the pod are ready."
    ja: "`kubectl get pods`のREADY列の`2/2`は、Pod内の2つのコンテナがどちらも準備できたことを表します。"
- title: {en: Call it by its address, ja: IPアドレスでアクセスする}
  explanation:
    en: |
      Each pod gets an IP address that can be reached from anywhere in the cluster.

      `curl` in this terminal sends nothing. It finds the pod that a request would reach, and prints a simulated response.
    ja: |
      Podには、クラスター内のどこからでも到達できるIPアドレスが割り当てられます。

      このターミナルの`curl`は、実際の通信は行いません。リクエストが届くはずのPodを調べて、シミュレートされたレスポンスを表示します。
  task:
    en: Find the pod's IP address, and call it with `curl ADDRESS:8080`.
    ja: PodのIPアドレスを調べて、`curl アドレス:8080`でアクセスしてみましょう。
  hint:
    en: "`kubectl get pods -o wide` has a column IP."
    ja: "`kubectl get pods -o wide`のIP列を見てください。"
  checks:
  - text: {en: The pod's IP address, ja: PodのIPアドレス}
    input: pods.web.status.podIP
  remember: '{"uid": pods.web.metadata.uid, "ip": pods.web.status.podIP}'
  solution: |
    kubectl get pods -o wide
    curl {{ pods.web.status.podIP }}:8080
  outcome:
    en: Both containers have this address. They reach each other on `localhost`.
    ja: 2つのコンテナは、このアドレスを共有しています。コンテナ同士は`localhost`で通信できます。
- title: {en: Delete it, ja: Podを削除する}
  explanation:
    en: The kubelet restarts a container that crashes. But nothing replaces a pod that you created yourself.
    ja: コンテナが異常終了すると、kubeletが再起動します。しかし、直接作成したPodそのものがなくなっても、代わりのPodは作られません。
  task:
    en: Delete the pod `web`.
    ja: Pod `web`を削除しましょう。
  hint:
    en: The command is `kubectl delete KIND NAME`.
    ja: コマンドの形式は`kubectl delete 種類 名前`です。
  checks:
  - text: {en: "The pod `web` is gone, and its namespace stays", ja: Pod `web`がなくなり、Namespaceは残っている}
    expression: '!has(namespaces["lesson-pods"].metadata.deletionTimestamp) && !("web" in pods)'
  solution: kubectl delete pod web
  mistakes:
  - commands: kubectl replace --force -f pod.yaml
    when: pods.web.metadata.uid != remembered.uid
    advice:
      en: You have created a new pod with the same name. Run `kubectl delete pod web`, and see whether it comes back by itself.
      ja: 同じ名前のPodが新しく作成されています。`kubectl delete pod web`を実行して、自動で復活するかどうかを確かめてください。
  outcome:
    en: It does not come back, and its address is free for other pods.
    ja: Podは復活しません。使っていたIPアドレスは解放され、ほかのPodで再利用されます。
- title: {en: Create it again, ja: もう一度作成する}
  explanation:
    en: A pod is never moved or revived. A pod with the same name is a new one, and gets an address from the range of whichever node it lands on.
    ja: Podが移動したり、復活したりすることはありません。名前が同じでも別のPodであり、配置されたノードのアドレス範囲から、あらためてIPアドレスが割り当てられます。
  task:
    en: Apply `pod.yaml` again. What is the address now? Try the old one with `curl`, too.
    ja: "`pod.yaml`をもう一度適用しましょう。IPアドレスはどうなりましたか？　以前のアドレスにも`curl`でアクセスしてみてください。"
  hint:
    en: Press ↑ in the terminal to repeat earlier commands.
    ja: ターミナルで↑キーを押すと、以前のコマンドを呼び出せます。
  checks:
  - text: {en: A new pod `web` with both containers is ready, ja: 2つのコンテナを持つ新しいPod `web`がReadyになっている}
    expression: >-
      pods.web.spec.containers.exists(c, c.name == "logger" && c.image == "logger:1") &&
      pods.web.spec.containers.exists(c, c.name == "web" && c.image == "web:1" &&
      c.?ports.orValue([]).all(p, p.containerPort == 8080)) && size(pods.web.spec.containers) == 2 &&
      readyPods.exists(p, p.metadata.name == "web" && p.metadata.uid != remembered.uid)
  - text: {en: Its IP address, ja: 新しいIPアドレス}
    input: pods.web.status.podIP
  solution: |
    kubectl apply -f pod.yaml
    sleep 2
    kubectl get pods -o wide
  mistakes:
  - commands: kubectl run web --image=web:1
    when: pods.web.spec.containers.map(c, c.name) == ["web"]
    advice: *no-logger
  - commands: sed s/logger:1/web:1/ pod.yaml | kubectl apply -f -
    when: >-
      !(pods.web.spec.containers.exists(c, c.name == "logger" && c.image == "logger:1") &&
      pods.web.spec.containers.exists(c, c.name == "web" && c.image == "web:1" &&
      c.?ports.orValue([]).all(p, p.containerPort == 8080)) && size(pods.web.spec.containers) == 2)
    advice:
      en: This pod differs from the first one. Run `kubectl delete pod web`, and apply `pod.yaml` with both containers.
      ja: このPodは、最初のPodと内容が違います。`kubectl delete pod web`を実行してから、2つのコンテナを書いた`pod.yaml`を適用してください。
  observed:
    en: The address was `{{ remembered.ip }}`, and is now `{{ pods.web.status.podIP }}`.
    ja: 以前のIPアドレスは`{{ remembered.ip }}`で、現在は`{{ pods.web.status.podIP }}`です。
  outcome:
    en: Pods disappear, and their addresses change. ReplicaSets solve the first problem, and Services the second.
    ja: Podはなくなることがあり、IPアドレスも変わります。前者はReplicaSetが、後者はServiceが解決します。
